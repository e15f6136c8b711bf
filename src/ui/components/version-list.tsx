import type { VNode } from 'preact';
import type { Dates, Versions } from '../../inventory/browse.ts';
import type { VersionRow } from '../../inventory/version-rows.ts';
import type { View } from '../page.ts';
import { Choice, Field, Time } from './components.tsx';
import { Pager } from './table.tsx';

/** The parameters in the URL that choose versions. */
type ListView = View<'version' | 'stored' | 'filter' | 'offset'>;

interface VersionListProps {
  readonly versions: Versions;
  /** Undefined until they have arrived. */
  readonly dates: Dates | undefined;
  readonly view: ListView;
  readonly onChange: (change: Partial<ListView>) => void;
}

export function VersionList({ versions, dates, view, onChange }: VersionListProps): VNode {
  const dateOf = ({ version }: VersionRow): string | undefined => dates?.dates[version];
  const lacksDates = dates?.problem !== undefined && !versions.items.every(dateOf);
  return (
    <aside aria-label="Versions">
      <div class="title">
        <h2>Versions</h2>
        <Choice
          name="Show"
          options={['All', 'Cached']}
          value={view.stored ? 'Cached' : 'All'}
          onChange={(name) => onChange({ stored: name === 'Cached' ? 'true' : '', offset: '' })}
        />
      </div>
      <Field
        name="Filter versions"
        type="search"
        example="Filter, such as 5.1"
        value={view.filter}
        onChange={(filter) => onChange({ filter, offset: '' })}
      />
      <ul class="versions">
        {versions.items.map((row) => {
          const date = dateOf(row);
          return (
            <li key={row.version}>
              <button
                type="button"
                aria-current={row.version === versions.selected?.version}
                onClick={() => onChange({ version: row.version })}
              >
                <span>{row.version}</span> <Tags {...row} /> {date && <Time iso={date} />}
              </button>
            </li>
          );
        })}
      </ul>
      {versions.total === 0 && (
        <p class="empty">
          {view.filter ? 'No version matches.' : view.stored ? 'No version is cached.' : 'No version is listed.'}
        </p>
      )}
      <Pager page={versions} onChange={(offset) => onChange({ offset: `${offset}` })} />
      {lacksDates && <p class="note">Some dates are missing: {dates.problem}</p>}
    </aside>
  );
}

function Tags({ stored, withheld, registries = [] }: VersionRow): VNode {
  const atOne = withheld ? undefined : registries.find((at) => at.withheld)?.withheld;
  return (
    <>
      <WithheldTag withheld={withheld ?? atOne} isPartial={atOne !== undefined} />{' '}
      {stored?.withdrawn && <span class="tag warning">withdrawn</span>}{' '}
      {stored && <span class="tag good">{stored.pinned ? 'pinned' : 'cached'}</span>}
    </>
  );
}

/** Marks a version that is blocked or held back. @param isPartial whether another registry still offers it */
export function WithheldTag({ withheld, isPartial }: { withheld: VersionRow['withheld']; isPartial?: boolean }) {
  if (!withheld) return null;
  return (
    <span class={withheld.isBlocked ? 'tag bad' : 'tag warning'} title={withheld.reason}>
      {isPartial && 'partly '}
      {withheld.isBlocked ? 'blocked' : 'held back'}
    </span>
  );
}
