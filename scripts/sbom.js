// Makes the software bill of materials (SBOM) of a release, in the CycloneDX format.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { PACKAGES_FILE } from './licenses.js';

/**
 * Returns the SBOM of the last build. `npm sbom --omit dev` would miss the development packages that are compiled into
 * the web UI, so this takes all packages from npm and keeps those that ship.
 */
export function createSbom() {
  const args = ['sbom', '--sbom-format', 'cyclonedx', '--sbom-type', 'application', '--package-lock-only'];
  const sbom = JSON.parse(execFileSync('npm', args, { maxBuffer: Infinity, timeout: 300_000 }));
  const shipped = JSON.parse(readFileSync(PACKAGES_FILE, 'utf8'));

  const locked = new Map(sbom.components.map((component) => [component['bom-ref'], component]));
  const unknown = shipped.filter((id) => !locked.has(id));
  if (unknown.length > 0)
    throw new Error(`node_modules has ${unknown.join(', ')}, but package-lock.json does not. Run npm ci.`);

  const { component: larder } = sbom.metadata;
  larder.name = 'larder'; // npm writes the name of the checkout's directory
  const isKept = (id) => id === larder['bom-ref'] || shipped.includes(id);
  return {
    ...sbom,
    // npm's properties would mark the packages of the web UI as used for development only.
    components: shipped.map((id) => ({ ...locked.get(id), scope: 'required', properties: undefined })),
    dependencies: sbom.dependencies
      .filter(({ ref }) => isKept(ref))
      .map(({ ref, dependsOn }) => ({ ref, dependsOn: dependsOn.filter(isKept) })),
  };
}
