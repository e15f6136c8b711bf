/**
 * A program that `clients/dns.test.ts` runs in a network and a mount namespace of its own. Its DNS server knows the names
 * below `corp.test`, and never responds for any other. Prints what becomes of connections meanwhile, as JSON.
 */
import { createSocket } from 'node:dgram';
import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { unlessLate } from '../../src/common/async.ts';
import { Connections } from '../../src/upstream/network/connections.ts';
import { Network } from '../../src/upstream/network/network.ts';

const HEADER_BYTES = 12;
const dns = createSocket('udp4').on('message', (query, { port, address }) => {
  const labels: string[] = [];
  let end = HEADER_BYTES;
  for (; query[end]; end += query[end] + 1) labels.push(`${query.subarray(end + 1, end + 1 + query[end])}`);
  const name = labels.join('.');
  if (!name.endsWith('.corp.test')) return;
  const exists = name === 'registry.corp.test';
  const hasRecord = exists && query.readUInt16BE(end + 1) === 1; // type A
  const header = [query[0], query[1], 0x81, exists ? 0x80 : 0x83, 0, 1, 0, hasRecord ? 1 : 0, 0, 0, 0, 0];
  const record = hasRecord ? [0xc0, HEADER_BYTES, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, 1] : [];
  dns.send(Buffer.from([...header, ...query.subarray(HEADER_BYTES, end + 5), ...record]), port, address);
});
await once(dns.bind(53, '127.0.0.1'), 'listening');
await once(createServer().listen(8443, '127.0.0.1'), 'listening');

function connect(name: string, privateNetwork = true): Promise<string> {
  const opening = new Connections(new Network({}), { privateNetwork, timeoutMs: 20_000 }).open(
    new URL(`https://${name}:8443`),
  );
  return opening.then(
    () => 'connected',
    (error: Error) => error.message,
  );
}

const tryInside = async () => ({
  byDns: await connect('registry.corp.test'),
  bySearchDomain: await connect('registry'),
  byHostsFile: await connect('listed.example.test'),
  unknown: await connect('unknown.corp.test.'),
  guarded: await connect('registry.corp.test', false),
});

const before = await tryInside();
for (let index = 0; index < 20; index += 1) void connect(`outside-${index}.example.test`);
const during = await unlessLate(20_000, tryInside());

// The cause: a second silent lookup takes the last place that Node.js has for lookups.
lookup('other.example.test').catch(() => {});
const withNodeAlone = (await unlessLate(1_000, lookup('registry.corp.test'))) ?? 'waits';
const withBothPlacesTaken = await unlessLate(20_000, tryInside());

process.stdout.write(JSON.stringify({ before, during, withNodeAlone, withBothPlacesTaken }), () =>
  process.kill(process.pid),
);
