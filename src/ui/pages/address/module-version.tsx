import type { VNode } from 'preact';
import { moduleCall } from '../../../connect/module-call.ts';
import type { ModuleDetails } from '../../../kinds/modules/details.ts';
import { json, useData, withQuery } from '../../api.ts';
import { Action, Links, Loading, Snippet } from '../../components/components.tsx';
import { moduleLinks } from '../../links.ts';
import { type ContentsProps, ModuleContents } from './module-contents.tsx';

interface VersionProps extends ContentsProps {
  /** The warnings that the page has above its versions. */
  readonly shownWarnings: readonly string[];
  /** The module at each registry that has the version. */
  readonly addresses: readonly string[];
  /** Leads to the newest version that is cached. */
  readonly cachedLink: VNode | undefined;
  readonly onFetch: () => void;
  /** Set for the company's own modules, so that their pages open on the README. */
  readonly fetchesAtOnce: boolean;
}

/** Shows a version of a module, or offers to fetch it. */
export function ModuleVersion({ shownWarnings, addresses, cachedLink, onFetch, ...props }: VersionProps): VNode {
  const { address, source, version, downloads, fetchesAtOnce } = props;
  const path = withQuery('release', { address, version });
  const { value, error, reload } = useData<ModuleDetails>(path, { isLive: false });
  const snippet = <Snippet name="declaration" text={moduleCall({ source, version })} />;
  if (!value)
    return (
      <>
        <Links links={moduleLinks(addresses, version)} />
        {error && snippet}
        <Loading error={error} />
        {error && downloads}
      </>
    );
  const { sha256, commit, repository, warnings = [], isElsewhere, note } = value;
  const fetchPackage = async (): Promise<void> => {
    await json('POST', 'contents', { address, version });
    reload();
    onFetch();
  };
  const offer = (
    <div class="empty">
      <p>This version is not cached yet. Fetch it to see its README and to add its required inputs to the snippet.</p>
      <Action name="Fetch this version" run={fetchPackage} isMain startsAtOnce={fetchesAtOnce} />
      {cachedLink && <p>You can also read {cachedLink}, which is cached.</p>}
    </div>
  );
  return (
    <>
      <Links links={moduleLinks(addresses, version, value)} />
      {commit && !repository && (
        <p class="note">
          Commit <code>{commit}</code>
        </p>
      )}
      <Warnings warnings={warnings.filter((warning) => !shownWarnings.includes(warning))} />
      {sha256 ? (
        <>
          <ModuleContents {...props} />
          <p class="note">
            SHA-256 of the package: <code>{sha256}</code>
          </p>
        </>
      ) : (
        <>
          {snippet}
          {isElsewhere ? <p class="empty">{note}</p> : offer}
          {downloads}
        </>
      )}
    </>
  );
}

/** Lists the paths that the package of an own module lacks, and the tags that have moved. */
function Warnings({ warnings }: { warnings: readonly string[] }): VNode | null {
  if (warnings.length === 0) return null;
  return (
    <div class="notice warning">
      <b>This version may not work as it does from git:</b>
      <ul>
        {warnings.map((warning) => (
          <li key={warning}>{warning}</li>
        ))}
      </ul>
    </div>
  );
}
