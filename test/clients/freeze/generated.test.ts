/** The real clients judge generated configurations and jobs. `FREEZE_RUNS` and `FREEZE_SEED` choose how many and which. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import fc from 'fast-check';
import { afterAll, beforeAll, expect, inject } from 'vitest';
import { DEFAULT_HOSTS } from '../../../src/terraform/sources.ts';
import {
  freeze,
  GIT,
  gaps,
  initWith,
  needsIn,
  publishModule,
  startUpstreams,
  type Texts,
  VERSIONS,
  warm,
  writeFiles,
} from '../../support/freeze.ts';
import {
  isFlawed,
  type Job,
  jobs,
  listKinds,
  listPrograms,
  MIRRORED_TOOLS,
  publishPrograms,
  renderMonorepo,
  renderRepository,
} from '../../support/generated-jobs.ts';
import { toolSettings } from '../../support/github.ts';
import { type Larder, startLarder } from '../../support/larder.ts';
import { startDeadEnd } from '../../support/proxy.ts';
import { freePort, start, temporaryDirectory, testWith } from '../../support/resources.ts';

const test = testWith('terraform', 'tofu');
const testWithTools = testWith('terraform', 'tofu', 'curl', 'mise', 'tflint');

const numRuns = Number(process.env['FREEZE_RUNS'] ?? 4);
const seed = Number(process.env['FREEZE_SEED'] ?? 1);

interface Generated {
  readonly isJson: boolean;
  /** Constraints by type; a provider without any is only implied by a resource. */
  readonly providers: Record<string, string>;
  readonly calls: readonly Call[];
}

interface Call {
  readonly kind: 'local' | 'registry' | 'git';
  readonly module: Generated;
  /** What the versions and commits other than 1.1.0 hold. */
  readonly other: Generated;
  readonly version: string;
  readonly subdir: string;
}

const type = fc.constantFrom('null', 'random', 'tls');
const constraint = fc.constantFrom(
  '',
  '',
  '',
  '>= 1.0',
  '~> 1.0',
  '~> 1',
  '< 2',
  '!= 2.0.0',
  '>= 1.1, < 3',
  '1.1.0',
  '~> 1.0.0',
  '> 1.1',
);

function modules(depth: number): fc.Arbitrary<Generated> {
  const calls =
    depth === 0 ? fc.constant([]) : fc.array(callsOf(depth - 1), { minLength: depth === 3 ? 1 : 0, maxLength: 2 });
  return fc.record({ isJson: fc.boolean(), providers: fc.dictionary(type, constraint, { maxKeys: 2 }), calls });
}

function callsOf(depth: number): fc.Arbitrary<Call> {
  return fc.record({
    kind: fc.constantFrom('local', 'registry', 'git'),
    module: modules(depth),
    other: modules(0),
    version: fc.oneof(constraint, fc.constantFrom('v1.1.0', '= 1.1', '~> v1.0')),
    subdir: fc.constantFrom('', 'modules/inner'),
  });
}

const configurations = fc.record({
  root: modules(3),
  client: fc.constantFrom('terraform', 'opentofu'),
  namesClient: fc.boolean(),
  locked: fc.dictionary(type, fc.constantFrom('1.1.0', ...VERSIONS), { maxKeys: 2 }),
  isLockedByTerraform: fc.boolean(),
  /** Chooses what is removed from the store for a second round. */
  victim: fc.nat(),
});

const { registry, repositories, config } = await startUpstreams();
await publishPrograms(registry);
const port = await freePort();
/** The CLIs refuse the hostname of a registry without a dot. */
const ownHost = `127.0.0.1:${port}`;
let larder: Larder;
beforeAll(async () => {
  const plain = {
    repository: 'git.example.test/own/{name}.git',
    directory: 'modules/app',
    system: 'aws',
    anonymous: 'read',
  };
  const modules = { namespaces: { plain, whole: { ...plain, include: ['.'] } } };
  const own = { publicUrl: `https://${ownHost}`, modules, tools: toolSettings(MIRRORED_TOOLS) };
  larder = await startLarder({ registry, port, config: { ...config, ...own } });
});
let published = 0;

