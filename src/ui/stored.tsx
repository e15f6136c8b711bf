import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { PinList } from '../admin/pins.ts';
import type { Found } from '../inventory/search.ts';
import { json, startJob, useData } from './api.ts';
import { Action, bytes, Failure, Field, Form, Time } from './components.tsx';
import type { PageProps } from './page.ts';
import { Search } from './search.tsx';
import { type Column, Table } from './table.tsx';

/** Removes what fits a pattern from the store, if the operator confirms it. */
export async function purge(pattern: string): Promise<void> {
  if (confirm(`Remove ${pattern} from the store?`)) await json('POST', 'purge', { patterns: [pattern] });
}

/** Shows what takes the room in the store, and what is pinned. */
export function Stored({ connection }: PageProps): VNode {
  const columns = (reload: () => void): Column<Found>[] => [
    { name: 'Size', sort: 'bytes', type: 'number', cell: (found) => bytes(found.bytes) },
    { name: 'Last used', sort: 'usedAt', type: 'number', cell: ({ usedAt }) => <Time iso={usedAt} /> },
    {
      name: 'Actions',
      type: 'actions',
      cell: ({ address }) => <Action name="Remove" to={address} run={() => purge(address).then(reload)} />,
    },
  ];
  return (
    <>
      <h1>Stored</h1>
      <p class="lead">Open a name to see who downloads it, and to pin, remove or block a version.</p>
      <Search columns={columns} registries={connection.registries} />
      <Pins />
      <h2>Verify</h2>
      <p class="lead">Reads everything that is stored again, and replaces what is damaged.</p>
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
    {
      name: 'Actions',
      type: 'actions',
      cell: (pattern) => <Action name="Unpin" to={pattern} run={() => change('DELETE', pattern)} />,
    },
  ];
  return (
    <>
      <h2>Pinned</h2>
      <p class="lead">What fits one of these patterns stays when the disk limit is reached.</p>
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
