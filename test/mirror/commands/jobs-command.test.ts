/** The progress of `warm`, `larder jobs`, and the notes that `warm` and `gaps` add. */

import { join } from 'node:path';
import { describe, expect, inject, test } from 'vitest';
import { describeProgress } from '../../../src/cli/output/job-progress.ts';
import { needsIn, writeFiles } from '../../support/freeze.ts';
import { runCommand, startInProcess } from '../../support/in-process.ts';
import { LARDER_ADMIN_TOKEN } from '../../support/larder.ts';
import { startRegistry } from '../../support/registry.ts';
import { atTerminal } from '../../support/terminal.ts';

const registry = await startRegistry();
const larder = await startInProcess({
  registry,
  config: { warm: { platforms: ['linux_amd64'] } },
});

/** Publishes a provider of 1 MB whose download stops halfway until `resume` is called. */
function publishHeld(name: string) {
  const provider = registry.provider(`acme/${name}`, { versions: ['1.0.0'], platforms: ['linux_amd64'], size: 1e6 });
  const { promise, resolve: resume } = withResolvers();
  registry.on(new RegExp(`${name}.*\\.zip`), (_req, _res, next) =>
    next(async function* (body) {
      yield body.subarray(0, 500_000);
      await promise;
      yield body.subarray(500_000);
    }),
  );
  return { provider: `${provider}`, item: `${provider} 1.0.0 linux_amd64`, resume };
}

function withResolvers() {
  let resolve = () => {};
  const promise = new Promise<void>((done) => {
    resolve = done;
  });
  return { promise, resolve };
}

const detach = async (provider: string) =>
  (await larder.command(['warm', '--provider', provider, '--detach'])).output.trim();
const readJob = (id: string) => larder.admin('GET', `/jobs/${id}`);

describe('the progress of warm', () => {
  test('on a terminal has each download, its bytes and the rate, and is removed at the end', async () => {
    const { provider, item, resume } = publishHeld('watched');
    const shown = atTerminal();
    const warming = larder.command(['warm', '--provider', provider]);
    await expect.poll(shown).toContain(`  0.5 MB of 1.0 MB  ${item}`);
    await expect.poll(shown).toMatch(/0 of 1 done; 0\.5 MB at [\d.]+ [kM]B\/s\n/);
    resume();
    expect((await warming).output).toMatch(/run larder jobs \S+ --cancel\n.*\n1 downloaded\n$/);
    expect(shown().endsWith('\r\x1b[J')).toBe(true);
  });

  test.for(['pipe', 'terminal'])('in a %s has a line for each item, except with --json', async (place) => {
    if (place === 'terminal') atTerminal();
    const provider = registry.provider(`acme/${place}`, { versions: ['1.0.0'], size: 100 });
    const warm = ['warm', '--provider', `${provider}`, '--provider', 'registry.terraform.io/acme/absent'];
    const env = {
      LARDER_SERVER: larder.url,
      LARDER_TOKEN: LARDER_ADMIN_TOKEN,
      LARDER_CA: join(inject('identity'), 'ca.pem'),
    };
    const { output } = await runCommand(warm, env);
    expect(output.match(/(?<=^\[[12]\/[2?]\] ).*/gm)?.sort()).toEqual([
      'registry.terraform.io/acme/absent: failed',
      `${provider} 1.0.0 linux_amd64: downloaded`,
    ]);
    expect(JSON.parse((await runCommand([...warm, '--json'], env)).output).items).toHaveLength(2);
  });

  test('counts small downloads in kB', () => {
    const downloads = [{ item: 'net', bytes: 2_000, size: 30_000 }];
    const job = { operation: 'warm', state: 'running', items: [], downloadedBytes: 2_000, downloads };
    expect(describeProgress(job, 0)).toEqual([expect.stringMatching(/; 2 kB at 0 kB\/s$/), '  2 kB of 30 kB  net']);
  });

  test('gives no total while more items may be found', () => {
    const job = { operation: 'warm', state: 'running', items: [{ state: 'stored' }, { state: 'waiting' }] };
    expect(describeProgress(job)).toEqual(['1 done, 1 waiting, still looking for more']);
    expect(describeProgress({ ...job, clients: ['terraform'] })).toEqual(['1 of 2 done']);
  });
});

