import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { AllowanceOutcome } from '../admin/allowance-outcomes.ts';
import type { AllowanceList, OutcomeList } from '../admin/allowances.ts';
import type { HeldList } from '../kinds/modules/own/held-route.ts';
import type { Allowance } from '../policy/allowances.ts';
import { json, useData } from './api.ts';
import { Action, Failure, Field, Form, Time } from './components.tsx';
import { OtherRegistries } from './other-registries.tsx';
import { useParameters } from './page.ts';
import { type Column, FilteredTable } from './table.tsx';

const STATES = {
  offered: 'is offered',
  withheld: 'is not offered',
  absent: 'was not found',
  unchecked: 'could not be checked',
};

/** Lets versions in that the cooldown holds back, lists them, and takes them back. */
export function Cooldown(): VNode {
  const { value, error, reload } = useData<AllowanceList>('allowed');
  const held = useData<HeldList>('held', { isLive: false });
  const [{ pattern: linked }, setLinked] = useParameters({ pattern: '' });
  const [pattern, setPattern] = useState(linked);
  const [reason, setReason] = useState('');
  const [last, setLast] = useState<{ outcomes: readonly AllowanceOutcome[]; isRemoval: boolean }>();
  const change = async (method: 'PUT' | 'DELETE', request: object): Promise<void> => {
    const { outcomes } = await json<OutcomeList>(method, 'allowed', request);
    setLast({ outcomes, isRemoval: method === 'DELETE' });
    reload();
    held.reload();
  };
  const letIn = async (): Promise<void> => {
    await change('PUT', { patterns: [pattern], reason: reason.trim() || undefined });
    setLinked({ pattern: '' });
    setPattern('');
    setReason('');
  };
  const columns: Column<Allowance>[] = [
    { name: 'Version', cell: ({ pattern }) => <code>{pattern}</code> },
    { name: 'Reason', cell: ({ reason }) => reason },
    {
      name: 'Let in by',
      type: 'number',
      cell: ({ by, at }) => (
        <>
          {by}, <Time iso={at} />
        </>
      ),
    },
    {
      name: 'Actions',
      type: 'actions',
      cell: ({ pattern }) => (
        <Action name="Take back" to={pattern} run={() => change('DELETE', { patterns: [pattern] })} />
      ),
    },
  ];
  return (
    <>
      <h1>Cooldown</h1>
      <p class="lead">
        Let a new version in before its cooldown ends. A block still holds. Once the version is stored, only a block
        keeps it from clients.
      </p>
      <div class="panel">
        <Form action="Let in" run={letIn}>
          <Field
            name="Version"
            example="*/hashicorp/aws 5.1.0"
            value={pattern}
            onChange={setPattern}
            isWide
            isRequired
          />
          <Field name="Reason" value={reason} onChange={setReason} isWide />
        </Form>
        {linked && linked === pattern && <OtherRegistries path="allowed" pattern={linked} onChoose={setPattern} />}
      </div>
      <div role="status">
        {last?.outcomes.map(({ release, state, message }) => (
          <p
            key={release}
            class={state === (last.isRemoval ? 'withheld' : 'offered') ? 'notice good' : 'notice warning'}
          >
            {message.startsWith(release) ? message : `${release} ${STATES[state]}. ${message}`}
          </p>
        ))}
      </div>
      <Failure message={held.error} />
      {held.value && <HeldVersions {...held.value} />}
      <h2>Let in</h2>
      <Failure message={error} />
      {value && (
        <FilteredTable
          columns={columns}
          items={value.allowed}
          keyOf={({ pattern, reason = '' }) => `${pattern} ${reason}`}
          empty="No version was let in."
        />
      )}
    </>
  );
}

const HELD_COLUMNS: Column<HeldList['held'][number]>[] = [
  { name: 'Version', cell: ({ address, version }) => <code>{`${address} ${version}`}</code> },
  { name: 'State', cell: ({ reason }) => reason },
];

function HeldVersions({ held, unchecked }: HeldList): VNode | null {
  if (held.length === 0 && unchecked.length === 0) return null;
  return (
    <>
      <h2>Own modules that are held back</h2>
      {unchecked.length > 0 && (
        <p class="notice warning">The current versions of these modules could not be listed: {unchecked.join(', ')}</p>
      )}
      <FilteredTable
        columns={HELD_COLUMNS}
        items={held}
        keyOf={({ address, version }) => `${address} ${version}`}
        empty="No version of the other modules is held back."
      />
    </>
  );
}
