import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { declaration } from '../connect/snippets.ts';
import type { Dates, VersionRow, Versions } from '../inventory/browse.ts';
import { isSignedIn, json, startJob, useData, withQuery } from './api.ts';
import { Action, bytes, Choice, Failure, Loading, Snippet, Time } from './components.tsx';
import { ModuleVersion } from './module-version.tsx';
import { type PageProps, useParameters } from './page.ts';
import { Release } from './release.tsx';
import { Search } from './search.tsx';
import { CacheMaintenance, purge } from './stored.tsx';
import { ToolRelease } from './tool-release.tsx';
import { Usage } from './usage.tsx';
import { VersionList } from './version-list.tsx';

export function Browse(props: PageProps): VNode {
  if (props.id) return <AddressPage {...props} />;
  return (
    <>
      <h1>Browse</h1>
      <p class="lead">
        The providers, modules and tools that this mirror has stored. It fetches others when they are first used.
      </p>
      {props.connection.hasPrivateModules && !isSignedIn() && (
        <p class="notice">
          <a href="#/sign-in/browse">Sign in</a> to see your company's own modules.
        </p>
      )}
      <Search registries={props.connection.registries} isByName />
      {props.isAdmin && <CacheMaintenance />}
    </>
  );
}

/** The page of an address: its versions, and one of them in detail. */
function AddressPage({ id, isAdmin, connection }: PageProps): VNode {
  const [view, change] = useParameters({
    version: '',
    stored: '',
    filter: '',
    offset: '',
    directory: '',
    tab: '',
    client: '',
  });
  const { version, stored, filter, offset } = view;
  const query = { address: id, version, stored, filter, offset, limit: 15 };
  const { value, error, reload } = useData<Versions>(withQuery('versions', query));
  const { value: dates } = useData<Dates>(value && withQuery('dates', { address: id }));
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
        {error && !isSignedIn() && (
          <p>
            <a href={`#/sign-in/${location.hash.slice('#/'.length)}`}>Sign in</a> if this is private.
          </p>
        )}
      </>
    );
  const { kind, address, selected, warnings } = value;
  const published = selected && dates?.dates[selected.version];
  const describe = ({ version, stored, withheld }: VersionRow): VNode | undefined => {
    const downloads = isAdmin && (
      <Downloads address={atAllRegistries(address, connection.registries)} version={version} />
    );
    const release = { address, version };
    if (withheld)
      return (
        <>
          <p class={`notice ${withheld.isBlocked ? 'bad' : 'warning'}`}>{withheld.reason}</p>
          {downloads}
        </>
      );
    switch (kind) {
      case 'module':
        return (
          <ModuleVersion
            key={stored?.bytes}
            {...release}
            view={view}
            downloads={downloads}
            onChange={change}
            shownWarnings={warnings}
            onFetch={reload}
          />
        );
      case 'tool':
        return (
          <>
            <ToolRelease key={stored?.bytes} {...release} connection={connection} />
            {downloads}
          </>
        );
      case 'provider':
        return (
          <>
            <Snippet name="declaration" text={declaration(connection, address, version)} />
            {downloads}
            <Release key={stored?.bytes} {...release} stored={stored} />
          </>
        );
      case 'repository':
        return undefined; // it has no versions
      default:
        return kind satisfies never;
    }
  };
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
        <VersionList versions={value} dates={dates} view={view} onChange={change} />
        {selected ? (
          <section key={selected.version}>
            <div class="title">
              <h2>Version {selected.version}</h2>
              <span class="note">
                {published && (
                  <>
                    published <Time iso={published} />,{' '}
                  </>
                )}
                {selected.stored ? `${bytes(selected.stored.bytes)} stored` : 'not stored'}
              </span>
              {isAdmin && <Actions {...value} row={selected} registries={connection.registries} onChange={reload} />}
            </div>
            {selected.stored?.withdrawn && (
              <p class="notice warning">
                The publisher has withdrawn this version.{' '}
                {!selected.withheld &&
                  (kind === 'tool'
                    ? 'Only clients that name its exact version get it.'
                    : 'Clients still get it, because it is stored.')}
              </p>
            )}
            {describe(selected)}
          </section>
        ) : (
          <p class="empty">{view.version ? `Version ${view.version} is not listed.` : 'No version is listed.'}</p>
        )}
      </div>
    </>
  );
}

/** OpenTofu and Terraform get the same release from different registries. */
function atAllRegistries(address: string, registries: readonly string[]): string {
  return address.replace(/^[^/]*/, (host) => (registries.includes(host) ? '*' : host));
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
  const everywhere = `${atAllRegistries(address, registries)} ${version}`;
  return (
    <div class="actions">
      {!stored && !withheld && <Action name="Warm" run={() => startJob('warm', { [`${kind}s`]: [pattern] })} />}
      {stored && !stored.pinned && (
        <Action name="Pin" run={() => json('PUT', 'pins', { patterns: [pattern] }).then(onChange)} />
      )}
      {stored && <Action name="Remove" run={() => purge([pattern]).then(onChange)} />}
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
