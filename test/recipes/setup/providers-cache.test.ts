import { existsSync, mkdirSync, realpathSync, rmSync, statSync, symlinkSync, utimesSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect } from 'vitest';
import { readBlocks } from '../../support/manual.ts';
import { start, testWith } from '../../support/resources.ts';
import { CLIS, createRunner, publish, REGISTRY_OF, REUSED, rootOf, succeeds } from './providers-world.ts';
import {
  createBusyBoxPath,
  createPath,
  locate,
  PWSH,
  snapshot,
  startMirror,
  variablesForPwsh,
  writeFiles,
} from './world.ts';

const test = testWith('terraform', 'tofu', 'curl', 'dash', 'busybox', 'original-awk');
const larder = await startMirror();
const WAIT = { timeout: 60_000 };

test("the manual's lines for a job link the providers", async () => {
  const lines = readBlocks('docs/integrations.md', 'Other systems').find(({ language }) => language === 'sh');
  const trusted = { CURL_CA_BUNDLE: join(larder.data, 'tls/ca.pem') };
  const runner = await createRunner(larder, await rootOf(publish('registry.opentofu.org/acme/manual')), trusted);
  const setUp = lines.text.replace('https://larder.corp.example', larder.url).replace(/--install \S+/, '--providers .');
  expect(await runner.run(`${setUp}\ntofu init`)).toEqual(succeeds(REUSED));
});

test.for(CLIS)('%s plans while other jobs start, and four new jobs unpack once', async (cli) => {
  const [running, fresh] = ['running', 'fresh'].map((name) =>
    publish(`${REGISTRY_OF[cli]}/acme/${name}`, { size: 600_000 }),
  );
  const jobs = ['1', '2', '3', '4'];
  const roots = jobs.flatMap((job) => [rootOf(running, { at: `${job}/a` }), rootOf(fresh, { at: `${job}/b` })]);
  const runner = await createRunner(
    larder,
    Object.assign(await rootOf(running, { at: 'plan' }), ...(await Promise.all(roots))),
  );
  const hold = join(runner.root, 'hold');
  const plan = runner.job('--providers plan', `cd plan; ${cli} init; HOLD_PLAN=${hold} ${cli} plan`);
  await expect.poll(() => existsSync(hold), WAIT).toBe(true);
  const files = join(runner.store, runner.cached()[0], 'files');
  const before = snapshot(files);

  const options = '--provider-cache-size 1MB --providers';
  const results = await Promise.all(
    jobs.map((job) => runner.jobWithoutWrappers(`${options} ${job}`, `cd ${job}/b; ${cli} init`)),
  );
  expect(results).toEqual(jobs.map(() => succeeds(/linked from .*: 2\n.*over its limit.*previously-installed/s)));
  expect(results.filter(({ output }) => output.includes('unpacked'))).toHaveLength(1);
  expect(snapshot(files)).toEqual(before);
  rmSync(hold);
  expect(await plan).toEqual(succeeds(/No changes/));
  expect(runner.cached()).toHaveLength(2);
});

test.for(CLIS)(
  'a job that is killed while it unpacks leaves nothing that the next job of %s would use',
  async (cli) => {
    const runner = await createRunner(larder, await rootOf(publish(`${REGISTRY_OF[cli]}/acme/killed`)));
    const mark = join(runner.root, 'unpacking');
    const stuck = createPath([], {
      bash: 'exit 1',
      unzip: `echo half >terraform-provider-killed_v1.0.0; : >${mark}; exec sleep 100`,
    });
    const env = { HOME: runner.home, TMPDIR: runner.temporary, PATH: `${stuck}:${process.env['PATH']}` };
    const options = ['--no-check', '--job', '../killed', '--providers', '.'];
    const { child, exited } = start('sh', [runner.script, ...options], { cwd: runner.project, env, detached: true });
    await expect.poll(() => existsSync(mark), WAIT).toBe(true);
    process.kill(-Number(child.pid), 'SIGKILL');
    await exited;
    expect(runner.cached()).toEqual([expect.stringMatching(/\.lock$/)]);
    expect(runner.links()).toEqual([]);

    expect(await runner.job('--providers .', `${cli} init`)).toEqual(succeeds(/unpacked.*previously-installed/s));
    expect(runner.cached()).toEqual([expect.stringMatching(/^[0-9a-f]{64}$/)]);
  },
);

