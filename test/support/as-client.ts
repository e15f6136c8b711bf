/** Fetches from a Larder what `init` would, without a CLI. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { list } from 'tar';
import { inject } from 'vitest';
import { gitConfig } from '../../src/connect/snippets.ts';
import type { Larder } from './larder.ts';
import { temporaryDirectory } from './resources.ts';

/** Rejects with the status and the body unless the request succeeds. @param url may be relative to the root */
async function get(larder: Larder, url: string, token?: string) {
  const { pathname, search } = new URL(url, larder.url);
  const answer = await larder.get(pathname + search, { headers: token ? { authorization: `Bearer ${token}` } : {} });
  if (answer.status >= 300) throw new Error(`${answer.status} ${answer.body}`);
  return answer;
}

/**
 * Downloads a provider for linux_amd64 by the registry protocol. The result has all that decides a lock file.
 * @param address `HOSTNAME/NAMESPACE/TYPE`
 */
export async function installProvider(larder: Larder, address: string, version: string, token?: string) {
  const base = `/registry/${address.replace('/', '/v1/providers/')}`;
  const { versions } = (await get(larder, `${base}/versions`, token)).json();
  const path = `${base}/${version}/download/linux/amd64`;
  const release = (await get(larder, path, token)).json();
  const read = async (url: string) => (await get(larder, new URL(url, larder.url + path).href)).body;
  return {
    versions: versions.map((each) => each.version).sort(),
    shasum: release.shasum,
    keys: release.signing_keys.gpg_public_keys.map((key) => key.ascii_armor),
    shasums: `${await read(release.shasums_url)}`,
    signature: await read(release.shasums_signature_url),
    archive: await read(release.download_url),
  };
}

/** Downloads a module by the registry protocol. @param address `HOSTNAME/NAMESPACE/NAME/SYSTEM` */
export async function installModule(larder: Larder, address: string, version: string, token?: string) {
  const base = `/registry/${address.replace('/', '/v1/modules/')}`;
  const [{ versions }] = (await get(larder, `${base}/versions`, token)).json().modules;
  const { headers } = await get(larder, `${base}/${version}/download`, token);
  const [path, subdir = ''] = new URL(`${headers['x-terraform-get']}`).pathname.split('//');
  const files = filesIn((await get(larder, path)).body);
  return { versions: versions.map((each) => each.version).sort(), files, subdir };
}

/** Returns the text of each file of a package. */
export function filesIn(bytes: Buffer): Record<string, string> {
  const files: Record<string, string> = {};
  const onReadEntry = (entry) => {
    files[entry.path] = '';
    entry.on('data', (chunk) => (files[entry.path] += chunk));
  };
  list({ sync: true, onReadEntry }).end(bytes);
  return files;
}

/** Returns a home directory with the git configuration that the page "Connect" shows. */
export async function createGitHome(larder: Larder, token = 'YOUR TOKEN'): Promise<string> {
  const connection = (await larder.get('/connect.json')).json();
  const home = temporaryDirectory();
  const text = gitConfig({ ...connection, hasOwnAuthority: true })
    .replace('YOUR TOKEN', token)
    .replace('/path/to/larder-ca.pem', join(inject('identity'), 'ca.pem'));
  writeFileSync(join(home, '.gitconfig'), `${text}  proxy =\n`); // the tests have one for the rest of the internet
  return home;
}
