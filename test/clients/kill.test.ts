import { createHash } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { expect } from 'vitest';
import { startLarder } from '../support/larder.ts';
import { over, type PublishedProvider, startRegistry } from '../support/registry.ts';
import { testWith } from '../support/resources.ts';
import { init } from '../support/terraform.ts';

const ROUNDS = 10;
const LONGEST_MS = 300;

testWith('terraform')('a killed mirror starts again and serves nothing partial', { timeout: 180_000 }, async () => {
  const seed = process.env['SEED'] ?? `${Date.now()}`;
  const registry = await startRegistry();
  const larder = await startLarder({ registry });
  registry.on(/GET files.*\.zip/, over(100));

  /** Asks for what `init` asks for. */
  const install = async (provider: PublishedProvider) => {
    const directory = `/providers/${provider}`;
    await larder.get(`${directory}/index.json`);
    const { archives } = (await larder.get(`${directory}/1.0.0.json`)).json();
    return (await larder.get(`${directory}/${archives.linux_amd64.url}`)).body;
  };

  const providers: PublishedProvider[] = [];
  for (let round = 0; round < ROUNDS; round += 1) {
    const moment = createHash('sha256').update(`${seed} ${round}`).digest().readUInt16LE() % LONGEST_MS;
    const provider = registry.provider(`acme/killed${round}`, { size: 500_000 });
    const { bytes } = provider.archive();
    const interrupted = install(provider).catch(() => bytes);
    await delay(moment);
    await larder.kill();
    await larder.start();
    for (const body of [await interrupted, await install(provider)]) {
      expect(body.equals(bytes), `SEED=${seed}, killed after ${moment} ms`).toBe(true);
    }
    providers.push(provider);
  }
  for (const door of ['host', 'mirror'] as const) {
    const { exitCode, output } = await init({ door, larder, providers });
    expect(exitCode, `SEED=${seed}\n${output}`).toBe(0);
  }
});
