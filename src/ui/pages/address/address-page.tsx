import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { declaration } from '../../../connect/snippets.ts';
import type { Dates, Versions } from '../../../inventory/browse.ts';
import type { VersionRow } from '../../../inventory/version-rows.ts';
import { isSignedIn, json, startJob, useData, withQuery } from '../../api.ts';
import { Action, bytes, Choice, Failure, Links, Loading, Snippet, Time } from '../../components/components.tsx';
import { purge } from '../../components/stored.tsx';
import { VersionList } from '../../components/version-list.tsx';
import { moduleLinks, providerLinks, toolLinks } from '../../links.ts';
import { linkTo, type PageProps, useParameters } from '../../page.ts';
import { Usage } from '../usage.tsx';
import { ModuleVersion } from './module-version.tsx';
import { Release } from './release.tsx';
import { ToolRelease } from './tool-release.tsx';

/** The page of a provider, a module or a tool: its versions at all registries that have it, and one version in detail. */
export function AddressPage({ id, isAdmin, connection }: PageProps): VNode {
  const [view, change] = useParameters('version', 'stored', 'filter', 'offset', 'directory', 'tab', 'client');
  const { version, stored, filter, offset } = view;
  // A version that an operator has just removed must not be fetched again by this page.
  const [changedVersion, setChangedVersion] = useState('');
  const query = { address: id, version, stored, filter, offset, limit: 15, catalog: 'true' };
  const { value, error, reload } = useData<Versions>(withQuery('versions', query));
  const addresses = value?.addresses?.length ? value.addresses : [value?.address ?? id];
  const { value: dates } = useData<Dates>(value && withQuery('dates', { address: addresses[0] }));
  const heading = (
    <>
      <p class="note crumbs">
        <a href="#/browse">Browse</a> / {addresses.map(hostnameOf).sort().join(', ')}
      </p>
      <h1>
        {withoutHostname(id) || id} {value && <span class={`tag ${value.kind}`}>{value.kind}</span>}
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
            <a href={`#/sign-in/${location.hash.slice('#/'.length)}`}>Sign in</a> if it is private.
          </p>
        )}
      </>
    );
  const { kind, selected, warnings, newestCached } = value;
  const afterAction = (): void => {
    setChangedVersion(selected?.version ?? '');
    reload();
  };
  const published = selected && dates?.dates[selected.version];
  const describe = (row: VersionRow): VNode | undefined => {
    const { version, stored, withheld } = row;
    const sources = row.registries?.map((at) => at.address) ?? addresses;
    const [address = id] = sources;
    const downloads = isAdmin && (
      <Downloads address={atAllRegistries(address, connection.registries)} version={version} />
    );
    const release = { address, version };
    switch (kind) {
      case 'module':
        return withheld ? (
          <>
            <Links links={moduleLinks(sources, version)} />
            {downloads}
          </>
        ) : (
          <ModuleVersion
            key={stored?.bytes}
            {...release}
            source={moduleSource(address, row)}
            addresses={sources}
            cachedLink={newestCached ? <a href={linkTo(id, newestCached)}>version {newestCached}</a> : undefined}
            view={view}
            downloads={downloads}
            onChange={change}
            shownWarnings={warnings}
            onFetch={reload}
            fetchesAtOnce={value.isOwn === true && version !== changedVersion}
          />
        );
      case 'tool':
        return (
          <>
            {withheld ? (
              <Links links={toolLinks(address)} />
            ) : (
              <ToolRelease key={stored?.bytes} {...release} connection={connection} />
            )}
            {downloads}
          </>
        );
      case 'provider':
        return (
          <>
            <Links links={providerLinks(sources, version)} />
            {!withheld && <Snippet name="declaration" text={declaration(connection, address, version)} />}
            {downloads}
            {!withheld && <Release key={stored?.bytes} version={version} registries={row.registries ?? []} />}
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
                    published <Time iso={published} /> ·{' '}
                  </>
                )}
                {selected.stored ? `${bytes(selected.stored.bytes)} cached` : 'not cached'}
              </span>
              {isAdmin && (
                <Actions kind={kind} row={selected} registries={connection.registries} onChange={afterAction} />
              )}
            </div>
            <Notices kind={kind} row={selected} addresses={addresses} />
            {describe(selected)}
          </section>
        ) : (
          <p class="empty">{view.version ? `Version ${view.version} is not listed.` : 'No version is listed.'}</p>
        )}
      </div>
    </>
  );
}

