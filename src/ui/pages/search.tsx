import type { ComponentChildren, VNode } from 'preact';
import type { Found, SearchResult } from '../../inventory/search.ts';
import { isPublicRegistry } from '../../terraform/sources.ts';
import { useData, withQuery } from '../api.ts';
import { Action, bytes, Choice, Failure, Loading, plural, Time } from '../components/components.tsx';
import { purge } from '../components/stored.tsx';
import { actionsColumn, type Column, Pager, Table } from '../components/table.tsx';
import { WithheldTag } from '../components/version-list.tsx';
import { linkTo, type PageProps, useParameters } from '../page.ts';

const KIND_LABELS: Record<Found['kind'], string> = {
  provider: 'Providers',
  module: 'Modules',
  repository: 'Git',
  tool: 'Tools',
};
const KIND_CHOICES = Object.entries({ '': 'All', ...KIND_LABELS });

const COLUMNS: Column<Found>[] = [
  { name: 'Name', sort: 'name', cell: (found) => <Name {...found} /> },
  {
    name: 'Version',
    type: 'short',
    cell: ({ latest }) =>
      latest && (
        <>
          {latest.version} <WithheldTag withheld={latest.withheld} />
        </>
      ),
  },
  { name: 'Downloads', sort: 'downloads', type: 'number', cell: ({ downloads }) => downloads?.toLocaleString() },
  {
    name: 'Updated',
    sort: 'updatedAt',
    type: 'number',
    cell: ({ updatedAt }) => updatedAt && <Time iso={updatedAt} />,
  },
];

/** Lists, filters and sorts the results for the words in the search bar. */
export function Search({ connection, isAdmin }: PageProps): VNode {
  const [view, change] = useParameters('query', 'kind', 'own', 'sort', 'order', 'offset');
  const path = withQuery('search', { ...view, catalog: 'true', descriptions: 'true' });
  const { value, error, reload } = useData<SearchResult>(path);
  return (
    <>
      <div class="title filters">
        <Choice
          name="Kind"
          options={KIND_CHOICES.map(([, label]) => label)}
          value={KIND_CHOICES.find(([kind]) => kind === view.kind)?.[1] ?? 'All'}
          onChange={(name) => change({ kind: KIND_CHOICES.find(([, label]) => label === name)?.[0] ?? '', offset: '' })}
        />
        <label class="check">
          <input
            type="checkbox"
            checked={view.own === 'true'}
            onChange={({ currentTarget }) => change({ own: currentTarget.checked ? 'true' : '', offset: '' })}
          />
          Only our own
        </label>
        <span class="note" role="status">
          {value && plural(value.total, 'result')}
        </span>
      </div>
      {value ? (
        <div class="results">
          <Failure message={error} />
          {value.warnings?.map((warning) => (
            <p key={warning} class="notice warning">
              {warning}
            </p>
          ))}
          <Table
            columns={[...COLUMNS, ...(isAdmin ? operatorColumns(reload) : [])]}
            items={value.items}
            keyOf={({ kind, address }) => `${kind} ${address}`}
            empty={
              view.query || view.kind || view.own ? (
                'Nothing matches. To open something that is not cached yet, search for its full name, such as hashicorp/aws.'
              ) : (
                <>
                  Nothing is cached yet. <a href="#/connect">Connect your computer</a> and run <code>init</code>.
                </>
              )
            }
            sorting={view}
            onSort={(sorting) => change({ ...sorting, offset: '' })}
          />
          <Pager page={value} onChange={(offset) => change({ offset: `${offset}` })} />
          {value.undescribed ? (
            <p class="note" role="status">
              Larder is still reading the README of {plural(value.undescribed, 'module')}. Until then, only the name is
              searched.
            </p>
          ) : null}
          {lookUp(view.query.trim(), connection)}
        </div>
      ) : (
        <Loading error={error} />
      )}
    </>
  );
}

/** @param reload reads the list again */
function operatorColumns(reload: () => void): Column<Found>[] {
  return [
    { name: 'Size', sort: 'bytes', type: 'number', cell: (found) => (found.usedAt ? bytes(found.bytes) : undefined) },
    { name: 'Last used', sort: 'usedAt', type: 'number', cell: ({ usedAt }) => usedAt && <Time iso={usedAt} /> },
    actionsColumn(
      ({ address, alsoAt = [], usedAt }) =>
        usedAt && <Action name="Remove" to={address} run={() => purge([address, ...alsoAt]).then(reload)} />,
    ),
  ];
}

function Name({ kind, address, alsoAt = [], description, isOwn, usedAt }: Found): VNode {
  const path = address.slice(address.indexOf('/') + 1);
  const hostnames = [address, ...alsoAt].map((each) => each.split('/')[0]).sort();
  return (
    <>
      <div class="name">
        {kind === 'repository' ? <b>{path}</b> : <a href={linkTo(address)}>{path}</a>}
        <span class={`tag ${kind}`}>{kind}</span>
        {isOwn && <span class="tag own">ours</span>}
      </div>
      {description && <p class="description">{description}</p>}
      <div class="note">
        {hostnames.join(', ')}
        {!usedAt && ' · not cached yet'}
      </div>
    </>
  );
}

/** Links to the pages that a query may name, whether they are cached or not. */
function lookUp(query: string, { registries, ownHostname }: PageProps['connection']): ComponentChildren {
  const [, hostname, path] = /^(?:([^/\s]*[.:][^/\s]*)\/)?([\w-]+(?:\/[\w.-]+){1,2})$/.exec(query) ?? [];
  if (!path) return undefined;
  // The page at one public registry also shows the other one.
  const firstPublic = registries.find(isPublicRegistry);
  const all = registries.filter((registry) => registry === firstPublic || !isPublicRegistry(registry));
  if (ownHostname && path.split('/').length === 3) all.unshift(ownHostname);
  return (hostname ? [hostname] : all).map((registry) => (
    <p key={registry}>
      <a href={linkTo(`${registry}/${path}`)}>
        Look up {path} at {!hostname && isPublicRegistry(registry) ? 'the public registries' : registry}
      </a>
    </p>
  ));
}
