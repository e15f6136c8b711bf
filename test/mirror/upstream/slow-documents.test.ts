/** Documents that take longer than a client waits. */
import { readdirSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { lostMs } from '../../../src/common/responsive-time.ts';
import { GitHub, toolSettings } from '../../support/github.ts';
import { startInProcess } from '../../support/in-process.ts';
import type { Larder } from '../../support/larder.ts';
import { type Match, type Registry, startRegistry } from '../../support/registry.ts';

/** With this deadline, one request to an upstream is overdue after 350 ms. */
const config = { limits: { metadataDeadline: '400ms', refreshesPerSecond: 0 }, tools: toolSettings(['acme/*']) };
const SLOW_MS = 900;

/** Each test has hosts of its own, because Larder remembers how a host has responded. */
async function start(warmPausesMs: number[] = []): Promise<{ registry: Registry; larder: Larder }> {
  const registry = await startRegistry();
  // Without further attempts, a warm job shows whether it has waited.
  const larder = await startInProcess({ registry, config, timing: { warmPausesMs } });
  return { registry, larder };
}

/** Holds all matching requests until the returned function is called. */
function hold(registry: Registry, match: Match): () => void {
  let release = (): void => {};
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  registry.on(match, (_req, _res, next) => released.then(() => next()));
  return release;
}

async function warm(larder: Larder, request: object): Promise<string[]> {
  const { job } = await larder.admin('POST', '/warm', request);
  const readState = async () => (await larder.admin('GET', `/jobs/${job}`)).state;
  await expect.poll(readState, { timeout: 90_000 }).toMatch(/^(?!running|waiting)/);
  return (await larder.admin('GET', `/jobs/${job}`)).items.map(({ state, reason }) => reason ?? state);
}

test.for(['terraform.json', '/versions', '/download/linux/amd64', 'SHA256SUMS'])(
  'while %s is slow the client gets an error, but the fetch goes on to its end',
  async (document) => {
    const { registry, larder } = await start();
    const provider = registry.provider('acme/slow', { platforms: ['linux_amd64'] });
    const release = hold(registry, document);
    const lostBefore = lostMs();
    const first = await larder.get(`/providers/${provider}/1.0.0.json`);
    // If the machine has really held this process up, Larder rightly says so.
    const reason = lostMs() > lostBefore ? /takes too long|is overloaded/ : /takes too long/;
    expect([first.status, `${first.body}`]).toEqual([502, expect.stringMatching(reason)]);
    await expect.poll(() => registry.count(document)).toBeGreaterThan(1); // the first request is overdue
    release();
    // No client asks meanwhile.
    await expect.poll(() => listRecords(larder)).toHaveLength(1);
    await registry.stop();
    // A busy machine cannot even read the store within the short deadline.
    await larder.stop();
    const patient = await startInProcess({ registry, config: { data: larder.data } });
    expect(`${(await patient.get(`/providers/${provider}/1.0.0.json`)).body}`).toContain(provider.archive().sha256);
  },
);

function listRecords({ data }: Larder): string[] {
  return readdirSync(data, { recursive: true, encoding: 'utf8' }).filter((path) => path.endsWith('.release.json'));
}

test('a warm job waits for hosts that are slow for every document', async () => {
  // A host counts as down until its first late response, so an item that starts meanwhile needs a second attempt.
  const { registry, larder } = await start([2 * SLOW_MS]);
  const providers = ['a', 'b', 'c', 'd'].map((name) => `${registry.provider(`acme/${name}`)}`);
  await new GitHub(registry).release('acme/tool', 'v1.0.0', { tool_linux_amd64: 'x' }, { checksums: 'SHA256SUMS' });
  registry.on(/terraform\.json|versions|download\/linux|SHA256SUMS|\/releases\?/, (_req, _res, next) =>
    delay(SLOW_MS).then(() => next()),
  );
  const states = await warm(larder, { providers, tools: ['acme/tool'], platforms: ['linux_amd64'] });
  expect(new Set(states)).toEqual(new Set(['stored']));
});

test('a request that is lost is sent again', async () => {
  const { registry, larder } = await start();
  const provider = registry.provider('acme/lost');
  registry.on('acme/lost/versions', () => {}, 1);
  expect(await warm(larder, { providers: [`${provider}`], platforms: ['linux_amd64'] })).toEqual(['stored']);
});

test('a document that never arrives has a deadline too', async () => {
  const registry = await startRegistry();
  const larder = await startInProcess({ registry, config, timing: { warmPausesMs: [], documentMs: SLOW_MS } });
  const provider = registry.provider('acme/never');
  registry.on('acme/never/versions', () => {});
  expect(await warm(larder, { providers: [`${provider}`] })).toEqual([expect.stringContaining('timeout')]);
});