function hostnameOf(address: string): string {
  return address.split('/')[0] ?? '';
}

function withoutHostname(address: string): string {
  return address.slice(address.indexOf('/') + 1);
}

/** If both public registries offer a version, its source names neither, and each CLI uses its own. */
function moduleSource(address: string, { registries = [] }: VersionRow): string {
  return registries.filter(({ withheld }) => !withheld).length > 1 ? withoutHostname(address) : address;
}

/** OpenTofu and Terraform get the same release from different registries. */
function atAllRegistries(address: string, registries: readonly string[]): string {
  return address.replace(/^[^/]*/, (host) => (registries.includes(host) ? '*' : host));
}

interface VersionProps {
  readonly kind: Versions['kind'];
  readonly row: VersionRow;
}

/** Says why clients do not get a version, or get it from only one registry. @param addresses those of the whole page */
function Notices({ kind, row, addresses }: VersionProps & { addresses: readonly string[] }): VNode {
  const { registries = [], stored, withheld } = row;
  const offering = registries.filter((at) => !at.withheld).map(({ address }) => hostnameOf(address));
  return (
    <>
      {listRefusals(row).map(({ reason, isBlocked }) => (
        <p key={reason} class={`notice ${isBlocked ? 'bad' : 'warning'}`}>
          {reason}
        </p>
      ))}
      {!withheld && offering.length < addresses.length && (
        <p class="notice">You can get this version only from {offering.join(', ')}.</p>
      )}
      {stored?.withdrawn && (
        <p class="notice warning">
          The publisher has withdrawn this version.{' '}
          {!withheld &&
            (kind === 'tool'
              ? 'Clients get it only if they request this exact version.'
              : 'Clients still get it, because it is cached.')}
        </p>
      )}
    </>
  );
}

/** Lists why each registry withholds a version. A reason that both registries share is listed once, without a hostname. */
function listRefusals({ registries = [] }: VersionRow): NonNullable<VersionRow['withheld']>[] {
  const [first, second] = registries.flatMap(({ address, withheld }) =>
    withheld ? { ...withheld, reason: withheld.reason.replace(address, withoutHostname(address)) } : [],
  );
  return first && first.reason === second?.reason ? [first] : registries.flatMap(({ withheld }) => withheld ?? []);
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

interface ActionsProps extends VersionProps {
  readonly registries: readonly string[];
  readonly onChange: () => void;
}

/** What operators can do with a version. Each action applies to all registries that have it. */
function Actions({ kind, row, registries, onChange }: ActionsProps): VNode {
  const { version, stored, withheld, registries: copies = [] } = row;
  const patternsOf = (some: typeof copies): string[] => some.map(({ address }) => `${address} ${version}`);
  const cached = patternsOf(copies.filter((at) => at.stored));
  const missing = patternsOf(copies.filter((at) => !at.stored && !at.withheld));
  const held = patternsOf(copies.filter((at) => at.withheld && !at.withheld.isBlocked));
  const everywhere = `${atAllRegistries(copies[0]?.address ?? '', registries)} ${version}`;
  return (
    <div class="actions">
      {missing.length > 0 && <Action name="Warm" run={() => startJob('warm', { [`${kind}s`]: missing })} />}
      {stored && !stored.pinned && (
        <Action name="Pin" run={() => json('PUT', 'pins', { patterns: cached }).then(onChange)} />
      )}
      {stored && <Action name="Remove" run={() => purge(cached).then(onChange)} />}
      {held.length > 0 && (
        <a class="button" href={withQuery('#/cooldown', { pattern: held.length > 1 ? everywhere : held[0] })}>
          Let in…
        </a>
      )}
      <a class="button" href={withheld?.isBlocked ? '#/blocks' : withQuery('#/blocks', { pattern: everywhere })}>
        {withheld?.isBlocked ? 'See blocks' : 'Block…'}
      </a>
    </div>
  );
}
