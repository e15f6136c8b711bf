import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { BlocksInForce } from '../../admin/blocks.ts';
import type { Block } from '../../policy/rules/blocks.ts';
import { json, useData } from '../api.ts';
import { Action, Byline, Failure, Field, Form } from '../components/components.tsx';
import { OtherRegistries } from '../components/other-registries.tsx';
import { actionsColumn, type Column, FilteredTable } from '../components/table.tsx';
import { useParameters } from '../page.ts';
import { Usage } from './usage.tsx';

/** Lists the blocks. A new one can be added once its downloads are shown. */
export function Blocks(): VNode {
  const { value, error, reload } = useData<BlocksInForce>('blocks');
  const [{ pattern: reviewed }, review] = useParameters('pattern');
  const [pattern, setPattern] = useState(reviewed);
  const [reason, setReason] = useState('');
  const block = async (): Promise<void> => {
    await json('PUT', 'blocks', { patterns: [reviewed.trim()], reason });
    review({ pattern: '' });
    setPattern('');
    setReason('');
    reload();
  };
  const choose = (proposed: string): void => {
    setPattern(proposed);
    review({ pattern: proposed });
  };
  const lift = async (pattern: string): Promise<void> => {
    if (confirm(`Let clients have ${pattern} again?`))
      await json('DELETE', 'blocks', { patterns: [pattern] }).then(reload);
  };
  const columns: Column<Block>[] = [
    { name: 'Pattern', cell: ({ pattern }) => <code>{pattern}</code> },
    { name: 'Reason', cell: ({ reason }) => reason },
    {
      name: 'Added by',
      type: 'number',
      cell: ({ by, at, origin }) => <Byline by={[by, origin].filter(Boolean).join(' at ') || 'the settings'} at={at} />,
    },
    actionsColumn(
      ({ pattern, source }) => source === 'api' && <Action name="Lift" to={pattern} run={() => lift(pattern)} />,
    ),
  ];
  return (
    <>
      <h1>Blocks</h1>
      <p class="lead">
        The mirror refuses a blocked version, even to a client with a lock file. Its files stay in the store, and copies
        that clients already have keep working.
      </p>
      <div class="panel">
        <Form action="Review" isMain={!reviewed} run={async () => review({ pattern })}>
          <Field
            name="Pattern"
            example="*/acme/widget >= 2.1, < 2.3"
            value={pattern}
            onChange={setPattern}
            isWide
            isRequired
          />
        </Form>
        {reviewed && reviewed === pattern && (
          <>
            {reviewed.startsWith('*/') && (
              <p class="note">
                The * at the beginning stands for all registries, so this holds for OpenTofu and Terraform.
              </p>
            )}
            <OtherRegistries path="blocks" pattern={reviewed} onChoose={choose} />
            <h2>Who has downloaded it</h2>
            <Usage key={reviewed} pattern={reviewed} />
            <Form action="Block" run={block}>
              <Field name="Reason, shown to users" value={reason} onChange={setReason} isWide isRequired />
            </Form>
          </>
        )}
      </div>
      <h2>In force</h2>
      <Failure message={error} />
      {value && (
        <FilteredTable
          columns={columns}
          items={value.blocks}
          keyOf={({ pattern, reason, origin }) => `${pattern} ${reason} ${origin}`}
          empty="Nothing is blocked."
        />
      )}
    </>
  );
}
