import type { ComponentChildren, VNode } from 'preact';
import type { Day } from '../../../activity/days.ts';
import type { MostUsed, Outdated, Overview } from '../../../inventory/overview.ts';
import { useData } from '../../api.ts';
import { bytes, dateAndTime, Loading, Time } from '../../components/components.tsx';
import { type Column, FilteredTable, Table } from '../../components/table.tsx';
import { WithheldTag } from '../../components/version-list.tsx';
import { linkTo } from '../../page.ts';
import { Figure, HitRate } from './figure.tsx';
import { TrafficChart } from './traffic-chart.tsx';

/** The part of Overview about the last 30 days. */
export function LastDays(): VNode {
  const { value, error } = useData<Overview>('overview', { isLive: false });
  return (
    <>
      <h2>Last 30 days</h2>
      {value ? <Summary {...value} /> : <Loading error={error} />}
    </>
  );
}

function Summary(overview: Overview): VNode {
  const { clientsSince, providers, modules, outdated, outdatedCount } = overview;
  return (
    <>
      <Traffic {...overview} />
      <div class="halves">
        <MostUsedTable noun="provider" items={providers} />
        <MostUsedTable noun="module" items={modules} />
      </div>

      <h2>Who uses blocked or old versions</h2>
      <p class="note">
        From the downloads since {dateAndTime(clientsSince)}. A version is old if the mirror has cached a newer release.
        Clients that install from their own cache are not seen.
        {outdatedCount > outdated.length && ` These are the first ${outdated.length} of ${outdatedCount} versions.`}
      </p>
      <FilteredTable
        columns={OUTDATED_COLUMNS}
        items={outdated}
        limit={10}
        keyOf={({ address, version, clients }) => `${address} ${version} ${clients.join(' ')}`}
        empty="No download of a blocked or old version was counted."
      />
    </>
  );
}

function Traffic({ since, days, savedBytes }: Overview): VNode {
  const sum = (key: Exclude<keyof Day, 'time'>): number => days.reduce((total, day) => total + day[key], 0);
  if (sum('sentBytes') + sum('fetchedBytes') === 0)
    return <p class="empty">No traffic has been counted since {dateAndTime(since)}.</p>;
  const isComplete = days.length === 30 && since === days[0]?.time;
  return (
    <>
      {!isComplete && <p class="note">Traffic and downloads have been counted only since {dateAndTime(since)}.</p>}
      <dl>
        <Figure name="Traffic saved" value={bytes(savedBytes)}>
          sent minus fetched
        </Figure>
        <HitRate hits={sum('hits')} misses={sum('misses')} />
        <Figure name="Sent to clients" value={bytes(sum('sentBytes'))}>
          without git and metadata
        </Figure>
        <Figure name="Fetched from upstreams" value={bytes(sum('fetchedBytes'))}>
          including warm jobs
        </Figure>
      </dl>
      <TrafficChart points={days} unit="day" />
    </>
  );
}

function MostUsedTable({ noun, items }: { noun: string; items: readonly MostUsed[] }): VNode {
  const columns: Column<MostUsed>[] = [
    { name: 'Name', cell: ({ address }) => <a href={linkTo(address)}>{shorten(address)}</a> },
    {
      name: 'Downloads',
      type: 'number',
      // Replicas of 0.4 record the clients, but not the downloads of each day.
      cell: ({ downloads }) => (downloads > 0 ? downloads.toLocaleString() : <span class="note">not counted</span>),
    },
    { name: 'Clients', type: 'number', cell: ({ clients }) => clients.toLocaleString() },
  ];
  return (
    <section>
      <h2>Most used {noun}s</h2>
      <Table
        columns={columns}
        items={items}
        keyOf={({ address }) => address}
        empty={`No download of a ${noun} was counted.`}
      />
    </section>
  );
}

const OUTDATED_COLUMNS: Column<Outdated>[] = [
  {
    name: 'Name',
    cell: ({ kind, address, version }) =>
      kind === 'repository' ? address : <a href={linkTo(address, version)}>{shorten(address)}</a>,
  },
  {
    name: 'Version',
    type: 'short',
    cell: ({ version, blocked }) => (
      <>
        {version} {blocked !== undefined && <WithheldTag withheld={{ isBlocked: true, reason: blocked }} />}
      </>
    ),
  },
  { name: 'Newest cached', type: 'number', cell: ({ newest }) => newest },
  {
    name: 'Clients',
    cell: ({ clients, clientCount }) =>
      clients.join(', ') + (clientCount > clients.length ? ` and ${clientCount - clients.length} more` : ''),
  },
  { name: 'Last download', type: 'number', cell: ({ lastAt }) => <Time iso={lastAt} /> },
];

/** Leaves out the hostname of a public registry, because the counts are for both. Lines break after a slash. */
function shorten(address: string): ComponentChildren {
  const name = address.replace(/^registry\.(?:terraform\.io|opentofu\.org)\//, '');
  return name.split(/(?<=\/)/).map((part) => [part, <wbr key={part} />]);
}
