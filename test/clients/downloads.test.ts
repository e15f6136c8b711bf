import { Agent } from 'node:https';
import { expect, test } from 'vitest';
import { startLarder } from '../support/larder.ts';
import { startRegistry } from '../support/registry.ts';
import { atEnd } from '../support/resources.ts';

const registry = await startRegistry();
const larder = await startLarder({ registry });

/** Publishes a provider with one archive. */
function publish(type: string, size = 1_000_000) {
  const provider = registry.provider(`acme/${type}`, { platforms: ['linux_amd64'], size });
  const { name, bytes } = provider.archive();
  const directory = `/providers/${provider}`;
  return { name, bytes, directory, path: `${directory}/${name}` };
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

test('50 clients share one download and read it while it arrives', async () => {
  await larder.get(publish('first').path); // a mirror that has been running for a while
  const memory = larder.memory().now;
  const { name, bytes, path, directory } = publish('shared', 15_000_000);
  registry.on(name, (_req, _res, next) =>
    next(async function* (body) {
      yield body.subarray(0, 1_000_000);
      await opened; // the rest leaves the registry when all clients have the beginning
      yield body.subarray(1_000_000);
    }),
  );
  const agents = await connect(50);
  const opened = Promise.all(agents.map((agent) => larder.open(path, { agent })));
  const lengths = (await opened).map(async (answer) => {
    let position = 0;
    for await (const chunk of answer) {
      if (!bytes.subarray(position, position + chunk.length).equals(chunk)) throw new Error(`wrong after ${position}`);
      position += chunk.length;
    }
    return position;
  });
  expect((await larder.get(`${directory}/1.0.0.json`)).status).toBe(200);
  expect(new Set(await Promise.all(lengths))).toEqual(new Set([bytes.length]));
  // On a busy machine the registry closes a connection that Larder has not read for 5 s. The rest then comes with 206.
  expect(registry.requests.filter((each) => each.path.endsWith(name) && each.status === 200)).toHaveLength(1);
  expect(larder.memory().peak - memory).toBeLessThan(150_000_000);
});
