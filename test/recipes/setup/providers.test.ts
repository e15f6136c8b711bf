import { chmodSync, existsSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect } from 'vitest';
import { testWith } from '../../support/resources.ts';
import {
  CLIS,
  createRunner,
  OTHER_PLATFORM,
  PLATFORM,
  publish,
  REGISTRY_OF,
  REUSED,
  rootOf,
  succeeds,
} from './providers-world.ts';
import { ca, startMirror, TOKEN, takeLeaks, upstream, WITH_TOKENS, writeFiles } from './world.ts';

const test = testWith('terraform', 'tofu', 'curl');
const larder = await startMirror({ access: WITH_TOKENS }, { [upstream.host]: { ca, privateNetwork: true } });
const createJobs = (files: Record<string, string>) => createRunner(larder, files, { LARDER_TOKEN: TOKEN });

describe.for(CLIS)('%s', (cli) => {
  const publishFor = (name: string, options = {}) => publish(`${REGISTRY_OF[cli]}/acme/${name}`, options);

  test('two roots and a later job share one download, and each job counts as usage', async () => {
    const provider = publishFor('shared');
    const files = { ...(await rootOf(provider, { at: 'a' })), ...(await rootOf(provider, { at: "b/it's $x *" })) };
    const runner = await createJobs(files);
    const first = await runner.job('--providers .', `cd b/it*; ${cli} init; ${cli} plan`);
    expect(first).toEqual(succeeds(/unpacked terraform-provider-shared.*: 1\n.*previously-installed.*No changes/s));
    expect(readFileSync(join(runner.project, "b/it's $x */.terraform.lock.hcl"), 'utf8')).toBe(
      files['a/.terraform.lock.hcl'],
    );
    expect(statSync(runner.store).mode & 0o777).toBe(0o700);

    const later = await runner.job('--providers a', `${cli} -chdir=a init`);
    expect(later).toEqual(succeeds(/providers linked from .*: 1\n/));
    expect(later.output).not.toContain('unpacked');
    expect(runner.links()).toHaveLength(2);
    const usage = await larder.admin('GET', `/usage?pattern=${provider}`);
    expect(usage.items).toMatchObject([{ address: `${provider}`, client: 'dev', count: 2 }]);
    expect(takeLeaks()).toEqual([]);
  });

  test('the CLI refuses a changed file, and the next run heals it', async () => {
    const provider = publishFor('changed', { size: 10 });
    const runner = await createJobs({ ...(await rootOf(provider)), ...(await rootOf(provider, { at: 'next' })) });
    await runner.jobWithoutWrappers('--providers .');
    const file = join(runner.store, runner.cached()[0], 'files/padding');
    const [original, { atime, mtime }] = [readFileSync(file), statSync(file)];
    const change = () => {
      chmodSync(file, 0o700);
      writeFileSync(file, Buffer.alloc(original.length));
      utimesSync(file, atime, mtime);
    };
    change();
    const refused = await runner.job('', `${cli} init`);
    expect(refused.output).toMatch(/Installing acme\/changed/);
    expect(readFileSync(join(runner.project, '.terraform.lock.hcl'), 'utf8').match(/h1:/g)).toHaveLength(1);
    change(); // OpenTofu repairs the file itself when it runs as root
    expect(await runner.job('--providers .', `cd next; ${cli} init`)).toEqual(
      succeeds(/its files had changed.*unpacked.*previously-installed/s),
    );
    expect(readFileSync(file)).toEqual(original);
  });

  test('with a read-only lock file, a file that was added to the cache never runs, and is removed', async () => {
    const runner = await createJobs(await rootOf(publishFor('added')));
    await runner.jobWithoutWrappers('--providers .');
    const added = join(runner.store, runner.cached()[0], 'files/terraform-provider-added');
    writeFileSync(added, '#!/bin/sh\n: >"$HOME/ran"\n', { mode: 0o700 });
    const { output } = await runner.job('', `${cli} init -lockfile=readonly; ${cli} plan`);
    expect(output).toMatch(cli === 'tofu' ? /Installing.*Error/s : /Installing.*No changes/s);
    expect(existsSync(join(runner.home, 'ran'))).toBe(false);
    expect(await runner.job('--providers .', `${cli} init; ${cli} plan`)).toEqual(
      succeeds(/its files had changed.*No changes/s),
    );
    expect(existsSync(added)).toBe(false);
  });

  test('a block removes the link of an earlier run, and init fails', async () => {
    const provider = publishFor('blocked');
    const runner = await createJobs(await rootOf(provider));
    await runner.jobWithoutWrappers('--providers .');
    expect(runner.links()).toHaveLength(1);
    await larder.admin('PUT', '/blocks', { patterns: [`${provider} 1.0.0`], reason: 'it leaks' });
    expect(await runner.job('--providers .', `${cli} init`)).toEqual({
      exitCode: 1,
      output: expect.stringMatching(/is left to init: .*it leaks.*Error/s),
    });
    expect(runner.links()).toEqual([]);
  });

  test('a lock file from another platform works as usual, and larder lock makes it fast', async () => {
    const provider = publishFor('mac');
    const fromMac = await rootOf(provider, { platform: OTHER_PLATFORM });
    const runner = await createJobs(await rootOf(provider));
    await runner.jobWithoutWrappers('--providers .'); // leaves a link that the next lock file does not allow
    writeFiles(runner.project, fromMac);
    const slow = await runner.job('--providers .', `${cli} init`);
    expect(slow).toEqual(succeeds(/Installing acme\/mac/));
    expect(slow.output).toContain(
      `larder lock --server '${larder.url}' --fetch --platform ${PLATFORM} '.terraform.lock.hcl'`,
    );
    expect(await runner.jobWithoutWrappers('--providers .')).toEqual(succeeds(/installed already: 1/));
    expect(runner.links()).toEqual([]);

    rmSync(join(runner.project, '.terraform'), { recursive: true });
    writeFiles(runner.project, fromMac);
    const lock = ['lock', '--fetch', '--platform', PLATFORM, join(runner.project, '.terraform.lock.hcl')];
    expect(await larder.command([...lock, '--ca', join(larder.data, 'tls/ca.pem')])).toMatchObject({ exitCode: 0 });
    expect(await runner.job('--providers .', `${cli} init`)).toEqual(succeeds(REUSED));
  });

  test('init does not write through a link, with -upgrade or without a lock file', async () => {
    const runner = await createJobs(await rootOf(publishFor('upgraded')));
    await runner.jobWithoutWrappers('--providers .');
    const file = join(runner.store, runner.cached()[0], 'files/terraform-provider-upgraded_v1.0.0');
    const { ctimeMs } = statSync(file);
    const inits = `${cli} init -upgrade; rm .terraform.lock.hcl; ${cli} init; rm .terraform.lock.hcl`;
    expect(await runner.job('', inits)).toEqual(succeeds(/previously-installed.*Installing/s));
    expect(statSync(file).ctimeMs).toBe(ctimeMs);
    expect(await runner.run('sh "$SETUP" --no-check --providers .')).toEqual(
      succeeds(/found no \.terraform\.lock\.hcl/),
    );
    expect(runner.links()).toEqual([]);
  });

  test('the link also serves beside a plugin cache, and with a read-only lock file', async () => {
    const runner = await createJobs(await rootOf(publishFor('beside')));
    const commands = `mkdir "$TF_PLUGIN_CACHE_DIR"; ${cli} init -lockfile=readonly; ${cli} plan -out plan; ${cli} apply plan`;
    expect(await runner.job('--providers .', commands, { TF_PLUGIN_CACHE_DIR: join(runner.root, 'plugins') })).toEqual(
      succeeds(/previously-installed.*Apply complete/s),
    );
  });

  test('a registry without a dot is linked only for OpenTofu, and a host that is not mirrored is named', async () => {
    const provider = publish(`${upstream.host}/acme/ported-${cli}`);
    const other = 'provider "other.test:8443/acme/other" {\n  version = "1.0.0"\n}\n';
    const runner = await createJobs({ ...(await rootOf(provider, { cli })), 'other/.terraform.lock.hcl': other });
    const job = await runner.jobWithoutWrappers('--providers .', `${cli} init`);
    expect(job.output).toContain('other.test:8443/acme/other 1.0.0 is left to init');
    expect(job).toEqual(succeeds(cli === 'tofu' ? REUSED : /has no dot.*linked from .*: 0\n.*Installing/s));
    expect(takeLeaks()).toEqual([]);
  });

  test('a relative TF_DATA_DIR serves each root, and an absolute one a single root', async () => {
    const provider = publishFor('data');
    const runner = await createJobs({
      ...(await rootOf(provider, { at: 'a' })),
      ...(await rootOf(provider, { at: 'b' })),
    });
    expect(await runner.job('--providers .', `cd b; ${cli} init`, { TF_DATA_DIR: 'data' })).toEqual(succeeds(REUSED));
    const absolute = { TF_DATA_DIR: join(runner.root, 'data') };
    expect(await runner.run('sh "$SETUP" --no-check --providers .', absolute)).toEqual(
      succeeds(/: 0\n.*not sped up.*\/a\n.*\/b\n/s),
    );
    expect(await runner.job('--providers a', `cd a; ${cli} init`, absolute)).toEqual(succeeds(REUSED));
  });

  test('a sealed mirror serves what it has cached, and the script names the rest', async () => {
    const [cached, missing] = ['cached', 'missing'].map((name) => publishFor(name));
    const files = await rootOf(cached);
    await (await createJobs(files)).jobWithoutWrappers('--providers .');
    await larder.admin('PUT', '/seal', { sealed: true });
    const runner = await createJobs({ ...files, ...(await rootOf(missing, { at: 'missing' })) });
    upstream.requests.splice(0);
    expect(await runner.job('--providers .', `! ${cli} -chdir=missing init && ${cli} init`)).toEqual(
      succeeds(/acme\/missing 1\.0\.0 is left to init: .*sealed.*unpacked.*previously-installed/s),
    );
    expect(upstream.requests).toEqual([]);
    await larder.admin('PUT', '/seal', { sealed: false });
  });
});
