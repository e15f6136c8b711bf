import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { declaration } from '../connect/snippets.ts';
import type { VersionRow, Versions } from '../inventory/browse.ts';
import { json, startJob, useData, withQuery } from './api.ts';
import { Action, bytes, Choice, Failure, Loading, Snippet } from './components.tsx';
import { type PageProps, useParameters } from './page.ts';
import { Release } from './release.tsx';
import { Search } from './search.tsx';
import { purge } from './stored.tsx';
import { Pager } from './table.tsx';
import { ToolRelease } from './tool-release.tsx';
import { Usage } from './usage.tsx';

export function Browse(props: PageProps): VNode {
  if (props.id) return <AddressPage {...props} />;
  return (
    <>
      <h1>Browse</h1>
      <p class="lead">
        The providers, modules and tools that this mirror has stored. It fetches others when they are first used.
      </p>
      <Search registries={props.connection.registries} />
    </>
  );
}

/** The page of a provider or a module: its versions, and one of them in detail. */
function AddressPage({ id, isAdmin, connection }: PageProps): VNode {
  const [view, change] = useParameters({ version: '', stored: '', offset: '' });
  const { value, error, reload } = useData<Versions>(withQuery('versions', { ...view, address: id, limit: 15 }));
  const [hostname, ...path] = id.split('/');
  const heading = (
    <>
      <p class="note crumbs">
        <a href="#/browse">Browse</a> / {hostname}
      </p>
      <h1>
        {path.join('/') || id} {value && <span class={`tag ${value.kind}`}>{value.kind}</span>}
      </h1>
    </>
  );
  if (!value)
    return (
      <>
        {heading}
        <Loading error={error} />
      </>
    );
  const { address, selected, warnings } = value;
  const isTool = value.kind === 'tool';
  return (
    <>
      {heading}
      <Failure message={error} />
      {warnings.map((warning) => (
        <p key={warning} class="notice warning">
          {warning}
        </p>
      ))}
      <div class="split">
        <aside aria-label="Versions">
          <div class="title">
            <h2>Versions</h2>
            <Choice
              name="Show"
              options={['All', 'Stored']}
              value={view.stored ? 'Stored' : 'All'}
              onChange={(name) => change({ stored: name === 'Stored' ? 'true' : '', offset: '' })}
            />
          </div>
          <ul class="versions">
            {value.items.map((row) => (
              <li key={row.version}>
                <button
                  type="button"
                  aria-current={row.version === selected?.version}
                  onClick={() => change({ version: row.version })}
                >
                  <span>{row.version}</span> <Tags {...row} />
                </button>
              </li>
            ))}
          </ul>
          {value.total === 0 && <p class="empty">None.</p>}
          <Pager page={value} onChange={(offset) => change({ offset: `${offset}` })} />
        </aside>
        {selected ? (
          <section key={selected.version}>
            <div class="title">
              <h2>Version {selected.version}</h2>
              <span class="note">{selected.stored ? `${bytes(selected.stored.bytes)} stored` : 'not stored'}</span>
              {isAdmin && <Actions {...value} row={selected} registries={connection.registries} onChange={reload} />}
            </div>
            {selected.withheld ? (
              <p class={`notice ${selected.withheld.isBlocked ? 'bad' : 'warning'}`}>{selected.withheld.reason}</p>
            ) : (
              !isTool && <Snippet name="declaration" text={declaration(connection, address, selected.version)} />
            )}
            {!selected.withheld && isTool && (
              <ToolRelease
                key={selected.stored?.bytes}
                connection={connection}
                address={address}
                version={selected.version}
              />
            )}
            {isAdmin && <Downloads address={address} version={selected.version} />}
            {!selected.withheld && !isTool && <Release key={selected.stored?.bytes} address={address} {...selected} />}
          </section>
        ) : (
          <p class="empty">{view.version ? `Version ${view.version} is not listed.` : 'No version is listed.'}</p>
        )}
      </div>
    </>
  );
}

function Tags({ stored, withheld }: VersionRow): VNode {
  return (
    <>
      {withheld && (
        <span class={withheld.isBlocked ? 'tag bad' : 'tag warning'}>
          {withheld.isBlocked ? 'blocked' : 'held back'}
        </span>
      )}{' '}
      {stored && <span class="tag good">{stored.pinned ? 'pinned' : 'stored'}</span>}
    </>
  );
}

function Downloads({ address, version }: { address: string; version: string }): VNode {
  const [scope, setScope] = useState('This version');
  const pattern = scope === 'This version' ? `${address} ${version}` : address;
  return (
    <>
      <div class="title">
        <h2>Downloads</h2>
        <Choice name="Downloads of" options={['This version', 'All versions']} value={scope} onChange={setScope} />
      </div>
      <Usage key={pattern} pattern={pattern} address={address} />
    </>
  );
}

interface ActionsProps extends Versions {
  readonly row: VersionRow;
  readonly registries: readonly string[];
  readonly onChange: () => void;
}

/** What operators can do with a version. */
function Actions({ kind, address, row, registries, onChange }: ActionsProps): VNode {
  const { version, stored, withheld } = row;
  const pattern = `${address} ${version}`;
  // OpenTofu and Terraform get the same release from different registries.
  const everywhere = pattern.replace(/^[^/]*/, (host) => (registries.includes(host) ? '*' : host));
  return (
    <div class="actions">
      {!stored && !withheld && <Action name="Warm" run={() => startJob('warm', { [`${kind}s`]: [pattern] })} />}
      {stored && !stored.pinned && (
        <Action name="Pin" run={() => json('PUT', 'pins', { patterns: [pattern] }).then(onChange)} />
      )}
      {stored && <Action name="Remove" run={() => purge(pattern).then(onChange)} />}
      {withheld && !withheld.isBlocked && (
        <a class="button" href={withQuery('#/cooldown', { pattern })}>
          Let in…
        </a>
      )}
      <a class="button" href={withheld?.isBlocked ? '#/blocks' : withQuery('#/blocks', { pattern: everywhere })}>
        {withheld?.isBlocked ? 'See blocks' : 'Block…'}
      </a>
    </div>
  );
}
