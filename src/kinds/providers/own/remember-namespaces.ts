/** Keeps a namespace private after it has left the settings, for as long as own providers are stored in it. */
import type { Background } from '../../../common/background.ts';
import { parseDisposable } from '../../../common/json.ts';
import type { ProviderNamespaces } from '../../../policy/rules/provider-namespaces.ts';
import type { Files } from '../../../storage/files.ts';
import type { Layout } from '../../../storage/layout.ts';
import { isPublicRegistry } from '../../../terraform/sources.ts';
import { ownProviderLayout, providerLayout } from '../layout.ts';
import { isFromRegistry, ownRecordSchema } from './stored-platforms.ts';

const AGAIN_MS = 60_000;

/**
 * Brings the history in line with the store, at the start and once a minute. Forgetting a namespace exposes no file, because
 * `own-providers/` is then no longer read for it.
 */
export async function rememberNamespaces(
  namespaces: ProviderNamespaces,
  files: Files,
  background: Background,
): Promise<void> {
  const update = async (mayForget: (name: string) => boolean): Promise<void> => {
    const remembered = namespaces.listRemembered();
    for (const { name, isPrivate, isPublishedHere } of namespaces.all) {
      if (!isPrivate || remembered.includes(name)) continue;
      if (!isPublishedHere || (await hasOwnProviders(files, name))) await namespaces.notePrivate(name);
    }
    for (const name of remembered.filter(mayForget))
      if (!namespaces.find(name) && !(await hasOwnProviders(files, name))) await namespaces.forget(name);
  };
  await update(() => true).catch(() => {}); // a full store can still serve; the task below reports a lasting failure
  // Under other hostnames, an empty namespace is usually one that an outer mirror has just marked as private.
  background.every('noting the namespaces of own providers', AGAIN_MS, () => update(isAtPublicRegistry));
}

function isAtPublicRegistry(name: string): boolean {
  return isPublicRegistry(name.split('/')[0]);
}

/** @param name `HOSTNAME/NAMESPACE` @throws STORAGE */
async function hasOwnProviders(files: Files, name: string): Promise<boolean> {
  const isPublished = async (path: string): Promise<boolean> => {
    const record = parseDisposable(ownRecordSchema, await files.readText(path));
    return !record || !isFromRegistry(record);
  };
  const hasRecord = async (layout: Layout, matches: (path: string) => Promise<boolean>): Promise<boolean> => {
    for await (const { path } of files.walk(layout.directoryOf(name)))
      if (layout.parse(path)?.role === 'record' && (await matches(path))) return true;
    return false;
  };
  if (isAtPublicRegistry(name)) return hasRecord(ownProviderLayout, isPublished);
  // An inner mirror may have cached a provider before its outer mirror made the namespace private.
  return (await hasRecord(ownProviderLayout, async () => true)) || hasRecord(providerLayout, isPublished);
}
