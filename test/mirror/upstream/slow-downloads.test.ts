/** No host keeps a download, or its slot, for longer than the limits say. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, inject, test } from 'vitest';
import { GrowingFile } from '../../../src/cache/growing-file.ts';
import { receive } from '../../../src/cache/receive.ts';
import { BulkTransfers } from '../../../src/common/bulk-transfers.ts';
import { createUpstreamClient } from '../../support/parts.ts';
import { type Handler, startRegistry } from '../../support/registry.ts';
import { atEnd, temporaryDirectory } from '../../support/resources.ts';

const registry = await startRegistry();
const client = createUpstreamClient({ stallMs: 600, downloads: 1 });
atEnd(() => client.close());
const ca = readFileSync(join(inject('identity'), 'ca.pem'), 'utf8');
const upstream = { hostname: registry.host, certificates: () => ({ ca }), privateNetwork: true };
const { signal } = new AbortController();
const publish = (name: string, size: number) =>
  new URL(registry.serve(`https://${registry.host}/${name}`, Buffer.alloc(size)));

/** Sends so many bytes at once, and then one byte in each 400 ms. */
const dripAfter =
  (bytes: number, status = 200, headers = {}): Handler =>
  (_req, res) => {
    res.writeHead(status, { 'content-length': 100_000, ...headers }).write(Buffer.alloc(bytes));
    const timer = setInterval(() => res.write('x'), 400);
    res.on('close', () => clearInterval(timer));
  };

/** Returns the size of the file. */
async function download(url: URL, maxBytes?: number): Promise<number> {
  const fetch = (offset: number) => client.open(upstream, url, offset, signal);
  const file = await GrowingFile.create(temporaryDirectory());
  const options = {
    mayDivide: false,
    signal,
    retryMs: 1,
    idleMs: 60_000,
    transfers: new BulkTransfers(),
    onBytes: () => {},
  };
  await receive(file, { path: 'a.zip', fetch, maxBytes }, await fetch(0), options).finally(() => file.close());
  return file.length;
}

test('a download that trickles from its start is not tried again', async () => {
  registry.on('/trickle', dripAfter(1));
  await expect(download(publish('trickle', 100_000))).rejects.toThrow('sends less than 1000 bytes a second for 0.6 s');
  expect(registry.count('/trickle')).toBe(1);
});

test('a download that has worked and then stalls is resumed, but only once', async () => {
  registry.on('/once', dripAfter(50_000), 1);
  expect(await download(publish('once', 100_000))).toBe(100_000);

  const bursts = [40_000, 90_000];
  registry.on('/always', (...request) => dripAfter(bursts.shift() ?? 100_000)(...request));
  await expect(download(publish('always', 100_000))).rejects.toThrow('sends less than');
  expect(registry.count('/always')).toBe(2);
});

test('the trickling body of a redirect does not keep the slot', async () => {
  registry.on('/redirect', dripAfter(1, 302, { location: `${publish('target', 3)}` }));
  const { body } = await client.open(upstream, publish('redirect', 0), 0, signal);
  expect(await text(body)).toHaveLength(3);
});

test('a file past the limit is refused, with or without a declared size', async () => {
  registry.on('/declared', dripAfter(1, 200, { 'content-length': 5e9 }));
  await expect(download(publish('declared', 0))).rejects.toThrow('a.zip has more than 4294967296 bytes');
  registry.on('/chunked', (_req, res) => res.write(Buffer.alloc(2_000)));
  await expect(download(publish('chunked', 0), 1_000)).rejects.toThrow('a.zip has more than 1000 bytes');
});
