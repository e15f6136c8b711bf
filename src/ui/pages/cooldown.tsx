import type { VNode } from 'preact';
import { useRef, useState } from 'preact/hooks';
import type { AllowanceOutcome } from '../../admin/allowance-outcomes.ts';
import type { AllowanceList, OutcomeList } from '../../admin/allowances.ts';
import type { HeldList } from '../../admin/held.ts';
import type { Allowance } from '../../policy/rules/allowances.ts';
import { json, useData } from '../api.ts';
import { Action, Byline, Failure, Field, Form, Loading } from '../components/components.tsx';
import { HeldVersions } from '../components/held-versions.tsx';
import { OtherRegistries } from '../components/other-registries.tsx';
import { actionsColumn, type Column, FilteredTable } from '../components/table.tsx';
import { useParameters } from '../page.ts';

const STATES = {
  offered: 'is offered',
  withheld: 'is not offered',
  absent: 'was not found',
  unchecked: 'could not be checked',
};

/** Lists the versions that the cooldown holds back, lets them in, and takes them back. */
export function Cooldown(): VNode {
  const { value, error, reload } = useData<AllowanceList>('allowed');
  const held = useData<HeldList>('held', { isLive: false });
  const [{ pattern: linked }, setLinked] = useParameters('pattern');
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
  const form = useRef<HTMLDivElement>(null);
  const choose = (chosen: string): void => {
    setLinked({ pattern: chosen });
    setPattern(chosen);
    form.current?.querySelector('input')?.focus();
  };
  const columns: Column<Allowance>[] = [
    { name: 'Version', cell: ({ pattern }) => <code>{pattern}</code> },
    { name: 'Reason', cell: ({ reason }) => reason },
    { name: 'Let in by', type: 'number', cell: ({ by, at }) => <Byline by={by} at={at} /> },
    actionsColumn(({ pattern }) => (
      <Action name="Take back" to={pattern} run={() => change('DELETE', { patterns: [pattern] })} />
    )),
  ];
  return (
    <>
      <h1>Cooldown</h1>
      <p class="lead">
        The cooldown hides new versions from clients for a while. If you need one sooner, let it in here. Blocks still
        apply, and once the version is cached, only a block keeps it from clients.
      </p>
      <div class="panel" ref={form}>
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
      <h2>Held back</h2>
      {held.value && !held.error ? <HeldVersions {...held.value} onChoose={choose} /> : <Loading error={held.error} />}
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
