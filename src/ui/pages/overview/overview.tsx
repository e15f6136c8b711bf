import type { VNode } from 'preact';
import type { Status } from '../../../doctor/status.ts';
import type { SearchResult } from '../../../inventory/search.ts';
import { useData, withQuery } from '../../api.ts';
import { bytes, Failure, Loading, moment } from '../../components/components.tsx';
import { type Column, Table } from '../../components/table.tsx';
import { Figure, HitRate } from './figure.tsx';
import { LastDays } from './last-days.tsx';
import { TrafficChart } from './traffic-chart.tsx';

type Minute = Status['traffic'][number];
type Host = Status['registries'][number];

/** How long a registry counts as in trouble, because only requests show that it is well again. */
const TROUBLE_MS = 600_000;

const troubleAt = ({ lastTrouble }: Host): number => Date.parse(lastTrouble?.at ?? '') || 0;
const isInTrouble = (host: Host): boolean => troubleAt(host) >= Date.now() - TROUBLE_MS;

const HOST_COLUMNS: Column<Host>[] = [
  { name: 'Host', type: 'short', cell: ({ hostname }) => hostname },
  {
    name: 'State',
    type: 'short',
    cell: (host) => {
      if (isInTrouble(host)) return <span class="tag bad">recent trouble</span>;
      if (host.isAsked === false) return <span class="tag">not asked yet</span>;
      return <span class="tag good">no trouble</span>;
    },
  },
  {
    name: 'Last trouble',
    cell: ({ lastTrouble }) => lastTrouble && `${moment(lastTrouble.at)}: ${lastTrouble.message}`,
  },
];

export function Overview(): VNode {
  const { value, error } = useData<Status>('status');
  if (!value) return <Loading error={error} />;
  const { registries, otherHosts = [], sealed, stored, traffic, unknown = [], warnings } = value;
  const others = otherHosts.map((host) => ({ ...host, hostname: `${host.hostname} (${host.serves})` }));
  const hosts = [...registries, ...others].sort((a, b) => troubleAt(b) - troubleAt(a));
  const failing = hosts.filter(isInTrouble).map(({ hostname }) => hostname);
  const sum = (key: Exclude<keyof Minute, 'time'>) => traffic.reduce((total, minute) => total + minute[key], 0);
  return (
    <>
      <h1>Overview</h1>
      <Failure message={error} />
      {warnings.map((warning) => (
        <Failure key={warning} message={`Warning: ${warning}`} />
      ))}
      {failing.length > 0 && (
        <p class="notice warning">
          Requests to {failing.join(', ')} have been slow or have failed in the last ten minutes. See Hosts below.
        </p>
      )}
      {sealed && (
        <p class="notice">
          The mirror is <a href="#/seal">sealed</a>: no registry is asked.
        </p>
      )}
      {stored.files === 0 && !unknown.includes('stored') && (
        <p class="notice">
          Nothing is stored yet. <a href="#/connect">Connect a client</a>, or <a href="#/gaps">bring in</a> what your
          configurations need.
        </p>
      )}

      {!unknown.includes('traffic') && <LastDays />}

      <h2>Last hour</h2>
      {unknown.includes('traffic') ? (
        <p>Not known while the store fails.</p>
      ) : (
        <>
          <dl>
            <HitRate hits={sum('hits')} misses={sum('misses')} />
            <Figure name="Sent to clients" value={bytes(sum('servedBytes'))}>
              including git and metadata
            </Figure>
            <Figure name="Fetched from upstreams" value={bytes(sum('fetchedBytes'))} />
            <Figure name="Failed requests" value={sum('failures').toLocaleString()}>
              <a href="#/failures">See details</a>
            </Figure>
          </dl>
          <TrafficChart
            points={traffic.map((minute) => ({ ...minute, sentBytes: minute.servedBytes }))}
            unit="minute"
          />
        </>
      )}

      <h2>Hosts</h2>
      <Table columns={HOST_COLUMNS} items={hosts} keyOf={({ hostname }) => hostname} />

      <h2>Store</h2>
      {unknown.includes('stored') ? (
        <p>Not known while the store fails.</p>
      ) : (
        <dl>
          <Figure name="Disk" value={bytes(stored.bytes)}>
            {stored.limit !== null && `${Math.round((100 * stored.bytes) / stored.limit)} % of ${bytes(stored.limit)}`}
          </Figure>
          <CatalogueCount
            name="Providers"
            kind="provider"
            cached={stored.names?.providers ?? stored.providers - stored.clis}
          />
          <CatalogueCount name="Modules" kind="module" cached={stored.names?.modules ?? stored.modules} />
        </dl>
      )}
    </>
  );
}

/**
 * Takes the count from the search, so that it equals the number of rows in the catalogue. The catalogue also has own
 * modules that are only tagged, so the count of `larder status` is added where it differs.
 */
function CatalogueCount({ name, kind, cached }: { name: string; kind: 'provider' | 'module'; cached: number }): VNode {
  const { value, error } = useData<SearchResult>(withQuery('search', { kind, catalog: 'true', limit: 1 }));
  return (
    <Figure name={name} value={value && !error ? value.total.toLocaleString() : '–'}>
      {value && value.total !== cached && `${cached.toLocaleString()} cached. `}
      {error ?? <a href={`#/browse?kind=${kind}`}>See all</a>}
    </Figure>
  );
}
