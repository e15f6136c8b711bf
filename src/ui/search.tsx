import type { ComponentChildren, VNode } from 'preact';
import type { Found, SearchResult } from '../inventory/search.ts';
import { useData, withQuery } from './api.ts';
import { Address, Choice, Failure, Loading, plural } from './components.tsx';
import { linkTo, useParameters } from './page.ts';
import { type Column, Pager, Table } from './table.tsx';

const KIND_LABELS: Record<Found['kind'], string> = {
  provider: 'Providers',
  module: 'Modules',
  repository: 'Git',
  tool: 'Tools',
};
const KIND_CHOICES = Object.entries({ '': 'All', ...KIND_LABELS });

interface SearchProps {
  /** Returns the columns after the common ones. @param reload reads the list again */
  readonly columns?: (reload: () => void) => Column<Found>[];
  readonly registries: readonly string[];
  /** Whether to search descriptions too, and to show a name once. Otherwise each address has its own row. */
  readonly isByName?: boolean;
}

/** Searches, sorts and pages what is stored. */
export function Search({ columns, registries, isByName }: SearchProps): VNode {
  const [view, change] = useParameters({ query: '', kind: '', sort: '', order: '', offset: '' });
  const byName = isByName && { descriptions: 'true', merge: 'true' };
  const { value, error, reload } = useData<SearchResult>(withQuery('search', { ...view, ...byName }));
  const common: Column<Found>[] = [
    { name: 'Name', sort: 'name', cell: (found) => <Name {...found} /> },
    { name: 'Kind', sort: 'kind', type: 'short', cell: ({ kind }) => <span class={`tag ${kind}`}>{kind}</span> },
    { name: 'Newest', type: 'number', cell: ({ newest }) => newest },
    { name: 'Versions', sort: 'versions', type: 'number', cell: ({ versions }) => versions || undefined },
  ];
  return (
    <>
      <div class="bar">
        <Choice
          name="Kind"
          options={KIND_CHOICES.map(([, label]) => label)}
          value={KIND_CHOICES.find(([kind]) => kind === view.kind)?.[1] ?? 'All'}
          onChange={(name) => change({ kind: KIND_CHOICES.find(([, label]) => label === name)?.[0] ?? '', offset: '' })}
        />
      </div>
      {value ? (
        <>
          <Failure message={error} />
          <Table
            columns={[...common, ...(columns?.(reload) ?? [])]}
            items={value.items}
            keyOf={({ kind, address }) => `${kind} ${address}`}
            empty={view.query || view.kind ? 'Nothing that is stored matches.' : 'Nothing is stored yet.'}
            sorting={view}
            onSort={(sorting) => change({ ...sorting, offset: '' })}
          />
          <Pager page={value} onChange={(offset) => change({ offset: `${offset}` })} />
          {value.undescribed ? (
            <p class="note" role="status">
              {plural(value.undescribed, 'module')} could be searched by name only, because the README has not been read
              yet.
            </p>
          ) : null}
          {lookUp(view.query.trim(), registries)}
        </>
      ) : (
        <Loading error={error} />
      )}
    </>
  );
}

function Name({ kind, address, alsoAt, description }: Found): VNode {
  const [hostname, ...path] = address.split('/');
  const linkToRegistry = (other: string): ComponentChildren => [
    ', ',
    <a key={other} href={linkTo(other)}>
      {other.split('/')[0]}
    </a>,
  ];
  return (
    <>
      {alsoAt ? (
        <span class="address">
          <a href={linkTo(address)}>{path.join('/')}</a>{' '}
          <span class="note">
            {hostname}
            {alsoAt.map(linkToRegistry)}
          </span>
        </span>
      ) : (
        <Address kind={kind} address={address} />
      )}
      {description && <p class="description">{description}</p>}
    </>
  );
}

/** Links to the pages that a query may name, whether they are stored or not. */
function lookUp(query: string, registries: readonly string[]): ComponentChildren {
  const [, hostname, path] = /^(?:([^/\s]*[.:][^/\s]*)\/)?([\w-]+(?:\/[\w.-]+){1,2})$/.exec(query) ?? [];
  if (!path) return undefined;
  return (hostname ? [hostname] : registries).map((registry) => (
    <p key={registry}>
      <a href={linkTo(`${registry}/${path}`)}>
        Look up {path} at {registry}
      </a>
    </p>
  ));
}
