import { useEffect, useRef } from 'preact/hooks';
import UPlot from 'uplot';
import type { Status } from '../doctor/status.ts';
import { useData } from './api.ts';
import { bytes, Failure, Loading, moment, plural } from './components.tsx';
import { type Column, Table } from './table.tsx';

type Minute = Status['traffic'][number];
type Host = Status['registries'][number];

/** How long a registry counts as in trouble, because only requests show that it is well again. */
const TROUBLE_MS = 600_000;

const troubleAt = ({ lastTrouble }: Host): number => Date.parse(lastTrouble?.at ?? '') || 0;

const HOST_COLUMNS: Column<Host>[] = [
  { name: 'Host', type: 'short', cell: ({ hostname }) => hostname },
  {
    name: 'State',
    type: 'short',
    cell: (host) => {
      if (troubleAt(host) >= Date.now() - TROUBLE_MS) return <span class="tag bad">in trouble</span>;
      if (host.isAsked === false) return <span class="tag">not asked yet</span>;
      return <span class="tag good">no trouble</span>;
    },
  },
  {
    name: 'Last trouble',
    cell: ({ lastTrouble }) => lastTrouble && `${moment(lastTrouble.at)}: ${lastTrouble.message}`,
  },
];

export function Overview() {
  const { value, error } = useData<Status>('status');
  if (!value) return <Loading error={error} />;
  const { registries, otherHosts = [], sealed, store, stored, traffic, unknown = [], warnings } = value;
  const others = otherHosts.map((host) => ({ ...host, hostname: `${host.hostname} (${host.serves})` }));
  const sum = (key: Exclude<keyof Minute, 'time'>) => traffic.reduce((total, minute) => total + minute[key], 0);
  const [hits, files] = [sum('hits'), sum('hits') + sum('misses')];
  return (
    <>
      <h1>Overview</h1>
      <Failure message={error} />
      {[...warnings, ...(store?.announcement ? [store.announcement] : [])].map((warning) => (
        <Failure key={warning} message={warning} />
      ))}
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

      <h2>Hosts</h2>
      <Table
        columns={HOST_COLUMNS}
        items={[...registries, ...others].sort((a, b) => troubleAt(b) - troubleAt(a))}
        keyOf={({ hostname }) => hostname}
      />

      <h2>Last hour</h2>
      {unknown.includes('traffic') ? (
        <p>Not known while the store fails.</p>
      ) : (
        <>
          <dl>
            <Figure name="From the store" value={files === 0 ? '–' : `${Math.floor((100 * hits) / files)} %`}>
              of {plural(files, 'file')}
            </Figure>
            <Figure name="Sent to clients" value={bytes(sum('servedBytes'))} />
            <Figure name="Fetched from registries" value={bytes(sum('fetchedBytes'))} />
            <Figure name="Failed requests" value={sum('failures').toLocaleString()}>
              <a href="#/failures">See why</a>
            </Figure>
          </dl>
          <Chart traffic={traffic} />
        </>
      )}

      <h2>Store</h2>
      {unknown.includes('stored') ? (
        <p>Not known while the store fails.</p>
      ) : (
        <dl>
          <Figure name="Disk" value={bytes(stored.bytes)}>
            {stored.limit !== null && `${Math.round((100 * stored.bytes) / stored.limit)} % of ${bytes(stored.limit)}`}
          </Figure>
          <Figure name="Providers" value={stored.providers.toLocaleString()}>
            {stored.clis > 0 && `with ${plural(stored.clis, 'CLI')}. `}
            <a href="#/stored?kind=provider">See all</a>
          </Figure>
          <Figure name="Modules" value={stored.modules.toLocaleString()}>
            <a href="#/stored?kind=module">See all</a>
          </Figure>
        </dl>
      )}
    </>
  );
}

function Figure({ name, value, children }: { name: string; value: string; children?: preact.ComponentChildren }) {
  return (
    <div>
      <dt>{name}</dt>
      <dd>{value}</dd>
      <dd class="note">{children}</dd>
    </div>
  );
}

/** Draws the bytes of each minute. */
function Chart({ traffic }: { traffic: readonly Minute[] }) {
  const frame = useRef<HTMLDivElement>(null);
  const chart = useRef<UPlot>(null);
  useEffect(() => {
    const element = frame.current as HTMLDivElement;
    const color = (name: string) => () => getComputedStyle(element).getPropertyValue(name);
    const axis = { stroke: color('--soft'), grid: { stroke: color('--line'), width: 1 }, ticks: { show: false } };
    const line = {
      width: 2,
      points: { show: false },
      value: (_: UPlot, count: number | null) => (count === null ? '–' : bytes(count)),
    };
    const clock = (second: number) => moment(new Date(second * 1000).toISOString());
    const size = () => ({ width: element.clientWidth, height: 220 });
    const options: UPlot.Options = {
      ...size(),
      padding: [null, 28, null, null],
      cursor: { drag: { x: false } },
      axes: [
        { ...axis, size: 30, values: (_, seconds) => seconds.map(clock) },
        { ...axis, size: 72, values: (_, counts) => counts.map(bytes) },
      ],
      scales: { y: { range: (_, _min, max) => [0, Math.max(max * 1.1, 1e6)] } },
      series: [
        { label: 'Time', value: (_, second) => (second ? clock(second) : '–') },
        { ...line, label: 'Sent to clients', stroke: color('--first'), fill: () => `${color('--first')()}26` },
        { ...line, label: 'Fetched from registries', stroke: color('--second'), dash: [6, 4] },
      ],
    };
    const plot = new UPlot(options, [[]], element);
    chart.current = plot;
    const observer = new ResizeObserver(() => plot.setSize(size()));
    observer.observe(element);
    return () => observer.disconnect();
  }, []);
  useEffect(() => {
    const column = (read: (minute: Minute) => number) => traffic.map(read);
    const times = column(({ time }) => Date.parse(time) / 1000);
    chart.current?.setData([times, column((minute) => minute.servedBytes), column((minute) => minute.fetchedBytes)]);
  }, [traffic]);
  return <div class="panel chart" ref={frame} role="img" aria-label="Bytes sent and fetched in each minute" />;
}
