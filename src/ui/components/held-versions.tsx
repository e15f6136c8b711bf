import type { VNode } from 'preact';
import type { HeldList, HeldVersion } from '../../admin/held.ts';
import { Address, dateAndTime, plural } from './components.tsx';
import { actionsColumn, type Column, FilteredTable } from './table.tsx';

const MAX_NAMED = 10;
const UNITS = [
  ['day', 86_400_000],
  ['hour', 3_600_000],
  ['minute', 60_000],
  ['second', 1_000],
] as const;

interface HeldProps extends HeldList {
  /** Is called with the pattern of a version that the operator wants to let in. */
  readonly onChoose: (pattern: string) => void;
}

/** Shows how long the cooldown is, and which versions it holds back until when. */
export function HeldVersions({ rules, sealed, held, unchecked, onChoose }: HeldProps): VNode {
  if (!rules.some(({ ageMs }) => ageMs > 0))
    return (
      <p class="empty">
        This mirror has no cooldown, so it holds nothing back. To turn it on, set <code>cooldown: 7d</code> in the
        configuration file.
      </p>
    );
  const columns: Column<HeldVersion>[] = [
    { name: 'Name', cell: (row) => <Address {...row} /> },
    { name: 'Version', type: 'short', cell: ({ version }) => version },
    {
      name: 'Held back until',
      type: 'number',
      cell: ({ until }) => <time dateTime={until}>{dateAndTime(until)}</time>,
    },
    actionsColumn(({ address, version }) => (
      <button
        type="button"
        aria-label={`Select ${address} ${version}`}
        onClick={() => onChoose(`${address} ${version}`)}
      >
        Select
      </button>
    )),
  ];
  const more = unchecked.length > MAX_NAMED ? `, and ${unchecked.length - MAX_NAMED} more` : '';
  return (
    <>
      <Rules rules={rules} />
      {unchecked.length > 0 && (
        <p class="notice warning">
          The current versions of these addresses could not be listed, so more may be held back:{' '}
          {unchecked.slice(0, MAX_NAMED).join(', ')}
          {more}. Load the page again to retry.
        </p>
      )}
      {sealed ? (
        <p class="notice">
          The mirror is <a href="#/seal">sealed</a>, so it offers only cached versions and does not look for new ones.
        </p>
      ) : (
        <FilteredTable
          columns={columns}
          items={held}
          limit={20}
          keyOf={({ address, version }) => `${address} ${version}`}
          empty={`Nothing is held back at the ${unchecked.length > 0 ? 'other ' : ''}addresses that the mirror has listed so far.`}
        />
      )}
    </>
  );
}

function Rules({ rules }: Pick<HeldList, 'rules'>): VNode {
  const defaultMs = rules.at(-1)?.ageMs ?? 0;
  const exceptions = rules.slice(0, -1);
  return (
    <>
      <p>
        {defaultMs > 0
          ? `New versions are held back until they are ${describeAge(defaultMs)} old.`
          : 'By default, new versions are not held back.'}
        {exceptions.length > 0 && ' The configuration has these exceptions, and the first match applies:'}
      </p>
      {exceptions.length > 0 && (
        <ul>
          {exceptions.map(({ pattern, ageMs }) => (
            <li key={pattern}>
              <code>{pattern}</code>: {ageMs > 0 ? describeAge(ageMs) : 'no cooldown'}
            </li>
          ))}
        </ul>
      )}
    </>
  );
}

function describeAge(ms: number): string {
  const [unit, size] = UNITS.find(([, size]) => ms % size === 0) ?? ['millisecond', 1];
  return plural(ms / size, unit);
}
