// In a job, --providers links the providers right before each init, also of Terragrunt's units and without a lock file.
import { existsSync, readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect } from 'vitest';
import { testWith } from '../../support/resources.ts';
import { zip } from '../../support/zip.ts';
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
import {
  createBusyBoxPath,
  createPath,
  startMirror,
  TOKEN,
  takeLeaks,
  upstream,
  WITH_TOKENS,
  writeFiles,
} from './world.ts';

const test = testWith('terraform', 'tofu', 'terragrunt', 'curl', 'bash', 'busybox');
const larder = await startMirror({ access: WITH_TOKENS });
afterEach(() => expect(takeLeaks()).toEqual([]));

const LOCK = '.terraform.lock.hcl';
const UNIT = 'terraform {\n  source = "../../module"\n}\n';
const BACKEND = `remote_state {
  backend  = "local"
  generate = { path = "backend.tf", if_exists = "overwrite" }
  config   = { path = "\${get_terragrunt_dir()}/state" }
}
`;
const requiring = (source: unknown, version = '') =>
  `terraform {\n  required_providers {\n    it = { source = "${source}"${version && `, version = "${version}"`} }\n  }\n}\n`;
const count = (output: string, text: string) => output.split(text).length - 1;

describe.for(CLIS)('%s', (cli) => {
  const publishFor = (name: string, options = {}) => publish(`${REGISTRY_OF[cli]}/acme/${name}`, options);
  const createJobs = (files: Record<string, string>) =>
    createRunner(larder, files, {
      LARDER_TOKEN: TOKEN,
      TG_TF_PATH: cli,
      TG_NON_INTERACTIVE: 'true',
      TG_NO_COLOR: 'true',
    });
  const plan = (root: string) => `(cd ${root}; ${cli} init; ${cli} plan)`;

  /** Returns a module, and units of it with a lock file from this platform, from another, without one, and with a backend. */
  async function unitsOf(name: string): Promise<Record<string, string>> {
    const provider = publishFor(name);
    const files = await rootOf(provider);
    return {
      'module/main.tf': files['./main.tf'],
      'live/linux/terragrunt.hcl': UNIT,
      [`live/linux/${LOCK}`]: files[`./${LOCK}`],
      'live/mac/terragrunt.hcl': UNIT,
      [`live/mac/${LOCK}`]: (await rootOf(provider, { platform: OTHER_PLATFORM }))[`./${LOCK}`],
      'live/none/terragrunt.hcl': UNIT,
      'live/backend/terragrunt.hcl': UNIT + BACKEND,
    };
  }

  test('run --all links into each unit whose lock file allows it, and a later job meets a block', async () => {
    const runner = await createJobs(await unitsOf('units'));
    const { exitCode, output } = await runner.job('--providers .', 'cd live; terragrunt run --all plan');
    expect([exitCode, count(output, 'No changes'), runner.cached().length], output).toEqual([0, 4, 1]);
    expect(output).not.toMatch(/ERROR.*(unpacked|providers linked)/);
    const reusing = Array.from(output.matchAll(/\[(\w+)\].*Using previously-installed/g), ([, unit]) => unit);
    expect(reusing.sort(), output).toEqual(['backend', 'linux', 'none']);
    expect(existsSync(join(runner.project, 'live/none', LOCK))).toBe(true);

    // The checkout outlasts the provider cache.
    rmSync(runner.store, { recursive: true });
    expect(await runner.job('--providers .', 'cd live/backend; terragrunt plan')).toEqual(
      succeeds(/previously-installed.*No changes/s),
    );
    await larder.admin('PUT', '/blocks', { patterns: [`${REGISTRY_OF[cli]}/acme/units 1.0.0`], reason: 'it leaks' });
    expect(await runner.job('--providers .', 'cd live/linux; terragrunt plan')).toEqual({
      exitCode: 1,
      output: expect.stringMatching(/is left to init: .*it leaks/),
    });
  });

  test("with Terragrunt's provider cache, the units plan as they do without --providers", async () => {
    const files = await unitsOf('served');
    const module = upstream.serve(`https://files.example.test/${cli}.zip`, zip({ 'empty.tf': '' }));
    upstream.module(`${REGISTRY_OF[cli]}/acme/empty/aws`, { '1.0.0': module });
    files['module/call.tf'] = 'module "empty" {\n  source = "acme/empty/aws"\n}\n';
    delete files[`live/mac/${LOCK}`]; // Terragrunt's provider cache itself fails with such a lock file
    const runner = await createJobs(files);
    const { exitCode, output } = await runner.job('--providers .', 'cd live; terragrunt run --all plan', {
      TG_PROVIDER_CACHE: '1',
    });
    expect([exitCode, count(output, 'No changes')], output).toEqual([0, 4]);
    expect(runner.cached()).toEqual([]);
  });

  test('with an absolute TF_DATA_DIR, terragrunt plan still runs its init, in a job and outside', async () => {
    const files = await unitsOf('data');
    const runner = await createJobs({ ...files, [`live/backend/${LOCK}`]: files[`live/linux/${LOCK}`] });
    const commands = 'cd live/backend; terragrunt plan';
    expect(await runner.job('--providers live/backend', commands, { TF_DATA_DIR: join(runner.root, 'a') })).toEqual(
      succeeds(/previously-installed.*No changes/s),
    );
    const atHome = `sh "$SETUP" --no-check --providers live/backend; . ~/.profile; ${commands}`;
    expect(await runner.run(atHome, { TF_DATA_DIR: join(runner.root, 'b') })).toEqual(
      succeeds(/units are not sped up.*Installing.*No changes/s),
    );
  });

  test('lock files from Linux, from a Mac and none work side by side, also outside the directory and checked out later', async () => {
    const provider = publishFor('sides');
    const fromMac = (at: string) => rootOf(provider, { at, platform: OTHER_PLATFORM });
    const runner = await createJobs({
      ...(await rootOf(provider, { at: 'in/linux' })),
      ...(await rootOf(provider, { at: 'in/switched' })),
      ...(await fromMac('in/mac')),
      'in/none/main.tf': requiring(provider),
      ...(await rootOf(provider, { at: 'out/linux' })),
      ...(await fromMac('out/mac')),
    });
    await runner.jobWithoutWrappers('--providers in');
    const file = join(runner.store, runner.cached()[0], 'files/terraform-provider-sides_v1.0.0');
    const { ctimeMs } = statSync(file);
    const roots = ['in/linux', 'in/mac', 'in/none', 'in/switched', 'out/linux', 'out/mac'];
    const commands = [`cp in/mac/${LOCK} in/switched/`, ...roots.map((root) => `echo @@; ${plan(root)}`)];
    const { exitCode, output } = await runner.job('--providers in', commands.join('\n'));
    expect([exitCode, count(output, 'No changes')], output).toEqual([0, roots.length]);
    const outputs = output.split('@@').slice(1);
    expect(roots.filter((_root, index) => REUSED.test(outputs[index]))).toEqual(['in/linux', 'in/none', 'out/linux']);
    expect(statSync(file).ctimeMs).toBe(ctimeMs);
  });

  test('without a lock file, init gets the version and writes the lock file that it would without --providers', async () => {
    const provider = publishFor('chosen', { versions: ['1.0.0', '1.1.0', '1.2.0', '2.0.0'] });
    const other = publish(`${REGISTRY_OF[cli === 'tofu' ? 'terraform' : 'tofu']}/acme/other-${cli}`);
    const module = upstream.serve(
      `https://files.example.test/limit-${cli}.zip`,
      zip({ 'main.tf': requiring('acme/chosen', '< 2') }),
    );
    upstream.module(`${REGISTRY_OF[cli]}/acme/limit/aws`, { '1.0.0': module });
    const calls = 'module "a" {\n  source = "acme/limit/aws"\n}\nmodule "b" {\n  source = "../other"\n}\n';
    const main = `${requiring('acme/chosen', '>=1')}${calls}terraform {\n  backend "local" {}\n}\n`;
    const runner = await createJobs({
      ...(await rootOf(provider, { at: 'old' })), // the machine has 1.0.0
      'other/main.tf': requiring(other),
      'fast/main.tf': main,
      'plain/main.tf': main,
    });
    await larder.admin('PUT', '/blocks', { patterns: [`${provider} 1.2.0`], reason: 'it leaks' });
    const init = (root: string) => `${cli} -chdir=${root} init -backend-config path=state; ${cli} -chdir=${root} plan`;
    const fast = await runner.job('--providers .', init('fast'));
    expect(fast).toEqual(succeeds(/previously-installed acme\/chosen v1\.1\.0.*No changes/s));
    expect(fast.output).not.toMatch(/Installing|left to init|Incomplete/);
    expect(await runner.job('', init('plain'))).toEqual(succeeds(/Installing/));
    const read = (root: string, file: string) => {
      const path = join(runner.project, root, file);
      return [readFileSync(path, 'utf8'), statSync(path).mode];
    };
    for (const file of [LOCK, '.terraform/modules/a/main.tf']) expect(read('fast', file)).toEqual(read('plain', file));

    writeFiles(runner.project, {
      'pinned/main.tf': requiring(provider, '1.2.0'),
      'strict/main.tf': requiring(provider),
    });
    const refused = await runner.job(
      '--providers old',
      `! ${cli} -chdir=pinned init && ! ${cli} -chdir=strict init -lockfile=readonly`,
    );
    expect(refused).toEqual(succeeds(/no available releases.*Error/s));
    expect(['pinned', 'strict'].filter((root) => existsSync(join(runner.project, root, LOCK)))).toEqual([]);
  });

  test.for(['provider_installation', '.terraform.d/plugins'])("the user's own %s still decides", async (way) => {
    const name = way === 'provider_installation' ? 'block' : 'plugins';
    const [own, mirrored] = [publishFor(`own-${name}`), publishFor(`mirrored-${name}`)];
    const runner = await createJobs({
      'main.tf': `${requiring(own)}module "m" {\n  source = "./m"\n}\n`,
      'm/main.tf': requiring(mirrored),
    });
    const folder = join(runner.home, name === 'block' ? 'own' : way);
    writeFiles(runner.root, { 'own.zip': own.archive('1.0.0', PLATFORM).bytes as never });
    const block = `provider_installation {
  filesystem_mirror { path = "${folder}" }
  direct { exclude = ["${own}"] }
}\n`;
    if (name === 'block') writeFiles(runner.home, { '.terraformrc': block });
    const unpack = 'mkdir -p "$TO"; busybox unzip -q ../own.zip -d "$TO"; chmod +x "$TO"/*';
    await runner.run(unpack, { TO: join(folder, `${own}/0.9.0/${PLATFORM}`) });
    const job = await runner.job('--providers .', plan('.'));
    expect(job).toEqual(succeeds(/Installing acme\/own-\w+ v0\.9\.0.*No changes/s));
    expect(job.output).toMatch(/previously-installed acme\/mirrored/);
  });

  test("the other CLI's help leaves the links alone, and after its init the first CLI gets them back", async () => {
    const other = cli === 'tofu' ? 'terraform' : 'tofu';
    const provider = publishFor('switched');
    const files = await rootOf(provider);
    const runner = await createJobs({ ...files, './main.tf': requiring(provider) });
    const commands = `${cli} init; ${other} init -help; ${cli} plan
      ${other} init; echo @@; ${cli} init`;
    const job = await runner.job('--providers .', commands);
    expect(job).toEqual(succeeds(/No changes.*@@.*providers linked.*previously-installed/s));
  });

  test('parallel jobs without lock files unpack once', async () => {
    const provider = publishFor('parallel', { size: 600_000 });
    const jobs = ['1', '2', '3'];
    const runner = await createJobs(Object.fromEntries(jobs.map((job) => [`${job}/main.tf`, requiring(provider)])));
    const results = await Promise.all(jobs.map((job) => runner.job(`--providers ${job}`, plan(job))));
    expect(results).toEqual(jobs.map(() => succeeds(/previously-installed.*No changes/s)));
    expect(results.filter(({ output }) => output.includes('unpacked'))).toHaveLength(1);
  });

  test('a wrapper passes on variables, input and the exit code, and runs the CLI that PATH has by then', async () => {
    const runner = await createJobs({ 'main.tf': 'variable "my-name" {}\n' });
    const commands = `echo var.my-name | env TF_VAR_my-name=kept ${cli} console
      mkdir ~/later; printf '#!/bin/sh\\necho "later: $2"; exit 3\\n' >~/later/${cli}; chmod +x ~/later/${cli}
      PATH=\${PATH%%:*}/:\${PATH%%:*}:~/later:$PATH ${cli} plan 'a  b'`;
    expect(await runner.job('--providers .', commands)).toEqual({
      exitCode: 3,
      output: expect.stringMatching(/"kept"\nlater: a {2}b\n$/),
    });
  });
});

