import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, inject, test } from 'vitest';
import { hashZip } from '../src/kinds/providers/hash-zip.ts';
import { startLarder } from '../test/support/larder.ts';
import { serveCopyOf } from '../test/support/nginx.ts';
import { type Handler, type Registry, startRegistry } from '../test/support/registry.ts';
import { start, temporaryDirectory } from '../test/support/resources.ts';
import { init } from '../test/support/terraform.ts';
import { recordUnder, repeat, report, time } from './figures.ts';
import { publishModule } from './publish.ts';

const ca = join(inject('identity'), 'ca.pem');

recordUnder('Downloads, init and start');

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
  const { exited, output } = start('curl', args);
  expect(await exited, output()).toBe(0);
  const [first = 0, last = 0] = output()
    .split(' ')
    .map((seconds) => Number(seconds) * 1_000);
  return { first, last };
}

test('cold archives', async () => {
  const registry = await startDistantRegistry();
  const larder = await startLarder({ registry });
  await larder.get(`/providers/${registry.provider('acme/first')}/1.0.0.json`);
  for (const [megabytes, handshakeMs] of [
    [5, 0],
    [150, 0],
    [150, 80], // TCP and TLS take a round trip each
  ] as const) {
    registry.handshakeMs = handshakeMs;
    const provider = registry.provider(`acme/p${megabytes}`, { platforms: ['linux_amd64'], size: megabytes * 1e6 });
    const { name } = provider.archive();
    const ms = await repeat(5, async () => {
      await larder.get(`/providers/${provider}/1.0.0.json`); // as every client does
      const cold = await download(`${larder.url}/providers/${provider}/${name}`);
      await larder.stored(1);
      await larder.admin('POST', '/purge', { patterns: [`${provider}`] });
      const direct = await download(`https://files.example.test/${provider}/1.0.0/${name}`, registry.proxy);
      return { ...cold, directFirst: direct.first, directLast: direct.last };
    });
    const work = `cold archive of ${megabytes} MB${handshakeMs ? ` with handshakes of ${handshakeMs} ms` : ''}`;
    report(`${work}, first byte, against its host, ms`, ms.first, ms.directFirst);
    report('the same, last byte', ms.last, ms.directLast);
  }
});

test('warm init', async () => {
  const registry = await startDistantRegistry();
  const larder = await startLarder({ registry });
  const nginx = await serveCopyOf(larder.url);
  let round = 0;
  const ms = await repeat(5, async () => {
    round += 1;
    const names = Array.from({ length: 10 }, (_, index) => `round${round}/n${index}`);
    const providers = names.map((name) => registry.provider(name, { platforms: ['linux_amd64'], size: 10_000_000 }));
    const modules = await Promise.all(
      names.slice(5).map((name) => publishModule(registry, `${name}/aws`, { 'main.tf': Buffer.of() })),
    );
    const run = async (from: Parameters<typeof init>[0]) => {
      const directory = temporaryDirectory();
      const ms = await time(async () => {
        const { exitCode, output } = await init({ providers, modules, directory, ...from });
        expect(exitCode, output).toBe(0);
      });
      rmSync(directory, { recursive: true }); // or the system writes it to the disk during the next one
      return ms;
    };
    await run({ door: 'host', larder });
    await run({ door: 'host', larder: nginx }); // fills its cache
    return {
      warm: await run({ door: 'host', larder }),
      nginx: await run({ door: 'host', larder: nginx }),
    };
  });
  report('warm init, 10 providers of 10 MB and 5 modules, against nginx with the same answers, ms', ms.warm, ms.nginx);
});

test('80 providers at once', async () => {
  const registry = await startRegistry();
  const providers = Array.from({ length: 80 }, (_, index) => registry.provider(`acme/p${index}`));
  registry.latencyMs = 800;
  const { slowest } = await repeat(5, async () => {
    const larder = await startLarder({ registry });
    const ask = (path: string) => time(async () => expect((await larder.get(`/providers/${path}`)).status).toBe(200));
    const times = providers.map(async (one) => [await ask(`${one}/index.json`), await ask(`${one}/1.0.0.json`)]);
    return { slowest: Math.max(...(await Promise.all(times)).flat()) };
  });
  report('80 providers at once, 800 ms for each upstream answer: the slowest answer, ms', slowest);
});

test('50 cold clients', async () => {
  const registry = await startRegistry();
  const provider = registry.provider('acme/wanted', { platforms: ['linux_amd64'], size: 50_000_000 });
  const { name } = provider.archive();
  const { requests, growth } = await repeat(5, async () => {
    const larder = await startLarder({ registry });
    await larder.get(`/providers/${provider}/1.0.0.json`);
    await delay(1_000); // until Node.js has released the memory in which it compiled its HTTP client
    const [asked, memory] = [registry.count(name), larder.memory().now];
    await Promise.all(Array.from({ length: 50 }, () => download(`${larder.url}/providers/${provider}/${name}`)));
    await larder.stored(1);
    return { requests: registry.count(name) - asked, growth: (larder.memory().peak - memory) / 1e6 };
  });
  report('50 cold clients of one archive of 50 MB: requests to its host', requests);
  report('the same: growth of memory, MB', growth);
});

test('start with 50,000 archives', async () => {
  const registry = await startRegistry();
  const larder = await startLarder({ registry });
  const provider = registry.provider('acme/first', { platforms: ['linux_amd64'] });
  const directory = join(larder.data, 'providers/registry.terraform.io/acme');
  await larder.get(`/providers/${provider}/${provider.archive().name}`);
  await larder.stored(1);
  for (let copy = 0; copy < 500; copy += 1) fill(join(directory, `copy${copy}`), `copy${copy}`);
  const { ms, memory } = await repeat(5, async () => {
    await larder.stop();
    const ms = await time(async () => {
      await larder.start();
      expect((await larder.get(`/providers/${provider}/index.json`)).status).toBe(200);
    });
    while ((await larder.get('/metrics')).body.includes('larder_stored_bytes 0')) await delay(500);
    return { ms, memory: larder.memory().peak / 1e6 };
  });
  report('start to the first list with 50,000 archives, ms', ms);
  report('the most memory until it has counted them, MB', memory);
});

/** Writes a hundred stored archives of a provider. */
function fill(directory: string, type: string): void {
  mkdirSync(directory);
  for (let version = 0; version < 100; version += 1) {
    const archive = join(directory, `terraform-provider-${type}_1.${version}.0_linux_amd64.zip`);
    writeFileSync(archive, '');
    writeFileSync(`${archive}.h1`, 'h1:');
  }
}

test('hashing', async () => {
  const file = join(temporaryDirectory(), 'archive.zip');
  const program = readFileSync(process.execPath);
  writeFileSync(join(file, '../program'), Buffer.concat([program, program]));
  execFileSync('zip', ['-q', '-1', file, 'program'], { cwd: join(file, '..') });
  const ms = await repeat(5, async () => ({
    larder: await time(() => hashZip(file)),
    unzip: await time(() => execFileSync('sh', ['-c', `unzip -p ${file} | sha256sum`])),
  }));
  report('h1 hash of a large archive, against unzip and sha256sum, ms', ms.larder, ms.unzip);
});