/** Returns the files of a module and of its local children, and publishes the other children. */
function render({ isJson, providers, calls }: Generated, directory: string): Texts {
  const texts: Texts = {};
  const blocks = calls.map((call, index): [string, Texts] => {
    if (call.kind !== 'local') return [`m${index}`, publish(call)];
    Object.assign(texts, render(call.module, join(directory, `m${index}`)));
    return [`m${index}`, { source: `./m${index}` }];
  });
  const required = Object.entries(providers).flatMap(([name, version]) => (version ? [[name, { version }]] : []));
  const types = ['terraform_data', ...Object.keys(providers).map((name) => `${name}_thing`)];
  const json = {
    terraform: { required_providers: Object.fromEntries(required) },
    resource: Object.fromEntries(types.map((name) => [name, { a: {} }])),
    ...(blocks.length > 0 && { module: Object.fromEntries(blocks) }),
  };
  const body = (members: unknown[][]): string =>
    `{\n${members.map(([name, value]) => `  ${name} = ${JSON.stringify(value)}\n`).join('')}}`;
  const native = [
    `terraform {\nrequired_providers ${body(required)}\n}`,
    ...types.map((name) => `resource "${name}" "a" {}`),
    ...blocks.map(([name, block]) => `module "${name}" ${body(Object.entries(block))}`),
  ];
  texts[join(directory, isJson ? 'main.tf.json' : 'main.tf')] = isJson ? JSON.stringify(json) : native.join('\n');
  return texts;
}

/** Publishes a module, and returns the arguments that call it. */
function publish({ kind, module, other, version, subdir }: Call): Texts {
  const name = `acme/m${published++}`;
  const [wanted, others] = [render(module, subdir), render({ ...other, isJson: module.isJson }, subdir)];
  const suffix = subdir && `//${subdir}`;
  if (kind === 'registry') {
    publishModule(registry, `${name}/aws`, { '1.0.0': others, '1.1.0': wanted, '2.0.0': others, '2.1.0-rc1': wanted });
    return { source: `${name}/aws${suffix}`, ...(version && { version }) };
  }
  repositories.commit(`${name}.git`, wanted, 'v1.1.0');
  repositories.commit(`${name}.git`, { ...others, 'NEWS.md': '' });
  return { source: `git::${GIT}/${name}.git${suffix}${version && '?ref=v1.1.0'}` };
}

const outcomes = { frozen: 0, failsWithoutMirror: 0, gapAfterPurge: 0, noGapAfterPurge: 0 };
/** Of the jobs: how often each answer and each kind of input occurred. */
const counts: Record<string, number> = {};
afterAll(() => void (process.env['FREEZE_RUNS'] && console.log(`seed ${seed}:`, outcomes, counts)));

test.for(fc.sample(configurations, { seed, numRuns, unbiased: true }))(
  `gaps agrees with init on configuration %# of seed ${seed}`,
  { timeout: 300_000 },
  async ({ root, client: wanted, namesClient, locked, isLockedByTerraform, victim }) => {
    const program = wanted === 'opentofu' ? 'tofu' : inject('cli');
    const client = program === 'tofu' ? 'opentofu' : 'terraform';
    const host = DEFAULT_HOSTS[namesClient && isLockedByTerraform ? 'terraform' : client];
    const texts = render({ ...root, providers: { null: '', ...root.providers } }, '');
    const entries = Object.entries(locked).map(
      ([name, version]) => `provider "${host}/hashicorp/${name}" {\n  version = "${version}"\n}\n`,
    );
    if (entries.length > 0) texts['.terraform.lock.hcl'] = entries.join('');
    const needs = await needsIn(writeFiles(texts), ['.'], namesClient ? { client } : {});

    const { job, answer } = await freeze(larder, needs);
    expect(answer.problems).toEqual([]);
    const isComplete = answer.missing.length === 0;
    // After warming, a gap is right only if the upstreams themselves cannot satisfy the configuration.
    const first = await initWith(program, writeFiles(texts), isComplete ? larder : registry);
    expect(first.exitCode === 0, first.output + JSON.stringify([answer, texts])).toBe(isComplete);
    outcomes[isComplete ? 'frozen' : 'failsWithoutMirror'] += 1;
    if (!isComplete) return;

    const [address] = job.items[victim % job.items.length]?.item.split(' ') ?? [];
    await larder.admin('POST', '/purge', { patterns: [address] });
    const { missing, problems } = await gaps(larder, { ...(needs as object), client });
    const hasGap = missing.length + problems.length > 0;
    const second = await initWith(program, writeFiles(texts), larder);
    expect(second.exitCode !== 0, second.output + JSON.stringify([address, missing, texts])).toBe(hasGap);
    outcomes[hasGap ? 'gapAfterPurge' : 'noGapAfterPurge'] += 1;
  },
);

