import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { connect, rootCertificates } from 'node:tls';
import { generate } from 'selfsigned';
import { beforeEach, expect, test, vi } from 'vitest';
import { Background } from '../../../src/common/background.ts';
import { certificateFor, followCertificate, readCertificate } from '../../../src/http/certificates.ts';
import { Upstreams } from '../../../src/mirror/upstreams.ts';
import { Network } from '../../../src/upstream/network/network.ts';
import { MemoryFiles } from '../../support/memory-files.ts';
import { atEnd, temporaryDirectory } from '../../support/resources.ts';
import { openStore } from '../../support/state.ts';

const directory = temporaryDirectory();
const files = { cert: join(directory, 'cert.pem'), key: join(directory, 'key.pem') };
const create = async () => {
  const { cert, private: key } = await generate([{ name: 'commonName', value: 'localhost' }], { keyType: 'ec' });
  return { cert, key };
};
const [old, renewed] = [await create(), await create()];

beforeEach(() => {
  writeFileSync(files.cert, old.cert);
  writeFileSync(files.key, old.key);
  vi.useFakeTimers({ toFake: ['setInterval', 'performance'] });
  return () => vi.useRealTimers();
});

test('another certificate can be appended to a new ca.pem', async () => {
  const local = new MemoryFiles();
  const config = { tls: { mode: 'selfsigned' }, publicUrl: null, upstreams: { hosts: {} } };
  await certificateFor(config as never, openStore(new MemoryFiles()), local);
  expect(await local.readText('tls/ca.pem')).toMatch(/\n-----END CERTIFICATE-----\n$/);
});

test('new connections get a renewed certificate once its key is there, too', async () => {
  const server = createServer(await readCertificate(files)).listen(0, '127.0.0.1');
  atEnd(() => server.close());
  await once(server, 'listening');
  const background = new Background(console);
  const every = vi.spyOn(background, 'every').mockImplementation(() => {});
  followCertificate(server, files, background);
  const look = every.mock.calls[0][2];
  const shown = async () => {
    const { port } = server.address() as AddressInfo;
    const socket = connect({ port, host: '127.0.0.1', rejectUnauthorized: false });
    await once(socket, 'secureConnect');
    const certificate = socket.getPeerX509Certificate()?.toString().trim();
    socket.destroy();
    return certificate;
  };
  writeFileSync(files.cert, renewed.cert);
  await expect(look()).rejects.toThrow('is not the key');
  expect(await shown()).toBe(old.cert.trim());
  writeFileSync(files.key, renewed.key);
  await look();
  await expect.poll(shown).toBe(renewed.cert.trim());
});

test('a registry gets a renewed client certificate once its key is there, too', () => {
  const host = { clientCertificate: files, credentials: {}, privateNetwork: false, signatures: 'verify' } as const;
  const upstreams = new Upstreams({ 'a.example': { ...host, include: [], exclude: [] } });
  const read = () => upstreams.get('a.example', undefined).certificates();
  expect(read()).toMatchObject(old);
  writeFileSync(files.cert, renewed.cert);
  vi.advanceTimersByTime(10_000);
  expect(read()).toMatchObject(old);
  writeFileSync(files.key, renewed.key);
  vi.advanceTimersByTime(10_000);
  expect(read()).toMatchObject(renewed);
});

test('an authority of its own does not replace the public ones', () => {
  const withoutSpace = (all) => all.map((pem) => pem.replace(/\s/g, ''));
  const expected = withoutSpace([...rootCertificates, old.cert]);
  expect(withoutSpace(new Network({}).authorities(old.cert))).toEqual(expect.arrayContaining(expected));
});
