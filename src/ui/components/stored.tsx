import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { PinList } from '../../admin/pins.ts';
import type { Purged } from '../../inventory/purge.ts';
import { json, startJob, useData } from '../api.ts';
import { Action, Failure, Field, Form } from './components.tsx';
import { actionsColumn, type Column, Table } from './table.tsx';

/** Removes the versions that match the patterns from the cache, if the operator confirms it. */
export async function purge(patterns: readonly string[]): Promise<void> {
  const { files } = await json<Purged>('POST', 'purge', { patterns, dryRun: true });
  const isOwn = files.some((path) => path.startsWith('own-providers/'));
  const ending = isOwn ? 'for good? It is an own provider, and this may be its only copy.' : 'from the cache?';
  if (confirm(`Remove ${patterns.join(' and ')} ${ending}`)) await json('POST', 'purge', { patterns });
}

/** The part of Browse that only operators see: the pins, and the check of all cached files. */
export function CacheMaintenance(): VNode {
  return (
    <>
      <Pins />
      <h2>Verify the cache</h2>
      <p class="lead">Larder checks every cached file against its hash, and downloads damaged files again.</p>
      <Action name="Verify all files" run={() => startJob('verify')} />
    </>
  );
}

function Pins(): VNode {
  const { value, error, reload } = useData<PinList>('pins');
  const [added, setAdded] = useState('');
  const change = (method: string, pattern: string): Promise<void> =>
    json(method, 'pins', { patterns: [pattern] }).then(reload);
  const columns: Column<string>[] = [
    { name: 'Pattern', cell: (pattern) => <code>{pattern}</code> },
    actionsColumn((pattern) => <Action name="Unpin" to={pattern} run={() => change('DELETE', pattern)} />),
  ];
  return (
    <>
      <h2>Pinned</h2>
      <p class="lead">When the cache reaches its disk limit, Larder keeps the versions that match these patterns.</p>
      <Failure message={error} />
      <Table columns={columns} items={value?.patterns ?? []} keyOf={(pattern) => pattern} />
      <Form action="Pin" isMain={false} run={() => change('PUT', added.trim()).then(() => setAdded(''))}>
        <Field
          name="New pattern"
          example="registry.terraform.io/hashicorp/aws ~> 5.0"
          value={added}
          onChange={setAdded}
          isWide
          isRequired
        />
      </Form>
    </>
  );
}
