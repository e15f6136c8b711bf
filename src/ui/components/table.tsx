import type { ComponentChildren, VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Paged } from '../../paging.ts';
import { Field } from './components.tsx';

export interface Column<T> {
  readonly name: string;
  readonly cell: (item: T) => ComponentChildren;
  /** `short`, `number` and `actions` stay on one line. */
  readonly type?: 'short' | 'number' | 'actions';
  /** What the server calls this order, if the table can be sorted by the column. */
  readonly sort?: string;
}

/** The column with the buttons of each row. */
export function actionsColumn<T>(cell: Column<T>['cell']): Column<T> {
  return { name: 'Actions', type: 'actions', cell };
}

interface Sorting {
  readonly sort: string;
  readonly order: string;
}

interface TableProps<T> {
  readonly columns: readonly (Column<T> | false)[];
  readonly items: readonly T[];
  readonly keyOf: (item: T) => string;
  /** Shown instead of a table without rows. */
  readonly empty?: ComponentChildren;
  readonly sorting?: Sorting;
  readonly onSort?: (sorting: Sorting) => void;
}

/** On a narrow screen each row becomes a card. */
export function Table<T>({ items, keyOf, empty, sorting, onSort, ...props }: TableProps<T>): VNode | null {
  if (items.length === 0) return empty ? <p class="empty">{empty}</p> : null;
  const columns = props.columns.filter((column) => column !== false);
  const heading = ({ name, type, sort }: Column<T>): VNode => {
    if (!sort)
      return (
        <th key={name} class={type}>
          <span>{name}</span>
        </th>
      );
    const current = sorting?.sort === sort ? sorting.order : undefined;
    const isDescending = current ? current === 'ascending' : type === 'number';
    return (
      <th key={name} class={type} aria-sort={current as 'ascending' | 'descending' | undefined}>
        <button type="button" onClick={() => onSort?.({ sort, order: isDescending ? 'descending' : 'ascending' })}>
          {name}
        </button>
      </th>
    );
  };
  return (
    <table class="data">
      <thead>
        <tr>{columns.map(heading)}</tr>
      </thead>
      <tbody>
        {items.map((item) => (
          <tr key={keyOf(item)}>
            {columns.map(({ name, type, cell }) => (
              <td key={name} class={type} data-label={name}>
                {cell(item)}
              </td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

interface PagerProps {
  readonly page: Omit<Paged<unknown>, 'items'>;
  readonly onChange: (offset: number) => void;
}

export function Pager({ page: { total, offset, limit }, onChange }: PagerProps): VNode | null {
  if (offset === 0 && total <= limit) return null;
  const end = Math.min(offset + limit, total);
  return (
    <div class="pager">
      <span class="note" role="status">
        {Math.min(offset + 1, end).toLocaleString()}–{end.toLocaleString()} of {total.toLocaleString()}
      </span>
      <button type="button" disabled={offset === 0} onClick={() => onChange(Math.max(offset - limit, 0))}>
        Previous
      </button>
      <button type="button" disabled={end === total} onClick={() => onChange(end)}>
        Next
      </button>
    </div>
  );
}

/** A table whose rows are all in the browser. Its filter looks at what `keyOf` returns. */
export function FilteredTable<T>({ items, limit = 100, ...table }: TableProps<T> & { limit?: number }): VNode {
  const [{ filter, offset }, setView] = useState({ filter: '', offset: 0 });
  const words = filter.toLowerCase().split(/\s+/);
  const found = items.filter((item) => words.every((word) => table.keyOf(item).toLowerCase().includes(word)));
  return (
    <>
      {(items.length > 10 || filter) && (
        <Field name="Filter" type="search" value={filter} onChange={(filter) => setView({ filter, offset: 0 })} />
      )}
      <Table {...table} items={found.slice(offset, offset + limit)} empty={filter ? 'Nothing matches.' : table.empty} />
      <Pager page={{ total: found.length, offset, limit }} onChange={(offset) => setView({ filter, offset })} />
    </>
  );
}
