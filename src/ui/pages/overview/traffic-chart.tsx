import type { VNode } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import UPlot from 'uplot';
import type { Day } from '../../../activity/days.ts';
import { bytes } from '../../components/components.tsx';

/** Its `time` is the beginning of its minute or day, in ISO 8601. */
type Point = Pick<Day, 'time' | 'sentBytes' | 'fetchedBytes'>;

/** Days are counted in UTC, so they are named in UTC too. */
const UNITS = {
  minute: { seconds: 60, count: 60, steps: [5, 10, 15, 30], format: { timeStyle: 'short' } },
  day: {
    seconds: 86_400,
    count: 30,
    steps: [2, 5, 7, 14],
    format: { month: 'short', day: 'numeric', timeZone: 'UTC' },
  },
} as const;

/** Draws the bytes that were sent and fetched in the last 60 minutes or 30 days. A time without a point stays empty. */
export function TrafficChart({ points, unit }: { points: readonly Point[]; unit: keyof typeof UNITS }): VNode {
  const frame = useRef<HTMLDivElement>(null);
  const chart = useRef<UPlot>(null);
  useEffect(() => {
    const element = frame.current as HTMLDivElement;
    const { seconds, count, steps, format } = UNITS[unit];
    const color = (name: string) => () => getComputedStyle(element).getPropertyValue(name);
    const axis = { stroke: color('--soft'), grid: { stroke: color('--line'), width: 1 }, ticks: { show: false } };
    const bars = (name: string, align: -1 | 1): UPlot.Series => ({
      class: `series${name}`,
      width: 0,
      fill: color(name),
      points: { show: false },
      paths: UPlot.paths.bars?.({ size: [0.4], align }) as UPlot.Series.PathBuilder,
      value: (_, amount) => (amount === null ? '–' : bytes(amount)),
    });
    const label = (second: number): string => new Date(second * 1000).toLocaleString(undefined, format);
    const size = () => ({ width: element.clientWidth, height: 200 });
    const options: UPlot.Options = {
      ...size(),
      padding: [null, 28, null, null],
      cursor: { drag: { x: false }, points: { show: false } },
      axes: [
        {
          ...axis,
          size: 30,
          space: 70,
          incrs: steps.map((step) => step * seconds),
          values: (_, times) => times.map(label),
        },
        { ...axis, size: 72, values: (_, amounts) => amounts.map(bytes) },
      ],
      scales: {
        x: {
          time: false,
          range: ({ data: [times] }) => {
            const last = times[times.length - 1] ?? 0;
            return [last - (count - 0.5) * seconds, last + seconds / 2];
          },
        },
        y: { range: (_, _min, max) => [0, Math.max(max * 1.1, 1e6)] },
      },
      series: [
        { label: unit === 'day' ? 'Day' : 'Time', value: (_, second) => (second ? label(second) : '–') },
        { ...bars('--first', -1), label: 'Sent to clients' },
        { ...bars('--second', 1), label: 'Fetched from upstreams' },
      ],
    };
    const plot = new UPlot(options, [[], [], []], element);
    chart.current = plot;
    const observer = new ResizeObserver(() => plot.setSize(size()));
    observer.observe(element);
    // A canvas keeps the colours with which it was drawn.
    const theme = matchMedia('(prefers-color-scheme: dark)');
    const redraw = (): void => plot.redraw();
    theme.addEventListener('change', redraw);
    return () => {
      theme.removeEventListener('change', redraw);
      observer.disconnect();
      plot.destroy();
    };
  }, []);
  useEffect(() => {
    // The distance between times sets the width of a bar, so times without data are included too.
    const { seconds, count } = UNITS[unit];
    const byTime = new Map(points.map((point) => [Date.parse(point.time) / 1000, point]));
    const last = Math.max(0, ...byTime.keys());
    const times = Array.from({ length: count }, (_, index) => last - (count - 1 - index) * seconds);
    chart.current?.setData([
      times,
      times.map((time) => byTime.get(time)?.sentBytes ?? null),
      times.map((time) => byTime.get(time)?.fetchedBytes ?? null),
    ]);
  }, [points]);
  return <div class="panel chart" ref={frame} role="img" aria-label={`Bytes sent and fetched per ${unit}`} />;
}
