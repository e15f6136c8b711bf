import type { Layout, ParsedPath } from '../../storage/layout.ts';
import { splitPath } from '../../storage/listing.ts';

const ROOT = 'repositories';
const BUNDLE = '.bundle';

/** A repository is one git bundle, `repositories/HOST/PATH.bundle`, with a `.sha256` file. Exports have the same paths. */
export const repositoryLayout: Layout = {
  kind: 'repository',
  root: ROOT,
  directoryOf: (address) => splitPath(bundlePath(address))[0],
  isArtifact: (name) => name.endsWith(BUNDLE),
  hashPathOf: (artifact) => `${artifact}.sha256`,
  parse: (path): ParsedPath | undefined =>
    path.endsWith(BUNDLE)
      ? { role: 'artifact', kind: 'repository', address: addressOfBundle(path), version: '' }
      : undefined,
};

export function bundlePath(address: string): string {
  return `${ROOT}/${address}${BUNDLE}`;
}

export function addressOfBundle(path: string): string {
  return path.slice(ROOT.length + 1, -BUNDLE.length);
}
