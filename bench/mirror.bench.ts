import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { create } from 'tar';
import { afterAll, afterEach, expect, inject, test } from 'vitest';
import { hashZip } from '../src/mirror/hash-zip.ts';
import { startLarder } from '../test/support/larder.ts';
import { serveCopyOf, serveDirectory } from '../test/support/nginx.ts';
import { type Handler, type Registry, startRegistry } from '../test/support/registry.ts';
import { start, temporaryDirectory } from '../test/support/resources.ts';
import { init } from '../test/support/terraform.ts';
import { repeat, report, writeReadme } from './figures.ts';

const SECONDS = 2;
const ca = join(inject('identity'), 'ca.pem');

let isComplete = false;
afterEach(({ task }) => {
  isComplete = task.file.tasks.every(({ result }) => result?.state === 'pass');
});
afterAll(() => isComplete && writeReadme());

/** Returns how long a function takes, in milliseconds. */
async function time(work: () => unknown): Promise<number> {
  const startedAt = performance.now();
  await work();
  return performance.now() - startedAt;
}

/** Each server has the first core, and the client the second. */
function pin(pid: number | undefined): void {
  execFileSync('taskset', ['--all-tasks', '--cpu-list', '--pid', '0', `${pid}`], { stdio: 'ignore' });
}

/** Requests a URL again and again. Returns the answers per second, or for archives the megabytes. */
async function load(url: string, connections: number): Promise<number> {
  const args = ['-c', '1', 'wrk', '-t', '1', '-c', `${connections}`, '-d', `${SECONDS}`, '--timeout', '60', url];
  const { exited, output } = start('taskset', args);
  expect(await exited, output()).toBe(0);
  expect(output()).not.toMatch(/Non-2xx|Socket errors/);
  const [, rate = '', unit = ''] = /Transfer\/sec: +([\d.]+)([MG])B/.exec(output()) ?? [];
  if (url.endsWith('.zip')) return Number(rate) * (unit === 'G' ? 1024 : 1);
  return Number(/Requests\/sec: +([\d.]+)/.exec(output())?.[1]);
}

test('warm', async () => {
  const registry = await startRegistry();
  const larder = await startLarder({ registry });
  const versions = Array.from({ length: 470 }, (_, index) => `1.${index}.0`);
  const many = registry.provider('acme/many', { versions, platforms: ['linux_amd64', 'darwin_arm64'] });
  const large = registry.provider('acme/large', { platforms: ['linux_amd64'], size: 150_000_000 });
  const files = { 'module.bin': randomBytes(58_000) };
  const module = await publishModule(registry, 'acme/small/aws', files);
  const located = await larder.get(`/registry/${module.replace('/', '/v1/modules/')}/1.0.0/download`);
  const modulePath = new URL(`${located.headers['x-terraform-get']}`.replace(/\?.*/, ''), larder.url).pathname;

  const root = temporaryDirectory();
  const paths = {
    'VERSION.json': `/providers/${many}/1.0.0.json`,
    'index.json of 470 versions': `/providers/${many}/index.json`,
    'module package of 58 kB': modulePath,
    'archive of 150 MB': `/providers/${large}/${large.archive().name}`,
  };
  for (const path of Object.values(paths)) {
    mkdirSync(join(root, path, '..'), { recursive: true });
    writeFileSync(join(root, path), (await larder.get(path)).body);
  }
  await larder.stored(2);
  const nginx = await serveDirectory(root);
  pin(larder.pid);
  pin(nginx.pid);
  for (const [name, connections, goal] of [
    ['VERSION.json', 32, '≥ 0.55'],
    ['index.json of 470 versions', 32, '≥ 0.55'],
    ['module package of 58 kB', 32, '≥ 0.5'],
    ['archive of 150 MB', 1, '≥ 0.95'],
    ['archive of 150 MB', 50, '≥ 0.85'],
  ] as const) {
    const rates = await repeat(11, async () => ({
      larder: await load(larder.url + paths[name], connections),
      nginx: await load(nginx.url + paths[name], connections),
    }));
    const unit = name.startsWith('archive') ? 'MiB/s' : 'answers/s';
    report(`warm ${name}, ${connections} at once, against nginx, ${unit}`, goal, rates.larder, rates.nginx);
  }
});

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
  for (const [megabytes, handshakeMs, firstGoal, lastGoal] of [
    [5, 0, '', '≤ 1.05'],
    [150, 0, '≤ 1', '≤ 0.5'],
    [150, 80, '', ''], // TCP and TLS take a round trip each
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
    report(`${work}, first byte, against its host, ms`, firstGoal, ms.first, ms.directFirst);
    report('the same, last byte', lastGoal, ms.last, ms.directLast);
  }
});

/** Publishes version 1.0.0 of a module as an archive of these files. */
async function publishModule(registry: Registry, address: string, files: Record<string, Buffer>): Promise<string> {
  const directory = temporaryDirectory();
  for (const [name, content] of Object.entries(files)) writeFileSync(join(directory, name), content);
  const packed = await create({ gzip: true, cwd: directory }, Object.keys(files)).concat();
  return registry.module(address, { '1.0.0': registry.serve(`https://files.example.test/${address}.tar.gz`, packed) });
}

test('init', async () => {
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
    for (const [index, provider] of providers.entries()) {
      const signature = `${provider}/1.0.0/terraform-provider-n${index}_1.0.0_SHA256SUMS.sig`;
      await download(`https://files.example.test/${signature}`, registry.proxy); // the registry signs on first use
    }
    const started = await startLarder({ registry });
    const first = await run({ door: 'host', larder: started });
    await started.stop();
    const cold = await run({ door: 'host', larder });
    await run({ door: 'host', larder: nginx }); // fills its cache
    return {
      first,
      cold,
      direct: await run({ door: 'direct', registry }),
      warm: await run({ door: 'host', larder }),
      nginx: await run({ door: 'host', larder: nginx }),
    };
  });
  report('cold init, 10 providers of 10 MB and 5 modules, against the registry, ms', '≤ 0.9', ms.cold, ms.direct);
  report('the same as the first work of a new process', '', ms.first, ms.direct);
  report('warm init, against the registry, ms', '≤ 0.09', ms.warm, ms.direct);
  report('warm init, against nginx with the same answers, ms', '', ms.warm, ms.nginx);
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
  report('80 providers at once, 800 ms for each upstream answer: the slowest answer, ms', '≤ 8000', slowest);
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
  report('50 cold clients of one archive of 50 MB: requests to its host', '≤ 1', requests);
  report('the same: growth of memory, MB', '≤ 60', growth);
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
  report('start to the first list with 50,000 archives, ms', '≤ 700', ms);
  report('the most memory until it has counted them, MB', '≤ 110', memory);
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
  report('h1 hash of a large archive, against unzip and sha256sum, ms', '', ms.larder, ms.unzip);
});
