import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { UsageReport, UsageRow } from '../../activity/usage.ts';
import { useData, withQuery } from '../api.ts';
import { Address, Failure, Loading, moment, Time } from '../components/components.tsx';
import { type Column, Pager, Table } from '../components/table.tsx';

interface UsageProps {
  readonly pattern: string;
  /** Leaves out other addresses that the pattern covers. With `*` as its hostname, each row names its registry. */
  readonly address?: string;
}

/** Shows who has downloaded what a pattern covers. */
export function Usage({ pattern, address }: UsageProps): VNode {
  const [offset, setOffset] = useState(0);
  const { value, error } = useData<UsageReport>(withQuery('usage', { pattern, address, offset, limit: 10 }));
  if (!value) return <Loading error={error} />;
  const columns: (Column<UsageRow> | false)[] = [
    !address && { name: 'Name', cell: (row) => <Address {...row} /> },
    Boolean(address?.startsWith('*/')) && { name: 'Registry', cell: (row) => row.address.split('/')[0] },
    { name: 'Client', cell: ({ client }) => client },
    { name: 'Version', type: 'number', cell: ({ version }) => version },
    { name: 'Downloads', type: 'number', cell: ({ count }) => count.toLocaleString() },
    { name: 'Last', type: 'number', cell: ({ lastAt }) => <Time iso={lastAt} /> },
  ];
  return (
    <>
      <Failure message={error} />
      <Table
        columns={columns}
        items={value.items}
        keyOf={(row) => `${row.address} ${row.version} ${row.client}`}
        empty="Larder has counted no downloads."
      />
      <Pager page={value} onChange={setOffset} />
      <p class="note">
        Counted since {moment(value.since)}. Installs from a client's own cache do not reach Larder, and are not
        counted.
      </p>
    </>
  );
}
