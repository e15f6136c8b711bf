// Lists the third-party packages that ship with Larder. build.js calls this, so the package and the image have the list.
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export const LICENSES_FILE = 'dist/THIRD-PARTY-LICENSES.txt';
/** The same packages as a list of `NAME@VERSION`. The release reads it to make the SBOM. */
export const PACKAGES_FILE = 'dist/third-party.json';

const INTRODUCTION = `Larder is licensed under Apache-2.0 (see LICENSE). It ships with the packages below, either compiled
into dist/ or unchanged in node_modules/.

openpgp is licensed under the LGPL. It is not compiled into dist/: Larder loads it from node_modules/openpgp,
where you can replace it with your own version.`;

const readJson = (path) => JSON.parse(readFileSync(path, 'utf8'));

/** @param {import('esbuild').Metafile[]} metafiles one for each esbuild run */
export function writeLicenses(metafiles) {
  const directories = [...metafiles.flatMap(findCompiledPackages), ...findRuntimePackages()];
  const byId = new Map([...new Set(directories)].map(readPackage).map((entry) => [entry.id, entry]));
  const ids = [...byId.keys()].sort();
  const packages = ids.map((id) => byId.get(id));

  const headings = packages.map(({ id, license }) => `${id} (${license})`);
  const sections = packages.map(({ text }, index) => `${'='.repeat(80)}\n${headings[index]}\n\n${text}`);
  writeFileSync(LICENSES_FILE, `${[INTRODUCTION, headings.join('\n'), ...sections].join('\n\n')}\n`);
  writeFileSync(PACKAGES_FILE, JSON.stringify(ids));
}

/** Returns the directory of the package of each file that esbuild has read. */
function findCompiledPackages({ inputs }) {
  return Object.keys(inputs).flatMap((path) => /^(?!\(disabled\)).*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? []);
}

/** Returns the directories that remain in node_modules without the development packages. */
function findRuntimePackages() {
  return Object.entries(readJson('package-lock.json').packages)
    .filter(([directory, { dev }]) => directory !== '' && !dev)
    .filter(([directory, { optional, devOptional }]) => !(optional || devOptional) || existsSync(directory))
    .map(([directory]) => directory);
}

function readPackage(directory) {
  const { name, version, license, licenses } = readJson(join(directory, 'package.json'));
  const id = `${name}@${version}`;
  // Old packages have `licenses: [{ type }]` or `license: { type }`.
  const declared = [license ?? licenses ?? []].flat().map((entry) => entry.type ?? entry);
  if (declared.length === 0)
    throw new Error(`${id} declares no license in ${directory}/package.json, so Larder cannot ship it. Replace it.`);
  const texts = readdirSync(directory, { withFileTypes: true })
    .filter((entry) => entry.isFile() && /^(?:licen[sc]e|copying|notice)/i.test(entry.name))
    .map((entry) => readFileSync(join(directory, entry.name), 'utf8').trim());
  return { id, license: declared.join(' OR '), text: texts.join('\n\n') || 'This package has no license file.' };
}
