import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, inject, test } from 'vitest';
import { startLarder } from '../test/support/larder.ts';
import { serveCopyOf, serveDirectory } from '../test/support/nginx.ts';
import { type Handler, type Registry, startRegistry } from '../test/support/registry.ts';
import { temporaryDirectory } from '../test/support/resources.ts';
import { init } from '../test/support/terraform.ts';
import { cpuSecondsOf, IS_SMALL, recordUnder, repeat, report, seconds } from './figures.ts';
import { publishModule } from './publish.ts';
import { shell } from './shell.ts';

const ARCHIVE_BYTES = IS_SMALL ? 5_000_000 : 200_000_000;
const CLIENTS = 20;
const ca = join(inject('identity'), 'ca.pem');

recordUnder('Downloads');

/** 40 ms away, and 25 MiB/s for each connection. */
async function startDistantRegistry(): Promise<Registry> {
  const registry = await startRegistry();
  registry.latencyMs = 40;
  registry.on('GET files.example.test', throttle);
  return registry;
}

const throttle: Handler = (_req, _res, next) => {
  next(async function* (body) {
    const startedAt = performance.now();
    const chunk = 256 * 1024;
    for (let position = 0; position < body.length; position += chunk) {
      const due = startedAt + (position / (25 * 1024 * 1024)) * 1_000;
      if (due > performance.now()) await delay(due - performance.now());
      yield body.subarray(position, position + chunk);
    }
  });
};

/** Downloads a file. Returns when its first and its last byte arrived, in milliseconds. */
async function download(url: string, proxy = ''): Promise<{ first: number; last: number }> {
  const times = '%{time_starttransfer} %{time_total}';
  const args = ['-sSf', '--cacert', ca, '--proxy', proxy, '-o', '/dev/null', '-w', times, url];
  const output = await shell('exec curl "$@"', args);
  const [first = 0, last = 0] = output.split(' ').map((text) => Number(text) * 1_000);
  return { first, last };
}

test('CPU time for many clients', async () => {
  const registry = await startRegistry();
  const other = registry.provider('acme/other');
  const provider = registry.provider('acme/large', { platforms: ['linux_amd64'], size: ARCHIVE_BYTES });
  const path = `/providers/${provider}/${provider.archive().name}`;
  const figures = await repeat(2, async () => {
    const larder = await startLarder({ registry });
    await larder.get(`/providers/${other}/${other.archive().name}`); // start.bench.ts measures the first download
    await larder.stored(1);
    const cpuPerGiB = async ({ url, pid }: { url: string; pid: number | undefined }): Promise<number> => {
      const before = cpuSecondsOf(pid);
      await Promise.all(Array.from({ length: CLIENTS }, () => download(url + path)));
      await larder.stored(2);
      return (cpuSecondsOf(pid) - before) / ((CLIENTS * ARCHIVE_BYTES) / 2 ** 30);
    };
    const cold = await cpuPerGiB(larder);
    const memory = larder.memory().peak / 1e6;
    const [firstWarm, warm] = [await cpuPerGiB(larder), await cpuPerGiB(larder)];
    const nginx = await cpuPerGiB(await serveDirectory(larder.data));
    await larder.stop();
    return { cold, memory, firstWarm, warm, nginx };
  });
  report(`${CLIENTS} clients at once, not cached, against nginx, CPU s per GiB`, figures.cold, figures.nginx);
  report("The server's peak memory meanwhile, MB", figures.memory);
  report('The same clients again, which checks the cached file, CPU s per GiB', figures.firstWarm, figures.nginx);
  report('The same clients from then on, CPU s per GiB', figures.warm, figures.nginx);
});

test('an archive that is not cached', async () => {
  const registry = await startDistantRegistry();
  const larder = await startLarder({ registry });
  const provider = registry.provider('acme/large', { platforms: ['linux_amd64'], size: ARCHIVE_BYTES });
  const { name } = provider.archive();
  const ms = await repeat(3, async () => {
    await larder.get(`/providers/${provider}/1.0.0.json`); // as every client does
    const cold = await download(`${larder.url}/providers/${provider}/${name}`);
    await larder.stored(1);
    await larder.admin('POST', '/purge', { patterns: [`${provider}`] });
    const direct = await download(`https://files.example.test/${provider}/1.0.0/${name}`, registry.proxy);
    return { ...cold, directFirst: direct.first, directLast: direct.last };
  });
  report('One client, not cached, against the distant host: first byte, ms', ms.first, ms.directFirst);
  report('The same, last byte, ms', ms.last, ms.directLast);
});

test('init from the cache', async () => {
  const registry = await startRegistry();
  const larder = await startLarder({ registry });
  const nginx = await serveCopyOf(larder.url);
  const names = Array.from({ length: 10 }, (_, index) => `acme/n${index}`);
  const size = IS_SMALL ? 100_000 : 10_000_000;
  const providers = names.map((name) => registry.provider(name, { platforms: ['linux_amd64'], size }));
  const modules = await Promise.all(
    names.slice(5).map((name) => publishModule(registry, `${name}/aws`, { 'main.tf': Buffer.of() })),
  );
  const run = async (from: { host: string; url: string }): Promise<number> => {
    const directory = temporaryDirectory();
    const elapsed = await seconds(async () => {
      const { exitCode, output } = await init({ door: 'host', larder: from, providers, modules, directory });
      expect(exitCode, output).toBe(0);
    });
    rmSync(directory, { recursive: true }); // or the system writes it to the disk during the next init
    return elapsed;
  };
  for (const server of [larder, nginx]) await run(server); // fills their caches
  const times = await repeat(5, async () => ({ larder: await run(larder), nginx: await run(nginx) }));
  report('`init` of 10 cached providers of 10 MB and 5 modules, against nginx, s', times.larder, times.nginx);
});
