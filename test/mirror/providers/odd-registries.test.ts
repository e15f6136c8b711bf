/** Registries that use the rare parts of the protocols, or answer with something else than was asked for. */
import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { describe, expect, inject, test } from 'vitest';
import { startInProcess } from '../../support/in-process.ts';
import { sign, startRegistry, tarball } from '../../support/registry.ts';

const registry = await startRegistry();
const larder = await startInProcess({ registry });

const HOST = 'registry.example.test';
const FILES = 'https://files.example.test';

describe('a module whose source is a web page', () => {
  const archive = registry.serve(`${FILES}/net.tar.gz`, tarball('modules/vpc/main.tf', '# the vpc'));
  const page = (name: string, target?: string) => {
    const meta = target ? `<meta name="terraform-get" content="${target}">` : '';
    return registry.serve(`${FILES}/${name}`, Buffer.from(`<html><head>${meta}</head></html>`));
  };
  async function install(name: string, source: string) {
    registry.module(`${HOST}/acme/${name}/aws`, { '1.0.0': source });
    const path = `/registry/${HOST}/v1/modules/acme/${name}/aws/1.0.0/download`;
    const located = await larder.get(path);
    if (located.status >= 400) return located;
    return larder.get(new URL(`${located.headers['x-terraform-get']}`, larder.url + path).pathname);
  }

  test('is followed through further pages, and has only the subdirectory that they name together', async () => {
    const first = page('first', `${page('second', `${archive}//modules`)}//vpc`);
    const answer = await install('chained', `${first}?edition=free`);
    expect(answer.status).toBe(200);
    const packed = `${gunzipSync(answer.body)}`;
    expect(packed).toContain('# the vpc');
    expect(packed).not.toContain('modules/');
    expect(registry.count('/first?edition=free&terraform-get=1')).toBe(1);
  });

  test.for([
    ['circle', `${FILES}/circle`, 'it leads through more than 10 pages'],
    ['bucket', 's3::https://s3.example.test/bucket/net.zip', 'leads to s3, gcs, hg or oci, which cannot be mirrored'],
    ['blank', undefined, 'this is no archive'],
  ] as const)('is refused with the reason when the page is a %s', async ([name, target, reason]) => {
    const answer = await install(name, page(name, target));
    expect(answer.json().errors[0]).toContain(reason);
  });
});

test('a package whose name is no version and no digest is not found, and its registry is not asked', async () => {
  const answer = await larder.get(`/registry/${HOST}/v1/modules/acme/unnamed/aws/latest/package.tar.gz`);
  expect(answer.json().errors[0]).toContain('package');
  expect(answer.status).toBe(404);
  expect(registry.count('acme/unnamed')).toBe(0);
});

describe('a provider', () => {
  const documentOf = (type: string, platform: string) => `${HOST}/v1/providers/acme/${type}/1.0.0/download/${platform}`;

  test('is not served with the package of another platform', async () => {
    const { name, sha256 } = registry.provider(`${HOST}/acme/mixed`, { platforms: ['linux_amd64'] }).archive();
    const document = { os: 'darwin', arch: 'arm64', filename: name, download_url: name, shasum: sha256 };
    registry.serve(`https://${documentOf('mixed', 'linux/amd64')}`, document);
    const answer = await larder.get(`/registry/${documentOf('mixed', 'linux/amd64')}`);
    expect(answer.json().errors[0]).toContain('but with that of another platform');
    expect(answer.status).toBe(502);
  });

  test('with a SHA256SUMS for each platform is served with the one that lists the archive', async () => {
    const platforms = ['linux_amd64', 'darwin_arm64'];
    const provider = registry.provider(`${HOST}/acme/split`, { platforms });
    const key = readFileSync(join(inject('identity'), 'key.asc'), 'utf8');
    for (const platform of platforms) {
      const { name, bytes, sha256 } = provider.archive('1.0.0', platform);
      const shasums = `${sha256}  ${name}\n`;
      registry.serve(`https://${documentOf('split', platform.replace('_', '/'))}`, {
        filename: name,
        shasum: sha256,
        download_url: registry.serve(`${FILES}/${name}`, bytes),
        shasums_url: registry.serve(`${FILES}/${name}.sums`, Buffer.from(shasums)),
        shasums_signature_url: registry.serve(`${FILES}/${name}.sig`, await sign(shasums)),
        signing_keys: { gpg_public_keys: [{ ascii_armor: key }] },
      });
    }
    for (const platform of platforms) {
      const document = (await larder.get(`/registry/${documentOf('split', platform.replace('_', '/'))}`)).json();
      const read = async (url: string) => (await larder.get(new URL(url).pathname)).body;
      const shasums = `${hash('sha256', await read(document.download_url))}  ${document.filename}\n`;
      expect(`${await read(document.shasums_url)}`).toBe(shasums);
      expect(await read(document.shasums_signature_url)).toEqual(await sign(shasums));
    }
  });

  test('has the empty configuration that OCI clients may ask for', async () => {
    registry.provider(`${HOST}/acme/layered`, { platforms: ['linux_amd64'] });
    const answer = await larder.get(`/v2/providers/${HOST}/acme/layered/blobs/sha256:${hash('sha256', '{}')}`);
    expect(`${answer.body}`).toBe('{}');
  });

  test('that does not exist is not found when the registry suggests no valid address', async () => {
    registry.provider('acme/widget');
    registry.serve('https://registry.terraform.io/v1/providers/-/gadget/versions', { moved_to: 'not an address' });
    expect((await larder.get('/registry/registry.terraform.io/v1/providers/-/gadget/versions')).status).toBe(404);
  });
});