describe('a wrapper', async () => {
  const main = requiring(publish('registry.opentofu.org/acme/wrapped'));
  const createJobs = () => createRunner(larder, { 'main.tf': main }, { LARDER_TOKEN: TOKEN });

  test('works behind a script or a link that was made from its path, and without its directory in PATH', async () => {
    const commands = `wrapper=$(command -v tofu); mkdir ../script ../link; ln -s "$wrapper" ../link/
      printf '#!/bin/sh\necho once; exec "%s" "$@"\n' "$wrapper" >../script/tofu; chmod +x ../script/tofu
      PATH=../link:$PATH tofu version; PATH=/nonexistent "$wrapper" version; PATH=../script:$PATH tofu init`;
    const job = await (await createJobs()).job('--providers .', commands);
    expect(job).toEqual(succeeds(/OpenTofu v.*OpenTofu v.*once.*previously-installed/s));
    expect(count(job.output, 'once')).toBe(1);
  });

  test('adds nothing to the output of init -json', async () => {
    const runner = await createJobs();
    expect(await runner.job('--providers .', 'tofu init -json >../json 2>&1')).toEqual(succeeds(/^/));
    const lines = readFileSync(join(runner.root, 'json'), 'utf8').trim().split('\n');
    expect(lines.map((line) => JSON.parse(line)['@message']).join()).toMatch(REUSED);
  });

  test('does not start init after an interrupt', async () => {
    const tofu =
      'case $1 in version) echo OpenTofu v1.11.5 ;; get) kill -INT "$WRAPPER"; exit 1 ;; *) echo ran ;; esac';
    const interrupting = createPath([], { tofu });
    const commands = `PATH=\${PATH%%:*}:${interrupting}:$PATH sh -c 'export WRAPPER=$$; exec tofu init'`;
    const job = await (await createJobs()).job('--providers .', commands);
    expect(job).toEqual({ exitCode: 130, output: expect.not.stringMatching(/^ran$/m) });
  });
});

