// `apply` refuses a saved plan if its job has another lock file, so --providers must not change what `init` writes.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect } from 'vitest';
import { testWith } from '../../support/resources.ts';
import {
  CLIS,
  createRunner,
  PLATFORM,
  publish,
  publishHashes,
  REGISTRY_OF,
  REUSED,
  rootOf,
  succeeds,
} from './providers-world.ts';
import { createPath, locate, startMirror, writeFiles } from './world.ts';

const test = testWith('terraform', 'tofu', 'curl', 'bash');
const larder = await startMirror();
const LOCK = '.terraform.lock.hcl';
const NETWORK_MIRROR = `provider_installation {\n  network_mirror { url = "${larder.url}/providers/" }\n}\n`;

describe.for(CLIS)('%s', async (cli) => {
  // The CLIs sort these two addresses in another order than their texts have.
  const providers = ['acme', 'acme-labs'].map((namespace) => publish(`${REGISTRY_OF[cli]}/${namespace}/planned`));
  if (cli === 'tofu') for (const provider of providers) await publishHashes(provider);
  const required = providers.map((provider, index) => `    p${index} = { source = "${provider}" }\n`).join('');
  const main = `terraform {\n  required_providers {\n${required}  }\n}\noutput "it" {\n  value = 1\n}\n`;
  const throughMirror = `TF_CLI_CONFIG_FILE=../mirror.tfrc ${cli} init`;
  const recordsAllPlatforms = (): boolean =>
    cli === 'tofu' && !/ v1\.(\d|10|11)\./.test(`${execFileSync(cli, ['version'], { stdio: 'pipe' })}`);

  test.for([
    ['a lock file from a registry', `${cli} init`, () => true],
    ['a lock file from a network mirror', throughMirror, () => false],
    ['no lock file', ':', () => !recordsAllPlatforms()],
  ] as const)('with %s, a plan applies with --providers in neither, either or both jobs', async ([, lock, links]) => {
    const runner = await createRunner(larder, { 'source/main.tf': main, 'mirror.tfrc': NETWORK_MIRROR });
    expect(await runner.job('', `cd source; ${lock}; rm -rf .terraform`)).toEqual(succeeds(/^/));
    const runJob = (root: string, options: string, commands: string) =>
      runner.job(options, `cp -r source ${root}; cd ${root}; ${cli} init; ${commands}`);

    const plan = `${cli} plan -out saved`;
    const [plain, fast] = await Promise.all([runJob('plain', '', plan), runJob('fast', '--providers .', plan)]);
    expect([plain, fast]).toEqual([succeeds(/Installing.*Saved the plan/s), succeeds(/Saved the plan/)]);

    const applyBoth = `${cli} apply ../plain/saved; rm terraform.tfstate; ${cli} apply ../fast/saved`;
    const applied = succeeds(/Apply complete.*Apply complete/s);
    const applying = [runJob('apply-plain', '', applyBoth), runJob('apply-fast', '--providers .', applyBoth)];
    expect(await Promise.all(applying)).toEqual([applied, applied]);

    const readLock = (root: string): string => readFileSync(join(runner.project, root, LOCK), 'utf8');
    expect(readLock('fast')).toBe(readLock('plain'));
    expect(REUSED.test(fast.output), fast.output).toBe(links());
  });

  test("the note's command makes a lock file from a network mirror fast", async () => {
    const runner = await createRunner(larder, { 'source/main.tf': main, 'mirror.tfrc': NETWORK_MIRROR });
    await runner.job('', `cd source; ${throughMirror}; rm -r .terraform`);
    const command = `${cli} providers lock -platform=${PLATFORM}`;
    expect((await runner.jobWithoutWrappers('--providers .')).output).toContain(command);
    expect(runner.links()).toEqual([]);
    expect(await runner.job('--providers .', `cd source; ${command}; ${cli} init`)).toEqual(succeeds(REUSED));
  });

  test('the set-up leaves the checkout alone, and init unpacks only the providers of its root module', async () => {
    const files = await rootOf(publish(`${REGISTRY_OF[cli]}/acme/needed`));
    const runner = await createRunner(larder, { ...files, ...(await rootOf(providers[0], { at: 'other' })) });
    const commands = `[ -d .terraform ] || ${cli} init; ${cli} plan; [ ! -e other/.terraform ]`;
    expect(await runner.job('--providers .', commands)).toEqual(succeeds(/previously-installed.*No changes/s));
    expect(runner.cached()).toHaveLength(1);
  });
});

test('a CLI that may record the h1: of all platforms gets no link for a lock file without them, and no lock file', async () => {
  const provider = publish('registry.opentofu.org/acme/newer');
  await publishHashes(provider);
  const files = await rootOf(provider, { at: 'old' });
  const tofu = `[ "$1" != version ] || exec echo OpenTofu v1.12.0; exec '${locate('tofu')}' "$@"`;
  const runner = await createRunner(larder, files, { PATH: `${createPath([], { tofu })}:${process.env['PATH']}` });
  writeFiles(runner.project, { 'none/main.tf': files['old/main.tf'] });
  expect(await runner.job('--providers .', 'tofu -chdir=old init; tofu -chdir=none init')).toEqual(
    succeeds(/tofu providers lock.*Installing.*Installing/s),
  );
  expect(runner.links()).toEqual([]);
});
