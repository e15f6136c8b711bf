import { createReadStream } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { hasCode, LarderError } from '../../common/errors.ts';
import { isInLayout } from '../../storage/layout.ts';
import type { TransferState } from '../../transfer/admin-api.ts';
import { exportAgain, type Importer } from '../../transfer/importer.ts';
import type { Transfer } from '../../transfer/transfer.ts';
import { addressOfBundle, bundlePath, repositoryLayout } from './layout.ts';

/** The characters that can stand in the route of a bundle as they are. */
const PLAIN_PATH = /^[\w.~+@%:/[\]-]+$/;

/** A repository is carried as one bundle. A mirror adds its refs to those that it has, and writes a bundle of its own. */
export const repositoryTransfer: Transfer = {
  owns: (path) => isInLayout(repositoryLayout, path) && repositoryLayout.isArtifact(path) && PLAIN_PATH.test(path),
  pathsOf: ({ address }) => [bundlePath(address)],
  isUnlisted: () => false,
  isItem: () => true,
  normalize: (item) => item,
  subjectAt: (item) => ({ kind: 'repository', address: addressOfBundle(item) }),

  async export({ address }, writer) {
    const path = bundlePath(address);
    const state = await writer.download(path);
    if (!writer.isDryRun && !writer.isCarried(path)) writer.refs[path] = await readBundleRefs(join(writer.root, path));
    return state;
  },

  async importAll(paths, importer) {
    for (const path of paths) await importer.take(path, () => importBundle(path, importer));
  },

  async hasEarlier(item, { server, reader }) {
    const address = addressOfBundle(item);
    const names = reader.manifest.refs?.[item] ?? [];
    try {
      return (await server.json<{ isStored: boolean }>(`/admin/files/repositories/${address}.refs`, 'POST', { names }))
        .isStored;
    } catch (error) {
      if (!hasCode(error, 'INTEGRITY')) throw error;
      throw new LarderError('INTEGRITY', "the mirror's copy is damaged, and this export leaves it out", {
        hint: `run larder verify; if that cannot repair it, ${exportAgain(address)}`,
      });
    }
  },
};

async function importBundle(path: string, importer: Importer): Promise<TransferState> {
  const target = `/admin/files/${path}`;
  importer.targets.set(path, target);
  const [sha256, tag] = [await importer.reader.verify(path), await importer.findTag(target)];
  if (tag === `"${sha256}"`) return 'present';
  if (importer.isDryRun) return 'stored';
  await importer.upload(path, target);
  // The mirror writes a new bundle only when its refs have changed.
  return tag && tag === (await importer.findTag(target)) ? 'present' : 'stored';
}

/** Lists the names and the objects of the refs in a git bundle. They are in its first lines. */
async function readBundleRefs(file: string): Promise<string[]> {
  const input = createReadStream(file);
  const names = new Set<string>();
  try {
    for await (const line of createInterface({ input })) {
      if (line === '') break;
      const [, object, name] = /^(\w+) (refs\/\S+)$/.exec(line) ?? [];
      if (!object || !name) continue;
      names.add(object);
      // Branch names are left out, because a mirror that also fetches from the git host drops deleted branches.
      if (!name.startsWith('refs/heads/')) names.add(name);
    }
  } finally {
    input.destroy();
  }
  return [...names];
}
