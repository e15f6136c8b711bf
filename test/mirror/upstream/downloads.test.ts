import { readdirSync, readFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { startInProcess } from '../../support/in-process.ts';
import { cutAfter, type Handler, startRegistry, status, wrongBit } from '../../support/registry.ts';
import { atEnd, temporaryDirectory } from '../../support/resources.ts';

const registry = await startRegistry();
// Clients, Larder and the registry share one process, so 100 clients make the registry look slow.
const larder = await startInProcess({ registry, timing: { slowMs: 7_000 } });

/** Publishes a provider with one archive. */
function publish(type: string, size = 1_000_000) {
  const provider = registry.provider(`acme/${type}`, { platforms: ['linux_amd64'], size });
  const { name, bytes, sha256 } = provider.archive();
  const directory = `/providers/${provider}`;
  const fetches = () => registry.count(`GET files.example.test/${provider}/1.0.0/${name}`);
  return { name, bytes, sha256, directory, path: `${directory}/${name}`, fetches };
}

/**
 * Returns clients that are connected already. This process is also the registry, which a burst of handshakes would make
 * so slow that Larder probes it, and a probe counts as a request.
 */
function connect(count: number) {
  const clients = Array.from({ length: count }, async () => {
    const agent = new Agent({ keepAlive: true });
    atEnd(() => agent.destroy());
    await larder.get('/healthz', { agent });
    return agent;
  });
  return Promise.all(clients);
}

test('100 clients that need the same 6 providers cost one request for each thing', async () => {
  const published = Array.from({ length: 6 }, (_, index) => publish(`popular${index}`, 10_000));
  const { length } = registry.requests;
  const clients = (await connect(100)).map(async (agent) => {
    for (const { directory, path, bytes } of published) {
      for (const file of ['index.json', '1.0.0.json'])
        expect((await larder.get(`${directory}/${file}`, { agent })).status).toBe(200);
      expect((await larder.get(path, { agent })).body.equals(bytes)).toBe(true);
    }
  });
  await Promise.all(clients);
  const asked = registry.requests.slice(length).map(({ host, path }) => host + path);
  expect(asked.filter((url, index) => asked.indexOf(url) !== index)).toEqual([]);
});

const endHalfway: Handler = (_req, res, next) => {
  res.setHeader('transfer-encoding', 'chunked');
  next((body) => [body.subarray(0, body.length / 2)]);
};

test.for<[string, string, Handler]>([
  ['an archive with a wrong bit', '_linux_amd64.zip', wrongBit],
  ['an archive that ends early without an error', '_linux_amd64.zip', endHalfway],
  ['an archive that breaks off again and again', '_linux_amd64.zip', cutAfter(100_000)],
  ['SHA256SUMS with a wrong bit', '_SHA256SUMS', wrongBit],
  ['a signature with a wrong bit', '_SHA256SUMS.sig', wrongBit],
])('nobody gets and nothing keeps %s', async ([fault, file, handler]) => {
  const { name, bytes, path } = publish(fault.replaceAll(/\W/g, '').toLowerCase());
  const repair = registry.on(new RegExp(`GET files.*${file}$`), handler);
  const clients = await Promise.allSettled([larder.get(path), larder.get(path), larder.get(path)]);
  for (const client of clients)
    expect(client.status === 'rejected' ? 'cut off' : client.value.status).toBeOneOf(['cut off', 502]);
  const files = () => readdirSync(larder.data, { recursive: true, encoding: 'utf8' });
  await expect.poll(() => files().filter((file) => file.includes(name) || file.startsWith('partial/'))).toEqual([]);
  repair();
  expect((await larder.get(path)).body.equals(bytes)).toBe(true);
});

test('a login page does not decide which ranges an archive has', async () => {
  const { name, path } = publish('login');
  registry.on(name, (_req, res) => res.end('<html>'));
  expect((await larder.get(path, { headers: { range: 'bytes=500-' } })).status).toBe(502);
});

test('a download that breaks off is resumed', async () => {
  const { name, bytes, path } = publish('resumed');
  const ranges: unknown[] = [];
  registry.on(name, cutAfter(600_000), 1);
  registry.on(name, ({ headers }, _res, next) => {
    ranges.push(headers.range);
    next();
  });
  expect((await larder.get(path)).body.equals(bytes)).toBe(true);
  expect(ranges).toEqual([undefined, expect.stringMatching(/^bytes=[1-9]\d*-$/)]);
});

test('an archive arrives from a host that does not say how large it is', async () => {
  const { name, bytes, path } = publish('chunked');
  registry.on(name, (_req, res, next) => {
    res.setHeader('transfer-encoding', 'chunked');
    next();
  });
  expect((await larder.get(path)).body.equals(bytes)).toBe(true);
});

test('HEAD, Range and conditional requests work and fetch nothing', async () => {
  const { bytes, sha256, path, fetches } = publish('asked');
  const cold = await larder.get(path, { method: 'HEAD' });
  expect(cold.status).toBe(200);
  expect(cold.headers['content-length']).toBeUndefined(); // clients that are told 0 keep an empty file
  const unchanged = { headers: { 'if-none-match': `"${sha256}"` } };
  expect((await larder.get(path, unchanged)).status).toBe(304);
  expect(fetches()).toBe(0);

  const whole = await larder.get(path, { headers: { 'accept-encoding': 'gzip' } });
  expect(whole.headers).toMatchObject({ 'content-length': `${bytes.length}`, 'content-type': 'application/zip' });
  expect(whole.headers['content-encoding']).toBeUndefined();
  expect(whole.body.equals(bytes)).toBe(true);

  const requests = registry.requests.length;
  const length = async () => (await larder.get(path, { method: 'HEAD' })).headers['content-length'];
  await expect.poll(length).toBe(`${bytes.length}`); // as soon as it is stored
  const part = await larder.get(path, { headers: { range: 'bytes=100-199', 'accept-encoding': 'gzip' } });
  expect(part.status).toBe(206);
  expect(part.headers).toMatchObject({ 'content-length': '100', 'content-range': `bytes 100-199/${bytes.length}` });
  expect(part.body.equals(bytes.subarray(100, 200))).toBe(true);
  expect((await larder.get(path, unchanged)).status).toBe(304);
  expect(registry.requests).toHaveLength(requests);
});

const packed =
  (body: Buffer): Handler =>
  (_req, res) =>
    res.setHeader('content-encoding', 'gzip').end(body);

test('however a download ends, the next one gets its turn', { timeout: 60_000 }, async () => {
  const narrow = await startInProcess({ registry, config: { limits: { downloads: 1 } } });
  const long = Buffer.alloc(2_000_000);
  const endings: Record<string, Handler> = {
    redirect: (req, res) => res.writeHead(302, { location: req.url }).end('moved'),
    error: (_req, res) => res.writeHead(500).end(long),
    reset: (req) => req.socket.destroy(),
    cut: cutAfter(5_000),
    empty: status(200),
    nothing: status(204),
    unpacked: packed(long),
    padded: packed(Buffer.concat([gzipSync('short'), long])),
  };
  for (const [ending, handler] of Object.entries(endings)) {
    const { name, bytes, path } = publish(ending, 10_000);
    const location = registry.serve(`https://files.example.test/${name}`, bytes);
    registry.module(`acme/${ending}/aws`, { '1.0.0': location });
    for (const each of [path, `/registry/registry.terraform.io/v1/modules/acme/${ending}/aws/1.0.0/package.tar.gz`]) {
      registry.on(name, handler, 1);
      await narrow.get(each).catch(() => {});
    }
  }
  for (const { path, bytes } of [publish('divided', 68_000_000), publish('next')])
    expect((await narrow.get(path)).body.equals(bytes)).toBe(true);
});

test('the audit log has a line for each download of a small file', async () => {
  const audit = join(temporaryDirectory(), 'audit.log');
  const audited = await startInProcess({ registry, config: { log: { audit } } });
  const { path } = publish('audited', 100);
  await audited.get(path);
  await audited.stored(1);
  for (let count = 1; count < 5; count += 1) await audited.get(path);
  await expect.poll(() => readFileSync(audit, 'utf8').match(/downloaded/g)).toHaveLength(5);
});

test('a file that has just been served is gone as soon as it is purged', async () => {
  const { path } = publish('purged', 100);
  const ask = async () => (await larder.get(path)).headers['cache-status'];
  await expect.poll(ask).toBe('larder; hit');
  await larder.admin('POST', '/purge', { patterns: ['registry.terraform.io/acme/purged'] });
  expect(await ask()).toBe('larder; fwd=miss');
});
