import type { VNode } from 'preact';
import { moduleCall } from '../connect/module-call.ts';
import type { ModuleDetails } from '../kinds/modules/details.ts';
import { json, useData, withQuery } from './api.ts';
import { Action, Loading, Snippet } from './components.tsx';
import { type ContentsProps, ModuleContents } from './module-contents.tsx';

interface VersionProps extends ContentsProps {
  /** The warnings that the page has above its versions. */
  readonly shownWarnings: readonly string[];
  readonly onFetch: () => void;
}

/** Shows a version of a module, or offers to fetch it. */
export function ModuleVersion({ shownWarnings, onFetch, ...props }: VersionProps): VNode {
  const { address, version, downloads } = props;
  const path = withQuery('release', { address, version });
  const { value, error, reload } = useData<ModuleDetails>(path, { isLive: false });
  const snippet = <Snippet name="declaration" text={moduleCall({ source: address, version })} />;
  if (!value)
    return (
      <>
        {error && snippet}
        <Loading error={error} />
        {error && downloads}
      </>
    );
  const { sha256, commit, warnings = [], isElsewhere, note } = value;
  const fetchPackage = async (): Promise<void> => {
    await json('POST', 'contents', { address, version });
    reload();
    onFetch();
  };
  const offer = (
    <div class="empty">
      <p>This version is not stored, so its README and its inputs are not known.</p>
      <p>The snippet may lack required inputs.</p>
      <Action name="Fetch this version" run={fetchPackage} isMain />
    </div>
  );
  return (
    <>
      {commit && (
        <p class="note">
          Commit <code>{commit}</code>
        </p>
      )}
      {warnings
        .filter((warning) => !shownWarnings.includes(warning))
        .map((warning) => (
          <p key={warning} class="notice warning">
            {warning}
          </p>
        ))}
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
