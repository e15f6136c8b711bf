import { execFileSync } from 'node:child_process';
import { linkSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { traceInit, traceModules } from '../test/support/bucket-requests.ts';
import { BuiltLarder } from '../test/support/larder.ts';
import { startRegistry } from '../test/support/registry.ts';
import { freePort } from '../test/support/resources.ts';
import { startS3 } from '../test/support/s3.ts';
import { recordUnder, repeat, report } from './figures.ts';

recordUnder('The store');

const PLATFORMS = ['linux_amd64', 'linux_arm64', 'darwin_arm64', 'windows_amd64'];
const registry = await startRegistry();

test('requests to a bucket', async () => {
  const s3 = await startS3();
  const { first, again } = await traceInit(registry, s3);
  report('S3 requests, without periodic reads: warm `init` of 10 providers on a new replica', [first.length]);
  report('S3 requests: the same `init` again', [again.length]);
  const { list, status, store } = await traceModules(registry, s3);
  report('S3 requests: 30 clients list a module with 50 stored versions', [list.length]);
  report('S3 requests: `/admin/status` with 600 module records', [status.length]);
  report('S3 requests: store one archive and remove another under `limits.disk`', [store.length]);
});

test('50,000 archives', async () => {
  const larder = new BuiltLarder(await freePort(), { registry });
  writeArchives(larder.data);
  const status = async (): Promise<void> => expect((await larder.admin('GET', '/status')).stored.files).toBe(50_000);
  const list = async (): Promise<void> => expect(await larder.admin('GET', '/inventory')).toHaveLength(12_500);
  const results = await repeat(3, async () => {
    const round = {
      du: await seconds(async () => execFileSync('du', ['-s', larder.data])),
      start: await seconds(() => larder.start().then(status)),
      status: await seconds(status),
      first: await seconds(list),
      again: await seconds(list),
      command: await seconds(async () => expect((await larder.command(['ls'])).exitCode).toBe(0)),
      cpu: cpuSeconds(larder.pid),
      memory: larder.memory().peak / 1e6,
    };
    await larder.stop();
    return round;
  });
  report('50,000 archives: start, scan and first status, s; `du`', results.start, results.du);
  report('50,000 archives: `/admin/status`, s; `du`', results.status, results.du);
  report('50,000 archives: first `/admin/inventory`, s; `du`', results.first, results.du);
  report('50,000 archives: `/admin/inventory` again, s; `du`', results.again, results.du);
  report('50,000 archives: `larder ls --server`, s; `du`', results.command, results.du);
  report('50,000 archives: CPU time of the server for all of these, s', results.cpu);
  report('50,000 archives: peak memory of the server, MB', results.memory);
});

/** Writes 250 providers of 50 versions and 4 platforms. Those of a provider are hard links, which are quick to make. */
function writeArchives(data: string): void {
  for (let index = 0; index < 250; index += 1) {
    const directory = join(data, `providers/registry.terraform.io/acme/p${index}`);
    mkdirSync(directory, { recursive: true });
    const source = join(data, `../p${index}`);
    writeFileSync(source, 'listing reads no content');
    for (let minor = 0; minor < 50; minor += 1) {
      const archives = PLATFORMS.map((platform) => `terraform-provider-p${index}_1.${minor}.0_${platform}.zip`);
      const names = [`1.${minor}.0.release.json`, ...archives, ...archives.map((name) => `${name}.h1`)];
      for (const name of names) linkSync(source, join(directory, name));
    }
  }
}

async function seconds(work: () => Promise<unknown>): Promise<number> {
  const startedAt = performance.now();
  await work();
  return (performance.now() - startedAt) / 1000;
}

function cpuSeconds(pid: number): number {
  const [user, system] = readFileSync(`/proc/${pid}/stat`, 'utf8').split(' ').slice(13);
  return (Number(user) + Number(system)) / 100;
}
