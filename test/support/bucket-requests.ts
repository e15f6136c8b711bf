import { createHash } from 'node:crypto';
import { expect } from 'vitest';
import { type Larder, startLarder } from './larder.ts';
import type { Registry } from './registry.ts';
import type { TestS3 } from './s3.ts';
import { init } from './terraform.ts';

/** What a replica reads on a timer, and the counts that it writes on one. */
const PERIODIC =
  /^(?:GET \w+\/(?:state\/[\w-]+|catalog\/changes)\.json|GET \w+\/state\/store-id|LIST \w+\/state\/(?:jobs\/.*)?|\w+ \w+\/state\/(?:counts-v1|locks)\/.*)$/;
const PATIENT = { timeout: 20_000, interval: 100 };

/** Returns the requests to the bucket for a warm `init` of 10 providers: on a new replica, and again. */
export async function traceInit(registry: Registry, s3: TestS3): Promise<Record<'first' | 'again', string[]>> {
  const providers = Array.from({ length: 10 }, (_, index) => registry.provider(`counted/p${index}`));
  const options = { registry, env: s3.env, config: { s3: { ...s3.settings, prefix: 'init' } } };
  const filling = await startLarder(options);
  await Promise.all(providers.map((provider) => filling.get(`/providers/${provider}/${provider.archive().name}`)));
  await filling.stop();
  const larder = await startLarder(options);
  await larder.admin('GET', '/status'); // waits for the scan at the start
  const run = async (): Promise<void> =>
    expect(await init({ door: 'mirror', larder, providers })).toMatchObject({ exitCode: 0 });
  const requests = { first: await trace(s3, run), again: await trace(s3, run) };
  await larder.stop();
  expect(registry.count(/counted.*\.zip/)).toBe(10);
  return requests;
}

/**
 * Returns the requests of a new replica to a bucket with 12 modules of 50 versions, which share their packages:
 * for 30 lists at once, for the status, and to store an archive for which another one has to go.
 */
export async function traceModules(
  registry: Registry,
  s3: TestS3,
): Promise<Record<'list' | 'status' | 'store', string[]>> {
  await writeModules(s3);
  const config = { s3: { ...s3.settings, prefix: 'full' }, limits: { disk: '1MB' } };
  const download = async (larder: Larder, name: string): Promise<void> => {
    const provider = registry.provider(name, { size: 600_000 });
    const path = `providers/${provider}/${provider.archive().name}`;
    await larder.get(`/${path}`);
    await expect
      .poll(() => s3.requests.join(), PATIENT)
      .toMatch(new RegExp(`PUT full/${path}.h1.*PUT full/catalog/changes`));
  };
  const earlier = await startLarder({ registry, env: s3.env, config });
  await earlier.admin('PUT', '/pins', { patterns: ['registry.terraform.io/shared'] });
  await earlier.admin('GET', '/status');
  await download(earlier, 'counted/old');
  await earlier.stop();

  const scans = s3.count('LIST full/repositories/');
  const larder = await startLarder({ registry, env: s3.env, config });
  await expect.poll(() => s3.count('LIST full/repositories/'), PATIENT).toBeGreaterThan(scans);
  const readList = async (): Promise<void> => {
    const answer = await larder.get('/registry/registry.terraform.io/v1/modules/shared/m7/aws/versions');
    expect(answer.json().modules[0].versions).toHaveLength(50);
  };
  const readStatus = async (): Promise<void> =>
    expect((await larder.admin('GET', '/status')).stored).toMatchObject({ providers: 1, modules: 12, files: 51 });
  const list = await trace(s3, () => Promise.all(Array.from({ length: 30 }, readList)));
  const status = await trace(s3, readStatus);
  const store = await trace(s3, () => download(larder, 'counted/new'));
  await readStatus();
  await larder.stop();
  return { list, status, store };
}

async function writeModules(s3: TestS3): Promise<void> {
  const files = s3.open({ prefix: 'full/modules/registry.terraform.io' });
  for (let minor = 0; minor < 50; minor += 1) {
    const digest = createHash('sha256').update(`${minor}`).digest();
    const name = `shared/m0/aws/${digest.toString('base64url')}`;
    await files.writeText(`${name}.tar.gz`, `${minor}`);
    const records = Array.from({ length: 12 }, (_, index) => {
      const record = JSON.stringify({ location: { subdir: `m${index}` }, package: name });
      return files.writeText(`shared/m${index}/aws/1.${minor}.0.json`, record);
    });
    await Promise.all([...records, files.writeText(`${name}.tar.gz.sha256`, digest.toString('hex'))]);
  }
}

async function trace(s3: TestS3, work: () => Promise<unknown>): Promise<string[]> {
  const before = s3.requests.length;
  await work();
  return s3.requests.slice(before).filter((line) => !PERIODIC.test(line));
}
