import { once } from 'node:events';
import { chownSync, lstatSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { BuiltLarder, MAIN, startLarder } from '../support/larder.ts';
import { startRegistry } from '../support/registry.ts';
import { freePort, start, temporaryDirectory, testWith } from '../support/resources.ts';
import { type Fault, s3Error, startS3, unreachable } from '../support/s3.ts';
import { type Place, starter, testStateTable } from '../support/state-table.ts';

const registry = await startRegistry();
const s3 = await startS3();
const PATIENT = { timeout: 30_000, interval: 250 };

function inBucket(name: string): Place {
  const prefix = `bucket${name}`;
  const files = s3.open({ prefix });
  const empty: Fault = (req, res, next) =>
    req.url?.includes('list-type')
      ? void res.end('<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>')
      : s3Error(404, 'NoSuchKey')(req, res, next);
  return {
    name: `bucket ${name}`,
    registry,
    files,
    start: starter(registry, { data: temporaryDirectory(), s3: { ...s3.settings, prefix } }, s3.env),
    outages: {
      'a gateway that answers 404': () => s3.on(` ${prefix}/`, (_req, res) => void res.writeHead(404).end()),
      'an empty bucket in its place': () => s3.on(` ${prefix}/`, empty),
      'no connection': () => s3.on(` ${prefix}/`, unreachable),
    },
    // Written again, as by a user with another encryption key. An unchanged file is not read.
    async makeUnreadable(path) {
      const mend = s3.on(`GET ${prefix}/${path}`, s3Error(403, 'AccessDenied'));
      await files.writeText(path, `${await files.readText(path)}\n`);
      return mend;
    },
  };
}

testStateTable(testWith('minio'), inBucket);

test('a sealed mirror starts and serves what it has while nothing can be written', async () => {
  const provider = registry.provider('acme/kept');
  const path = `/providers/${provider}/${provider.archive().name}`;
  const filling = await startLarder({ registry });
  await filling.get(path);
  await filling.stored(1);
  await filling.admin('PUT', '/seal', { sealed: true });
  await filling.kill();

  // With the defaults, which have a certificate authority and a token for operators in the store.
  const { data } = filling;
  const port = await freePort();
  const file = join(temporaryDirectory(), 'larder.yaml');
  writeFileSync(file, JSON.stringify({ data, listen: { host: '127.0.0.1', port } }));
  const serve = async () => {
    const env = { PATH: process.env['PATH'], HOME: temporaryDirectory(), HTTPS_PROXY: registry.proxy };
    const server = start(process.execPath, [MAIN, 'serve', '--config', file], { env });
    await expect.poll(server.output, PATIENT).toContain('Larder is ready');
    return server;
  };
  const first = await serve();
  first.child.kill('SIGKILL');
  await first.exited;
  // Each write begins in this directory. And a store of 0.3 has no ID yet.
  for (const name of ['partial', 'state/store-id']) rmSync(join(data, name), { recursive: true });
  writeFileSync(join(data, 'partial'), '');
  expect((await serve()).output()).not.toContain('#token=');
  const [answer] = await once(
    get(`https://localhost:${port}${path}`, { ca: readFileSync(join(data, 'tls/ca.pem')) }),
    'response',
  );
  expect(Buffer.concat(await answer.toArray()).equals(provider.archive().bytes)).toBe(true);
});

test("commands that root runs leave only files of the server's user", async ({ skip }) => {
  skip(process.geteuid?.() !== 0, 'it needs root');
  const provider = registry.provider('acme/owned');
  const data = temporaryDirectory();
  chownSync(data, 12_345, 12_345);
  const larder = new BuiltLarder(0, { registry, config: { data, log: { audit: join(data, 'audit.log') } } });
  for (const command of [
    ['warm', '--provider', `${provider}`, '--platform', 'linux_amd64'],
    ['block', `${provider} 1.0.0`, '--reason', 'malware'],
  ]) {
    expect(await larder.command(command, '')).toMatchObject({ exitCode: 0 });
  }
  const paths = readdirSync(data, { recursive: true, encoding: 'utf8' });
  expect(paths).toEqual(
    expect.arrayContaining(['state/blocks.json', 'audit.log', `providers/${provider}/${provider.archive().name}`]),
  );
  expect(paths.filter((path) => lstatSync(join(data, path)).uid !== 12_345)).toEqual([]);
});
