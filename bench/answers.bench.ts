import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { type Larder, startLarder } from '../test/support/larder.ts';
import { serveDirectory } from '../test/support/nginx.ts';
import { AUDIENCE, publishIssuer } from '../test/support/oidc.ts';
import { startRegistry } from '../test/support/registry.ts';
import { temporaryDirectory } from '../test/support/resources.ts';
import { recordUnder, repeat, report } from './figures.ts';
import { load, pin, type Request } from './load.ts';
import { publishModule } from './publish.ts';

recordUnder('Warm answers against nginx');

const VERSIONS = Array.from({ length: 470 }, (_, index) => `1.${index}.0`);
const PLATFORMS = ['linux', 'freebsd', 'windows'].flatMap((os) =>
  ['386', 'amd64', 'arm', 'arm64'].map((arch) => ({ os, arch })),
);

/** Measures Larder, and nginx with the bytes of Larder's answers as files. */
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
  const unit = work.endsWith('MiB/s') ? 'MiB' : 'answers';
  const rates = await repeat(7, async () => ({
    larder: await load(larder.url, requests, connections, unit),
    nginx: await load(nginx.url, requests, connections, unit),
  }));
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
  const names = Array.from({ length: 60 }, (_, index) => `acme/p${index}`);
  for (const name of names) {
    registry.provider(name, { platforms: PLATFORMS.map(({ os, arch }) => `${os}_${arch}`) });
    const versions = VERSIONS.map((version) => ({ version, protocols: ['5.0'], platforms: PLATFORMS }));
    registry.serve(`https://registry.terraform.io/v1/providers/${name}/versions`, { versions });
  }
  const inTurn = (base: string, files: string[], encoding: string) =>
    names.flatMap((name, index) => {
      const headers = { authorization: `Bearer ${secrets[index % secrets.length]}`, 'accept-encoding': encoding };
      return files.map((file) => ({ path: `${base}/${name}/${file}`, headers }));
    });
  const atMirror = (encoding: string) =>
    inTurn('/providers/registry.terraform.io', ['index.json', '1.0.0.json'], encoding);
  const atRegistry = (encoding: string) =>
    inTurn('/registry/registry.terraform.io/v1/providers', ['versions', '1.0.0/download/linux/amd64'], encoding);

  await compare('with tokens, network mirror, answers/s', larder, atMirror('gzip'));
  await compare('the same without gzip', larder, atMirror('identity'));
  await compare('with tokens, registry protocol, answers/s', larder, atRegistry('gzip'));
  await compare('the same without gzip', larder, atRegistry('identity'));
  const sizeOf = async ([{ path, headers }]: Request[]) => [(await larder.get(path, { headers })).body.length / 1_000];
  report(
    'one such list with gzip, against the plain one, kB',
    await sizeOf(atRegistry('gzip')),
    await sizeOf(atRegistry('identity')),
  );
});

test('with OIDC tokens', async () => {
  const registry = await startRegistry();
  const { issuer, sign } = await publishIssuer(registry, 'https://ci.example.test');
  const addresses = ['registry.terraform.io/acme/*'];
  const tokens = Array.from({ length: 20 }, (_, index) => {
    return { name: `team${index}`, token: randomBytes(32).toString('base64url'), addresses };
  });
  const rules = [{ claims: { repository_owner: 'acme' }, name: '{repository}', addresses }];
  const issuers = [{ issuer, audience: AUDIENCE, ca: join(inject('identity'), 'ca.pem'), rules }];
  const larder = await startLarder({ registry, config: { access: { anonymous: 'none', tokens, issuers } } });
  // As long as a token of GitHub Actions: 1,500 characters.
  const signFor = ({ name }) => sign({ repository_owner: 'acme', repository: `acme/${name}`, rest: 'x'.repeat(640) });
  const signed = await Promise.all(tokens.map(signFor));
  const provider = registry.provider('acme/many', { versions: VERSIONS, platforms: ['linux_amd64', 'darwin_arm64'] });
  const archive = `/providers/${provider}/${provider.archive().name}`;
  const documents = ['index.json', '1.0.0.json'].map((file) => `/providers/${provider}/${file}`);
  await larder.get(archive, { headers: { authorization: `Bearer ${signed[0]}` } });
  await larder.stored(1);
  pin(larder.pid);

  for (const [work, paths] of Object.entries({ documents, 'small archives, each counted as usage': [archive] })) {
    const sentWith = (secrets: string[]) =>
      secrets.flatMap((secret) =>
        paths.map((path) => ({ path, headers: { authorization: `Bearer ${secret}`, 'accept-encoding': 'gzip' } })),
      );
    const rates = await repeat(11, async () => ({
      oidc: await load(larder.url, sentWith(signed)),
      fixed: await load(larder.url, sentWith(tokens.map(({ token }) => token))),
    }));
    report(`${work} with OIDC tokens, against static tokens, answers/s`, rates.oidc, rates.fixed);
  }
});

test('anonymous', async () => {
  const registry = await startRegistry();
  const larder = await startLarder({ registry });
  const many = registry.provider('acme/many', { versions: VERSIONS, platforms: ['linux_amd64', 'darwin_arm64'] });
  const large = registry.provider('acme/large', { platforms: ['linux_amd64'], size: 150_000_000 });
  const module = await publishModule(registry, 'acme/small/aws', { 'module.bin': randomBytes(58_000) });
  const modulePath = `/registry/${module.replace('/', '/v1/modules/')}/1.0.0/package.tar.gz`;
  const archivePath = `/providers/${large}/${large.archive().name}`;
  for (const path of [modulePath, archivePath]) await larder.get(path);
  await larder.stored(2);

  await compare('anonymous VERSION.json, answers/s', larder, [{ path: `/providers/${many}/1.0.0.json` }]);
  await compare('anonymous index.json of 470 versions, answers/s', larder, [{ path: `/providers/${many}/index.json` }]);
  await compare('anonymous module package of 58 kB, answers/s', larder, [{ path: modulePath }]);
  await compare('archive of 150 MB, one client, MiB/s', larder, [{ path: archivePath }], 1);
  await compare('the same, 50 clients, MiB/s', larder, [{ path: archivePath }], 50);
});
