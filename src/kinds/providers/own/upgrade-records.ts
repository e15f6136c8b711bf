/**
 * Adds the stored platforms to the records that 0.6 has written. Until then they follow from file times, which a restore or a
 * move to a bucket may not keep.
 */
import { ifValid } from '../../../address/address.ts';
import { parseProgram } from '../../../address/archive.ts';
import type { Background } from '../../../common/background.ts';
import { ignore } from '../../../common/errors.ts';
import { parseDisposable } from '../../../common/json.ts';
import type { ProviderNamespaces } from '../../../policy/rules/provider-namespaces.ts';
import { withLock } from '../../../storage/file-lock.ts';
import { ownProviderLayout, recordPath } from '../layout.ts';
import { isFromRegistry, noteStoredPlatforms, ownRecordSchema, type RecordStore } from './stored-platforms.ts';

/** A replica of 0.6 may still be publishing. */
const AGAIN_MS = 24 * 3_600_000;

export function upgradeRecords(store: RecordStore, namespaces: ProviderNamespaces, background: Background): void {
  const upgradeAll = async (signal: AbortSignal): Promise<void> => {
    for (const { name, isPublishedHere } of namespaces.all) {
      // A store that is full or read-only can still serve these records.
      if (isPublishedHere) await upgradeNamespace(store, name, signal).catch(ignore('STORAGE'));
    }
  };
  background.every('upgrading the records of own providers', AGAIN_MS, upgradeAll, 0);
}

/** Skips a version without an archive, because its import may be under way. @throws STORAGE */
async function upgradeNamespace(store: RecordStore, name: string, signal: AbortSignal): Promise<void> {
  const { files } = store;
  const seen = new Set<string>();
  for await (const file of files.walk(ownProviderLayout.directoryOf(name))) {
    if (signal.aborted) return;
    const archive = ownProviderLayout.isArtifact(file.path) ? ownProviderLayout.parse(file.path) : undefined;
    const program = archive && ifValid(() => parseProgram(archive.address));
    if (!archive || !program) continue;
    const path = recordPath(program, archive.version, ownProviderLayout);
    if (seen.has(path)) continue;
    seen.add(path);
    const record = parseDisposable(ownRecordSchema, await files.readText(path));
    if (!record || record.storedPlatforms || isFromRegistry(record)) continue;
    await withLock(files, path, (confirmLock) => noteStoredPlatforms(store, program, archive.version, [], confirmLock));
  }
}