test('the check passes in a job that has wrappers, and GitHub gets their directory', async () => {
  const runner = await createRunner(larder, { 'main.tf': requiring(publish('registry.opentofu.org/acme/github')) });
  const variables = {
    LARDER_TOKEN: TOKEN,
    RUNNER_TEMP: runner.temporary,
    GITHUB_ENV: '../env',
    GITHUB_PATH: '../path',
  };
  const script = `sh "$SETUP" --github --no-check --providers . >/dev/null
    while read -r line; do export "$line"; done <../env; PATH=$(cat ../path):$PATH
    sh "$SETUP" --check; tofu init; tofu plan`;
  expect(await runner.run(script, variables)).toEqual(succeeds(/has confirmed.*previously-installed.*No changes/s));
});

test('without bash, or when the mirror refuses the script, init works as usual', async () => {
  const runner = await createRunner(larder, { 'main.tf': requiring(publish('registry.opentofu.org/acme/usual')) });
  const withoutBash = `sh -c 'PATH=$LIMITED sh "$SETUP" --job ../job --no-check --providers . >/dev/null'; . ../job/env; tofu init`;
  expect(await runner.run(withoutBash, { LARDER_TOKEN: TOKEN, LIMITED: createBusyBoxPath(['curl', 'tofu']) })).toEqual(
    succeeds(/bash is missing.*Installing/s),
  );
  const commands = `rm -r .terraform ${LOCK}; echo expired >"$job/token"; tofu init; tofu plan`;
  expect(await runner.job('--providers .', commands, { LARDER_TOKEN: TOKEN })).toEqual(
    succeeds(/warning: the mirror cannot write a lock file.*Installing.*No changes/s),
  );
});