test('the size limit removes the provider that was not used for longest', async () => {
  const names = ['oldest', 'older', 'new'];
  const roots = names.map((at) => rootOf(publish(`registry.opentofu.org/acme/${at}`, { size: 800_000 }), { at }));
  const runner = await createRunner(larder, Object.assign({}, ...(await Promise.all(roots))));
  await runner.jobWithoutWrappers('--providers oldest --providers older');
  const [older, oldest] = runner
    .links()
    .sort()
    .map((link) => realpathSync(link));
  const daysAgo = (days: number) => new Date(Date.now() - days * 86_400_000);
  utimesSync(join(oldest, '../used'), daysAgo(2), daysAgo(2));
  utimesSync(join(older, '../used'), daysAgo(1), daysAgo(1));
  const leftover = join(runner.store, 'abc.lock');
  mkdirSync(leftover);
  utimesSync(leftover, daysAgo(1), daysAgo(1));

  await runner.jobWithoutWrappers('--providers new', '', { LARDER_PROVIDER_CACHE_SIZE: '2MB' });
  expect(existsSync(oldest)).toBe(false);
  expect(existsSync(older)).toBe(true);
  expect(runner.cached()).toHaveLength(2);
  expect(runner.links()).toHaveLength(2);
  expect(await runner.job('', 'cd oldest; tofu init')).toEqual(succeeds(/Installing acme\/oldest/));
});

test.for(['dash', 'bash', 'busybox'])(
  'with %s, a copy of the cache is hashed, and not downloaded again',
  async (shell) => {
    const programs = ['curl', 'bash', 'tofu'];
    const PATH =
      shell === 'busybox'
        ? createBusyBoxPath(programs)
        : `${createPath(programs, { sh: `exec ${locate(shell)} "$@"`, awk: 'exec original-awk "$@"' })}:/usr/bin:/bin`;
    const runner = await createRunner(larder, await rootOf(publish(`registry.opentofu.org/acme/${shell}`)), { PATH });
    expect(await runner.jobWithoutWrappers('--providers . --provider-cache ../first')).toEqual(succeeds(/unpacked/));
    await runner.run(
      'cp -r ../first ../restored; rm -rf ../first; chmod -R a+rwX ../restored; find ../restored -type f -exec chmod 644 {} +',
    );
    const restored = await runner.job('--providers .', 'tofu init; tofu plan', {
      LARDER_PROVIDER_CACHE: '../restored',
    });
    expect(restored).toEqual(succeeds(/previously-installed.*No changes/s));
    expect(restored.output).not.toMatch(/unpacked|warning/);
    expect(statSync(join(runner.root, 'restored', basename(runner.store))).mode & 0o777).toBe(0o700);
  },
);

test('a dry run, a wrong option and a link out of the project change nothing', async () => {
  const runner = await createRunner(larder, await rootOf(publish('registry.opentofu.org/acme/careful')));
  const failureOf = async (options: string) => {
    const { exitCode, output } = await runner.job(options);
    expect(exitCode).toBe(1);
    return output;
  };
  const before = snapshot(runner.project);
  expect(await runner.run('sh "$SETUP" --dry-run --providers .')).toEqual(succeeds(/would link the providers of/));
  expect(await failureOf('--providers nowhere')).toContain('--providers nowhere: there is no such directory');
  expect(await failureOf('--providers . --provider-cache-size 5')).toContain('must be written like 500MB or 10GB');
  expect(await runner.jobWithoutWrappers('--providers . --provider-cache main.tf')).toEqual(
    succeeds(/left to init: .*Name another directory with --provider-cache/),
  );
  // Without a working chmod, no file can run, as with noexec, which only root can mount.
  const PATH = `${createPath([], { chmod: '' })}:${process.env['PATH']}`;
  expect(await runner.jobWithoutWrappers('--providers . --provider-cache ../noexec', '', { PATH })).toEqual(
    succeeds(/left to init: .*mounted with noexec/),
  );
  expect(snapshot(runner.project)).toEqual(before);
  // OpenTofu creates this directory itself when it is asked for its version.
  expect(Object.keys(snapshot(runner.home)).filter((path) => path !== '.terraform.d/')).toEqual([]);

  const outside = join(runner.root, 'outside');
  mkdirSync(outside);
  symlinkSync(outside, join(runner.project, '.terraform'));
  expect(await runner.jobWithoutWrappers('--providers .')).toEqual(succeeds(/is left to init, because a link leads/));
  expect(snapshot(outside)).toEqual({});
});

