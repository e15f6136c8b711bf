/** Sends the requests of `init` without the program, for tests whose subject is not the client's verdict. */
import { hash } from 'node:crypto';
import { expect } from 'vitest';
import { newestOf } from '../../src/address/version.ts';
import type { Larder } from './larder.ts';

interface Options {
  /** `host` asks Larder as a registry, `mirror` as a provider network mirror. */
  door?: 'host' | 'mirror';
  /** Goes with the requests for documents. The CLIs send none with a download. */
  token?: string;
}

/** Downloads the newest version of `HOSTNAME/NAMESPACE/TYPE` for linux_amd64, checks its hash, and returns the version. */
export async function installProvider(larder: Larder, provider: unknown, { door = 'host', token }: Options = {}) {
  const readJson = async (path: string) => (await read(larder, path, token)).json();
  if (door === 'mirror') {
    const base = `/providers/${provider}/`;
    const version = newestOf(Object.keys((await readJson(`${base}index.json`)).versions), []);
    const { url, hashes } = (await readJson(`${base}${version}.json`)).archives.linux_amd64;
    const { body } = await read(larder, new URL(url, larder.url + base).pathname);
    expect(hashes).toContain(`zh:${hash('sha256', body)}`);
    return version;
  }
  const base = `/registry/${`${provider}`.replace('/', '/v1/providers/')}`;
  const version = newestIn(await readJson(`${base}/versions`));
  const found = await readJson(`${base}/${version}/download/linux/amd64`);
  const download = async (url: string) => (await read(larder, new URL(url).pathname)).body;
  expect(`${await download(found.shasums_url)}`).toContain(`${found.shasum}  ${found.filename}`);
  await download(found.shasums_signature_url);
  expect(hash('sha256', await download(found.download_url))).toBe(found.shasum);
  return version;
}

/** Downloads the newest version of `HOSTNAME/NAMESPACE/NAME/SYSTEM`, and returns the version. */
export async function installModule(larder: Larder, module: string, { token }: Options = {}) {
  const base = `/registry/${module.replace('/', '/v1/modules/')}`;
  const version = newestIn((await read(larder, `${base}/versions`, token)).json().modules[0]);
  const path = `${base}/${version}/download`;
  const { headers } = await read(larder, path, token, 204);
  await read(larder, new URL(`${headers['x-terraform-get']}`, larder.url + path).pathname);
  return version;
}

function newestIn({ versions }: { versions: { version: string }[] }) {
  const names = versions.map(({ version }) => version);
  return newestOf(names, []);
}

async function read(larder: Larder, path: string, token?: string, status = 200) {
  const answer = await larder.get(path, { headers: token ? { authorization: `Bearer ${token}` } : {} });
  expect(answer.status, `${path} ${answer.body.subarray(0, 500)}`).toBe(status);
  return answer;
}
