import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { type Larder, startLarder } from '../test/support/larder.ts';
import { serveDirectory } from '../test/support/nginx.ts';
import { startRegistry } from '../test/support/registry.ts';
import { temporaryDirectory } from '../test/support/resources.ts';
import { IS_SMALL, recordUnder, repeat, report } from './figures.ts';
import { load, pin, type Request } from './load.ts';
import { publishModule } from './publish.ts';

recordUnder('Cached responses');

const VERSIONS = Array.from({ length: 470 }, (_, index) => `1.${index}.0`);
const PLATFORMS = ['linux', 'freebsd', 'windows'].flatMap((os) =>
  ['386', 'amd64', 'arm', 'arm64'].map((arch) => ({ os, arch })),
);

/** Measures Larder, and nginx with the bytes of Larder's responses as files. */
async function compare(work: string, larder: Larder, requests: Request[], connections?: number): Promise<void> {
  const root = temporaryDirectory();
  for (const { path, headers } of requests) {
    const { status, body } = await larder.get(path, { headers });
    expect(status).toBe(200);
    mkdirSync(join(root, path, '..'), { recursive: true });
    writeFileSync(join(root, path), body);
  }
  const nginx = await serveDirectory(root);
  pin(larder.pid);
  pin(nginx.pid);
  const unit = work.endsWith('MiB/s') ? 'MiB' : 'responses';
  const round = async () => ({
    larder: await load(larder.url, requests, connections, unit),
    nginx: await load(nginx.url, requests, connections, unit),
  });
  const rates = await repeat(3, round, { warmsUp: true });
  report(work, rates.larder, rates.nginx);
}

test('with tokens', async () => {
  const registry = await startRegistry();
  const directory = temporaryDirectory();
  const secrets = Array.from({ length: 20 }, () => randomBytes(32).toString('base64url'));
  const tokens = secrets.map((secret, index) => {
    const tokenFile = join(directory, `token${index}`);
    writeFileSync(tokenFile, secret);
    return { name: `team${index}`, tokenFile, addresses: ['registry.terraform.io/acme/*'] };
  });
  const config = { access: { anonymous: 'none', tokens }, log: { audit: join(directory, 'audit.log') } };
  const larder = await startLarder({ registry, config });
  const names = Array.from({ length: IS_SMALL ? 2 : 60 }, (_, index) => `acme/p${index}`);
  for (const name of names) {
    registry.provider(name, { platforms: PLATFORMS.map(({ os, arch }) => `${os}_${arch}`) });
    const versions = VERSIONS.map((version) => ({ version, protocols: ['5.0'], platforms: PLATFORMS }));
    registry.serve(`https://registry.terraform.io/v1/providers/${name}/versions`, { versions });
  }
  const inTurn = (base: string, files: string[]) =>
    names.flatMap((name, index) => {
      const headers = { authorization: `Bearer ${secrets[index % secrets.length]}`, 'accept-encoding': 'gzip' };
      return files.map((file) => ({ path: `${base}/${name}/${file}`, headers }));
    });
  const atMirror = inTurn('/providers/registry.terraform.io', ['index.json', '1.0.0.json']);
  const atRegistry = inTurn('/registry/registry.terraform.io/v1/providers', ['versions', '1.0.0/download/linux/amd64']);

  await compare('Network mirror protocol with tokens, responses/s', larder, atMirror);
  await compare('Registry protocol with tokens, responses/s', larder, atRegistry);
});

test('anonymous', async () => {
  const registry = await startRegistry();
  const larder = await startLarder({ registry });
  const large = registry.provider('acme/large', { platforms: ['linux_amd64'], size: IS_SMALL ? 5e6 : 200e6 });
  const module = await publishModule(registry, 'acme/small/aws', { 'module.bin': randomBytes(58_000) });
  const modulePath = `/registry/${module.replace('/', '/v1/modules/')}/1.0.0/package.tar.gz`;
  const archivePath = `/providers/${large}/${large.archive().name}`;
  for (const path of [modulePath, archivePath]) await larder.get(path);
  await larder.stored(2);

  await compare('A module package of 58 kB, responses/s', larder, [{ path: modulePath }]);
  await compare('An archive of 200 MB to one client, MiB/s', larder, [{ path: archivePath }], 1);
});