test('a lock file that is a link is read only if it locks a provider', async () => {
  const files = await rootOf(publish('registry.opentofu.org/acme/shared-lock'));
  const runner = await createRunner(larder, { 'shared.hcl': files['./.terraform.lock.hcl'], 'leak/main.tf': '' });
  writeFiles(runner.home, { token: 'SECRET\n' });
  symlinkSync('shared.hcl', join(runner.project, '.terraform.lock.hcl'));
  symlinkSync(join(runner.home, 'token'), join(runner.project, 'leak/.terraform.lock.hcl'));
  const job = await runner.jobWithoutWrappers('--providers .');
  expect(job).toEqual(succeeds(/leak.*locks no provider.*linked from .*: 1\n/s));
  expect(job.output).not.toContain('SECRET');
});

test('a copy of .terraform in which the links have become directories stays usable', async () => {
  const runner = await createRunner(larder, await rootOf(publish('registry.terraform.io/acme/artifact')));
  await runner.jobWithoutWrappers('--providers .', 'cp -rL .terraform copy; rm -r .terraform; mv copy .terraform');
  expect(await runner.jobWithoutWrappers('--providers .', 'terraform plan')).toEqual(
    succeeds(/installed already: 1.*No changes/s),
  );
});

test('a lock file without its comment gets the link that Terraform does not write through', async () => {
  const roots = await Promise.all(CLIS.map((at) => rootOf(publish(`${REGISTRY_OF[at]}/acme/bare`), { at })));
  const files = roots.flatMap(Object.entries).map(([path, text]) => [path, text.replace(/^#.*/, '')]);
  const runner = await createRunner(larder, Object.fromEntries(files));
  await runner.jobWithoutWrappers('--providers .');
  expect(runner.links().sort()).toEqual([
    expect.stringContaining('/registry\uFF0Eterraform.io/acme/bare/'),
    expect.stringContaining('/registry.opentofu.org/acme/bare/'),
  ]);
});

test('a set-up whose check fails links nothing', async () => {
  const files = await rootOf(publish('registry.opentofu.org/acme/unchecked'));
  const unit = 'terraform {\n  source = "tfr://registry.opentofu.org/acme/net/aws"\n}\n';
  const PATH = createBusyBoxPath(['curl', 'bash']);
  const runner = await createRunner(larder, { ...files, 'unit/terragrunt.hcl': unit }, { PATH });
  expect(await runner.run('sh "$SETUP" --job ../job --providers .')).toEqual({
    exitCode: 1,
    output: expect.stringContaining('has taken back all its changes'),
  });
  expect(runner.links()).toEqual([]);
});

test('--undo keeps the providers that projects link to, and says so', async () => {
  const runner = await createRunner(larder, await rootOf(publish('registry.opentofu.org/acme/kept')));
  expect(await runner.run('sh "$SETUP" --no-check --providers .; sh "$SETUP" --undo; tofu plan')).toEqual(
    succeeds(/kept the provider cache.*No changes/s),
  );
});

testWith('pwsh')('setup.ps1 says that it lacks the option', async () => {
  const runner = await createRunner(larder, {});
  writeFiles(runner.root, { 'setup.ps1': `${(await larder.get('/setup.ps1')).body}` });
  const script = 'try { ../setup.ps1 -Job ../job -Providers . } catch { "thrown: $_" }';
  expect((await runner.run(script, variablesForPwsh(runner), PWSH)).output).toMatch(
    /^thrown: setup.ps1 has no -Providers/,
  );
  expect(existsSync(join(runner.root, 'job'))).toBe(false);
});