describe('larder jobs', () => {
  test('shows a running job, waits for it, and lists it', async () => {
    const { provider, item, resume } = publishHeld('awaited');
    const id = await detach(provider);
    const running = { outcome: 'running', downloadedBytes: 500_000, downloads: [{ item, bytes: 500_000 }] };
    await expect.poll(() => readJob(id)).toMatchObject(running);
    expect(await larder.command(['jobs', id])).toEqual({
      exitCode: 1,
      output: `job ${id}: running\n0 of 1 done; 0.5 MB\n  0.5 MB of 1.0 MB  ${item}\n`,
    });
    const waiting = larder.command(['jobs', id, '--wait']);
    resume();
    expect(await waiting).toEqual({
      exitCode: 0,
      output: `job ${id}: succeeded\nfor linux_amd64 with Terraform\n1 downloaded\n`,
    });
    expect(await readJob(id)).toMatchObject({ state: 'done', outcome: 'succeeded' });
    expect((await larder.command(['jobs'])).output).toMatch(
      RegExp(`^${id} +succeeded .* UTC +warm acme/awaited 1.0.0\n`),
    );
    expect(await larder.command(['jobs', id, '--cancel'])).toEqual({
      exitCode: 1,
      output: expect.stringContaining('had already ended'),
    });
  });

  test.for([
    ['an item has failed', { providers: ['registry.terraform.io/acme/absent'] }],
    [
      'a file could not be read',
      { files: [{ path: 'main.tf', text: 'module {' }], providers: [`${registry.provider('acme/beside')}`] },
    ],
  ] as const)('tells by the outcome that %s, while the state is done as ever', async ([, needs]) => {
    const { job: id } = await larder.admin('POST', '/warm', needs);
    const { exitCode, output } = await larder.command(['jobs', id, '--wait', '--json']);
    const failed = { id, state: 'done', outcome: 'failed' };
    expect(exitCode).toBe(1);
    expect(JSON.parse(output)).toMatchObject(failed);
    expect(await readJob(id)).toMatchObject(failed);
    expect((await larder.admin('GET', '/jobs'))[0]).toMatchObject(failed);
  });

  test('cancels a job', async () => {
    const { provider, resume } = publishHeld('cancelled');
    const id = await detach(provider);
    // A cancelled job stays as it was last saved. Saving it gives it this name.
    await expect.poll(() => readJob(id)).toMatchObject({ name: 'acme/cancelled 1.0.0' });
    expect(await larder.command(['jobs', id, '--cancel'])).toEqual({ exitCode: 0, output: `job ${id}: cancelled\n` });
    expect(await larder.command(['jobs', id, '--wait'])).toEqual({
      exitCode: 1,
      output: `job ${id}: cancelled\n1 not finished\n`,
    });
    expect(await readJob(id)).toMatchObject({ outcome: 'cancelled' });
    resume();
  });

  test.for([['none'], ['../seal'], ['--wait'], ['--cancel']])('%s says where to find an ID', async (args) => {
    const output = expect.stringContaining('larder jobs lists');
    expect(await larder.command(['jobs', ...args])).toEqual({ exitCode: 2, output });
  });
});

describe('a note appears only where it applies', () => {
  const own = 'terraform {\n required_providers {\n a = { source = "registry.example.test/acme/a" }\n }\n}\n';
  const backend = (body: string) => `${own}terraform {\n backend ${body}\n}\n`;
  const variable = 'variable "v" { default = "1.0.0" }\nmodule "m" {\n source = "a.test/b/c/d"\n version = var.v\n}\n';

  test.for([
    ['no backend, and a provider with a hostname', { 'main.tf': own }, []],
    ['a backend', { 'main.tf': backend('"s3" {}') }, ['remote state']],
    ['a backend and a lock file', { 'main.tf': backend('"s3" {}'), '.terraform.lock.hcl': '' }, []],
    ['a variable in a version', { 'main.tf': variable }, ['TF_VAR_']],
    ['a provider that depends on the client', { 'main.tf': 'provider "null" {}' }, ['both registries']],
  ] as const)('%s', async ([, files, expected]) => {
    const { notes } = await larder.admin('POST', '/gaps', await needsIn(writeFiles(files)));
    expect(notes).toEqual(expected.map((text) => expect.stringContaining(text)));
  });
});