const deadEnd = await startDeadEnd();

/** Runs the steps of a job where only the mirror can be reached. The programs that the job installs are stand-ins. */
async function runJob(job: Job, directory: string) {
  const home = temporaryDirectory();
  writeFileSync(join(home, 'setup.sh'), (await larder.get('/setup.sh')).body);
  const cli = job.client === 'opentofu' ? 'tofu' : inject('cli');
  const steps = [
    `cli=$(command -v ${cli}) tflint=$(command -v tflint)`,
    'sh ~/setup.sh --job ~/job --no-check --install . >/dev/null',
    '. ~/job/env',
    ...listPrograms(job).map((name) => `~/job/bin/${name}`),
    job.mise || job.toolVersions ? 'mise install' : '',
    job.tflint ? `"$tflint" --init --config ${job.tflint.path}` : '',
    '"$cli" init -no-color',
    '"$cli" plan -no-color',
  ];
  const ca = join(inject('identity'), 'ca.pem');
  const trust = { SSL_CERT_FILE: ca, CURL_CA_BUNDLE: ca, SSL_CERT_DIR: join(home, 'none') };
  const network = { HTTPS_PROXY: deadEnd, HTTP_PROXY: deadEnd, NO_PROXY: 'localhost,127.0.0.1' };
  const env = { PATH: process.env['PATH'], HOME: home, CI: 'true', CHECKPOINT_DISABLE: '1', ...trust, ...network };
  const { exited, output } = start('sh', ['-exc', steps.join('\n')], { cwd: directory, env, timeout: 200_000 });
  return { exitCode: await exited, output: output() };
}

testWithTools.for(fc.sample(jobs, { seed, numRuns, unbiased: true }))(
  `job %# of seed ${seed} succeeds on the sealed mirror if gaps says so`,
  { timeout: 300_000 },
  async (job) => {
    const name = `m${published++}`;
    const monorepo = renderMonorepo(job);
    repositories.commit(`own/${name}.git`, monorepo.files, 'v1.0.0');
    const texts = renderRepository(job, `${ownHost}/${job.hasInclude ? 'whole' : 'plain'}/${name}/aws`);
    const directory = writeFiles(texts);
    const needs = await needsIn(directory, ['.'], { client: job.client });

    await larder.admin('PUT', '/seal', { sealed: false });
    await larder.admin('POST', '/purge', { patterns: ['*'] });
    const { items } = await warm(larder, needs);
    const removed =
      job.victim === undefined ? undefined : items[job.victim % items.length]?.item.split(' ', 2).join(' ');
    if (removed) await larder.admin('POST', '/purge', { patterns: [removed] });
    await larder.admin('PUT', '/seal', { sealed: true });
    const { missing, problems } = await gaps(larder, needs);
    const isYes = missing.length + problems.length === 0;
    const answer = `${isYes ? 'yes' : 'no'}${removed ? ' after a purge' : ''}`;
    for (const key of [answer, ...listKinds(job)]) counts[key] = (counts[key] ?? 0) + 1;

    const facts = JSON.stringify({ job, removed, missing, problems });
    if (isYes) {
      const { exitCode, output } = await runJob(job, directory);
      expect(exitCode, output + facts).toBe(0);
      expect(output, facts).toContain(`text = "${monorepo.output}"`);
    }
    if (!removed) expect(isYes, facts).toBe(!isFlawed(job));
  },
);
