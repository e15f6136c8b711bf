import type { ComponentChildren, VNode } from 'preact';
import { plural } from '../../components/components.tsx';

/** One number in a `dl`, with a note below it. */
export function Figure({
  name,
  value,
  children,
}: {
  name: string;
  value: string;
  children?: ComponentChildren;
}): VNode {
  return (
    <div>
      <dt>{name}</dt>
      <dd>{value}</dd>
      <dd class="note">{children}</dd>
    </div>
  );
}

export function HitRate({ hits, misses }: { hits: number; misses: number }): VNode {
  const files = hits + misses;
  return (
    <Figure name="Cache hits" value={files === 0 ? '–' : `${Math.floor((100 * hits) / files)} %`}>
      of {plural(files, 'download')}
    </Figure>
  );
}
