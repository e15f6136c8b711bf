import { Agent } from 'node:https';
import { expect, test } from 'vitest';
import { startLarder } from '../support/larder.ts';
import { cutAfter, type Handler, startRegistry, status } from '../support/registry.ts';
import { atEnd } from '../support/resources.ts';

const registry = await startRegistry();
const larder = await startLarder({ registry });

/** Publishes a provider with one archive. */
function publish(type: string, size = 1_000_000) {
  const provider = registry.provider(`acme/${type}`, { platforms: ['linux_amd64'], size });
  const { name, bytes } = provider.archive();
  const directory = `/providers/${provider}`;
  const fetches = () => registry.count(`GET files.example.test/${provider}/1.0.0/${name}`);
  return { name, bytes, directory, path: `${directory}/${name}`, fetches };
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

// Archives from 64 MiB on are fetched in parts. Making one takes long, so all tests share it.
const large = publish('large', 68_000_000);

/** Answers requests for a part with something else. */
const toRanges =
  (handler: Handler): Handler =>
  (req, res, next) =>
    req.headers.range ? handler(req, res, next) : next();

test.for<[string, number, Handler]>([
  ['sends', 4, (_req, _res, next) => next()],
  ['breaks off in the middle of', 7, toRanges(cutAfter(10_000_000))],
  ['refuses', 7, toRanges(status(403))], // each is asked for once more, because its URL may have expired
  ['has no more connections for', 4, toRanges(status(429, { 'retry-after': '60' }))],
  ['sends everything again instead of', 4, (req, _res, next) => next(void delete req.headers.range)],
])('a large archive arrives from a host that %s parts of it', async ([, requests, handler]) => {
  const larder = await startLarder({ registry }); // a pause that the host asks for outlasts the test
  const { name, bytes, path, fetches } = large;
  const before = fetches();
  registry.on(name, handler, requests);
  expect((await larder.get(path)).body.equals(bytes)).toBe(true);
  expect(fetches() - before).toBe(requests);
});
