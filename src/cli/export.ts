import { createHash } from 'node:crypto';
import { createReadStream, createWriteStream } from 'node:fs';
import { mkdir, readdir, rename, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { archiveName, type Platform, Provider } from '../address/address.ts';
import { parsePatterns } from '../address/pattern.ts';
import { isVersion } from '../address/version.ts';
import { LarderError } from '../errors.ts';
import type { ExportedVersion } from '../mirror/mirrored-module.ts';
import type { InventoryEntry } from '../operations/inventory.ts';
import type { ItemProgress } from '../operations/jobs.ts';
import { attempt, reportItems, serverCommand, showProgress } from './command.ts';
import type { Server } from './server.ts';

export const exportCommand = serverCommand(
  'export <directory> [patterns...]',
  'write what is stored to a directory: for `larder import`, for any web server as a network mirror, for filesystem_mirror',
  "larder export /mnt/usb 'registry.terraform.io/hashicorp/*'",
  async (server, [directory = '', ...patterns]) => {
    const items: ItemProgress[] = [];
    for (const entry of await readInventory(server, patterns)) {
      const name = `${entry.address} ${entry.version}`;
      showProgress(name);
      const copy = entry.kind === 'provider' ? exportProvider : exportModule;
      items.push(await attempt(name, () => copy(server, directory, entry)));
    }
    return reportItems(items);
  },
);

/** Lists what is stored. @param patterns such as `registry.terraform.io/hashicorp/aws ~> 5.0`; none for everything */
export async function readInventory(server: Server, patterns: readonly string[]): Promise<InventoryEntry[]> {
  const isWanted = parsePatterns(patterns.length > 0 ? patterns : ['*']);
  return (await server.json<InventoryEntry[]>('/admin/inventory')).filter(isWanted);
}

type State = 'present' | 'stored';

async function exportProvider(server: Server, root: string, entry: InventoryEntry): Promise<State> {
  const { address, version, platforms } = entry;
  const [hostname = '', namespace = '', type = ''] = address.split('/');
  const provider = Provider.parse(hostname, namespace, type);
  const directory = join(root, address);
  let state: State = 'present';
  for (const platform of platforms) {
    const name = archiveName({ provider, version, platform });
    if ((await download(server, `/providers/${address}/${name}`, join(directory, name))) === 'stored') state = 'stored';
  }
  const release = await server.json(`/admin/files/providers/${address}/${version}.release.json`);
  await writeJson(join(directory, `${version}.release.json`), release);

  // What a web server answers to clients, relative to these files.
  const names = await readdir(directory);
  const { archives } = await server.json<{ archives: Record<Platform, { hashes: string[] }> }>(
    `/providers/${address}/${version}.json`,
  );
  const exported = Object.entries(archives)
    .map(([platform, { hashes }]) => [platform, { url: archiveName({ provider, version, platform }), hashes }] as const)
    .filter(([, { url }]) => names.includes(url));
  await writeJson(join(directory, `${version}.json`), { archives: Object.fromEntries(exported) });
  const versions = [`${version}.json`, ...names]
    .map((name) => /^(.*)(?<!\.release)\.json$/.exec(name)?.[1] ?? '')
    .filter(isVersion);
  await writeJson(join(directory, 'index.json'), { versions: Object.fromEntries(versions.map((name) => [name, {}])) });
  return state;
}

async function exportModule(server: Server, root: string, { address, version }: InventoryEntry): Promise<State> {
  const [hostname = ''] = address.split('/');
  const found = await server.json<ExportedVersion>(`/admin/files/modules/${address}/${version}.json`);
  const file = join(root, 'modules', hostname, `${found.package}.tar.gz`);
  const state = await download(server, `/registry/${hostname}/v1/modules/${found.package}/package.tar.gz`, file);
  await writeJson(join(root, 'modules', address, `${version}.json`), found);
  return state;
}

/** Downloads a file unless it is there. The server names its SHA-256 as the entity tag. */
async function download(server: Server, path: string, file: string): Promise<State> {
  const tag = await computeTag(file);
  const { statusCode, headers, body } = await server.send(path, { headers: tag ? { 'if-none-match': tag } : {} });
  if (statusCode === 304) {
    await body.dump();
    return 'present';
  }
  const partial = `${file}.partial`;
  await mkdir(dirname(file), { recursive: true });
  await pipeline(body, createWriteStream(partial)).catch(({ code, message }) => {
    throw new LarderError('STORAGE', `${path} cannot be copied: ${code ?? message}`);
  });
  const { etag } = headers;
  if (etag && etag !== (await computeTag(partial))) throw new LarderError('INTEGRITY', `${path} arrived damaged`);
  await rename(partial, file);
  return 'stored';
}

/** Returns undefined when the file cannot be read. */
function computeTag(file: string): Promise<string | undefined> {
  const hash = createHash('sha256');
  return pipeline(createReadStream(file), hash).then(
    () => `"${hash.digest('hex')}"`,
    () => undefined,
  );
}

async function writeJson(file: string, value: unknown): Promise<void> {
  await mkdir(dirname(file), { recursive: true });
  await writeFile(file, JSON.stringify(value));
}
