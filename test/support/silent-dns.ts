/**
 * A program that `clients/dns.test.ts` runs in a network and a mount namespace of its own. Its DNS server knows the names
 * below `corp.test`, and never responds for any other. Prints what becomes of connections meanwhile, as JSON.
 */

import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { unlessLate } from '../../src/common/async.ts';
import { Connections } from '../../src/upstream/network/connections.ts';
import { Network } from '../../src/upstream/network/network.ts';
import { startNameserver } from './nameserver.ts';

await startNameserver('127.0.0.1', (name) => {
  if (!name.endsWith('.corp.test')) return 'silent';
  return name === 'registry.corp.test' ? '127.0.0.1' : 'unknown';
});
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
