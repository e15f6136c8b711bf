import type { VNode } from 'preact';
import type { FailureRow, RecentFailures } from '../../activity/failures.ts';
import { useData } from '../api.ts';
import { Failure, Loading, Time } from '../components/components.tsx';
import { type Column, FilteredTable } from '../components/table.tsx';

const COLUMNS: Column<FailureRow>[] = [
  {
    name: 'Reason',
    cell: ({ reason, path }) => (
      <>
        {reason}
        <code class="hash">{path}</code>
      </>
    ),
  },
  {
    name: 'Status',
    type: 'short',
    cell: ({ status }) => <span class={status < 500 ? 'tag warning' : 'tag bad'}>{status}</span>,
  },
  { name: 'Client', cell: ({ client }) => client },
  { name: 'Requests', type: 'number', cell: ({ count }) => count.toLocaleString() },
  { name: 'Last', type: 'number', cell: ({ lastAt }) => <Time iso={lastAt} /> },
];

export function Failures(): VNode {
  const { value, error } = useData<RecentFailures>('failures');
  if (!value) return <Loading error={error} />;
  const keyOf = ({ reason, path, status, client }: FailureRow): string => `${reason} ${path} ${status} ${client}`;
  return (
    <>
      <h1>Failures</h1>
      <p class="lead">
        From all replicas, for the last 24 hours. The manual explains{' '}
        <a href="#/manual/docs/troubleshooting">what to do</a>.
      </p>
      <Failure message={error} />
      <h2>Failed requests</h2>
      <FilteredTable columns={COLUMNS} items={value.failed} keyOf={keyOf} empty="No request has failed." />
      <h2>Refused by a rule</h2>
      <FilteredTable columns={COLUMNS} items={value.refused} keyOf={keyOf} empty="No rule has refused a request." />
    </>
  );
}
