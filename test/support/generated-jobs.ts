/** Generates the repository of a CI job: its version files, tflint's configuration, and a call of an own module. */
import { dirname, join } from 'node:path';
import fc from 'fast-check';
import type { Texts } from './freeze.ts';
import { GitHub } from './github.ts';
import type { Registry } from './registry.ts';

/** Every program has these releases, and a prerelease after them. mise expects other files of OpenTofu before 1.6. */
const RELEASES = ['1.6.7', '1.7.0', '1.7.6', '1.8.5'];
const PRERELEASE = '1.9.0-rc1';
/** No program has this release, so `gaps` has to say no. */
const UNPUBLISHED = '1.7.3';
const RULESET = 'terraform-linters/tflint-ruleset-aws';
/** mise requests the attestations for this backend from GitHub itself. */
const ASKS_GITHUB = 'github:terraform-linters/tflint';

export const MIRRORED_TOOLS = ['terragrunt', 'tflint', 'terraform-docs', 'opentofu/opentofu'];

export async function publishPrograms(registry: Registry): Promise<void> {
  const github = new GitHub(registry);
  const versions = [...RELEASES, PRERELEASE];
  await registry.cli('terraform', versions);
  const tofu = [...(await registry.cli('tofu', versions))];
  for (const version of versions) {
    const options = { prerelease: version === PRERELEASE };
    for (const tool of ['terragrunt', 'tflint', 'terraform-docs', RULESET]) await github.tool(tool, version, options);
    const files = Object.fromEntries(tofu.filter(([name]) => name.includes(`_${version}_`)));
    await github.release('opentofu/opentofu', `v${version}`, files, options);
  }
}

/** Takes one of the usual values, and one of the rare values in one of 25 cases. */
const mostly = <T>(usual: T[], rare: T[]) =>
  fc.oneof({ weight: 24, arbitrary: fc.constantFrom(...usual) }, { weight: 1, arbitrary: fc.constantFrom(...rare) });

const tfenvVersion = mostly(
  [
    ...['1.7.0', 'v1.6.7', '1.7', PRERELEASE, '~> 1.7.0', '>= 1.6, < 1.8'],
    ...['latest', 'latest:^1.7', 'latest:1.6', 'latest:^1\\.[6-7]\\.[0-9]*$', 'latest:^1.9', 'min:^1.7'],
    ...['latest-allowed', 'min-required'],
  ],
  [UNPUBLISHED, 'latest:^9', 'newest'],
);
const miseVersion = mostly(['1.7.0', '1.6.7', '1.7', '1', 'latest', 'prefix:1.6'], [UNPUBLISHED, '1.10']);
const miseTools = fc.dictionary(
  fc.constantFrom(
    ...['terraform', 'opentofu', 'terragrunt', 'tflint', 'terraform-docs'],
    ...['aqua:hashicorp/terraform', 'aqua:gruntwork-io/terragrunt', ASKS_GITHUB],
  ),
  miseVersion,
  { minKeys: 1, maxKeys: 2 },
);
const sometimes = <T>(arbitrary: fc.Arbitrary<T>) => fc.option(arbitrary, { freq: 2, nil: undefined });

/** The ways in which the module `modules/app` reads `text`. `#{` stands for the start of an interpolation. */
const READS = {
  inside: 'file("#{path.module}/files/a.txt")',
  sibling: 'templatefile("#{path.module}/../shared/a.txt", {})',
  top: 'file("#{path.module}/../../a.txt")',
  format: 'file(format("%s/../../src/a.txt", path.module))',
  abspath: 'file("#{abspath(path.module)}/../../src/deep/a.txt")',
  fileset: 'one(fileset("#{path.module}/../../docs", "*")) == "a.txt" ? "text" : ""',
  computedName: 'file("#{path.module}/../../data/#{lower("A")}.txt")',
  link: 'file("#{path.module}/linked.txt")',
  call: 'module.helper.text',
  // A package has these only with the setting `include`.
  computedDirectory: 'file("#{path.module}/../#{lower("OTHER")}/a.txt")',
  dirname: 'file("#{dirname(path.module)}/other/a.txt")',
  throughLocal: 'file("#{local.top}/config/a.txt")',
};
type Read = keyof typeof READS;
const NEEDS_INCLUDE: Read[] = ['computedDirectory', 'dirname', 'throughLocal'];

export const jobs = fc.record({
  versionFiles: fc.dictionary(
    fc.constantFrom('.terraform-version', '.opentofu-version', '.terragrunt-version', '.tflint-version'),
    tfenvVersion,
    { maxKeys: 2 },
  ),
  // The real CLIs satisfy each of these.
  requiredVersion: fc.constantFrom('', '>= 1.7.0', '~> 1.7', '> 1.6.7, < 3', '>= 1.6.7, != 1.8.5'),
  toolVersions: sometimes(miseTools),
  mise: sometimes(
    fc.record({
      path: fc.constantFrom('mise.toml', '.mise.toml', '.config/mise.toml', '.config/mise/config.toml'),
      tools: miseTools,
      isTable: fc.boolean(),
      locked: sometimes(fc.constantFrom(...RELEASES)),
    }),
  ),
  tflint: sometimes(
    fc.record({
      path: fc.constantFrom('.tflint.hcl', '.config/.tflint.hcl', '.github/linters/.tflint.hcl'),
      version: mostly(RELEASES, [UNPUBLISHED]),
    }),
  ),
  lineEnd: fc.constantFrom('\n', '\n', '\r\n'),
  reads: fc.uniqueArray(
    fc.oneof(
      { weight: 8, arbitrary: fc.constantFrom(...(Object.keys(READS) as Read[]).slice(0, -NEEDS_INCLUDE.length)) },
      fc.constantFrom(...NEEDS_INCLUDE),
    ),
    { minLength: 1, maxLength: 3 },
  ),
  hasInclude: fc.boolean(),
  client: fc.constantFrom('terraform', 'opentofu'),
  /** Chooses an item that is removed from the store after warming. */
  victim: fc.oneof({ weight: 3, arbitrary: fc.constant(undefined) }, fc.nat()),
});
export type Job = typeof jobs extends fc.Arbitrary<infer T> ? T : never;

/** Returns the files of the monorepo, and what the output of its module `modules/app` is. */
export function renderMonorepo({ reads }: Job): { files: Texts; output: string } {
  const main = [
    ...(reads.includes('call') ? ['module "helper" { source = "../helper" }'] : []),
    ...(reads.includes('throughLocal') ? ['locals { top = "#{path.module}/../.." }'] : []),
    `output "text" { value = join(",", [${reads.map((name) => READS[name]).join(', ')}]) }`,
  ];
  const directories = ['modules/app/files', 'modules/shared', 'modules/other', 'src', 'src/deep', 'docs', 'data'];
  const files = {
    ...Object.fromEntries([...directories, '.', 'config', 'links', 'help'].map((name) => [`${name}/a.txt`, 'text'])),
    ...(reads.includes('link') && { 'modules/app/linked.txt': '-> ../../links/a.txt' }),
    'modules/app/main.tf': main.join('\n').replaceAll('#{', '${'),
    'modules/helper/main.tf': `output "text" { value = file("\${path.module}/../../help/a.txt") }`,
  };
  return { files, output: reads.map(() => 'text').join(',') };
}

/** Returns the files of the job's repository. @param source of the own module */
export function renderRepository(job: Job, source: string): Texts {
  const { versionFiles, requiredVersion, toolVersions, mise, tflint, lineEnd } = job;
  const lines: Record<string, string[]> = {
    '.git': [],
    'main.tf': [
      ...(requiredVersion ? ['terraform {', `  required_version = "${requiredVersion}"`, '}'] : []),
      ...['module "app" {', `  source = "${source}"`, '}'],
      'output "text" { value = module.app.text }',
    ],
  };
  for (const [name, version] of Object.entries(versionFiles)) lines[name] = [version];
  if (toolVersions) lines['.tool-versions'] = Object.entries(toolVersions).map((entry) => `${entry.join(' ')} # why`);
  if (mise) {
    const toLine = ([name, version]) => `"${name}" = ${mise.isTable ? `{ version = "${version}" }` : `"${version}"`}`;
    lines[mise.path] = ['[env]', 'STAGE = "test"', '[tools]', ...Object.entries(mise.tools).map(toLine)];
    const toEntry = (name: string) => [`[[tools."${name}"]]`, `version = "${mise.locked}"`];
    if (mise.locked) lines[join(dirname(mise.path), 'mise.lock')] = Object.keys(mise.tools).flatMap(toEntry);
  }
  if (tflint) {
    const settings = ['enabled = true', `version = "${tflint.version}"`, `source = "github.com/${RULESET}"`];
    lines[tflint.path] = ['plugin "aws" {', ...settings, '}'];
  }
  return Object.fromEntries(Object.entries(lines).map(([path, text]) => [path, text.join(lineEnd) + lineEnd]));
}

/** Returns the programs that the version files name. */
export function listPrograms({ versionFiles, toolVersions, mise }: Job): string[] {
  const names = [...Object.keys(versionFiles), ...Object.keys({ ...toolVersions, ...mise?.tools })];
  return [...new Set(names.map((name) => name.replace(/^\.|-version$|.*\//g, '').replace('opentofu', 'tofu')))];
}

/** Returns whether the job names something that no mirror can serve, or that its package has to lack. */
export function isFlawed({ versionFiles, toolVersions = {}, mise, tflint, reads, hasInclude }: Job): boolean {
  const versions = [versionFiles, toolVersions, mise?.tools ?? {}].flatMap((each) => Object.values(each));
  const followsModule = (name: string) => /^(?:latest-allowed|min-required)$/.test(versionFiles[name] ?? '');
  return (
    [...versions, tflint?.version].some((version) => [UNPUBLISHED, 'latest:^9', 'newest', '1.10'].includes(version)) ||
    ['.terragrunt-version', '.tflint-version'].some(followsModule) ||
    ASKS_GITHUB in { ...toolVersions, ...mise?.tools } ||
    (!hasInclude && reads.some((name) => NEEDS_INCLUDE.includes(name)))
  );
}

/** Names the kinds of input that a job has, for the summary of a long run. */
export function listKinds({ versionFiles, toolVersions, mise, tflint, reads }: Job): string[] {
  const grammar = Object.values(versionFiles).map((text) => /^(?:latest|min)[:\w-]*?(?=:|$):?/.exec(text)?.[0]);
  const files = [...Object.keys(versionFiles), toolVersions && '.tool-versions', mise?.path, tflint?.path];
  if (mise?.locked) files.push('mise.lock');
  return [...new Set([...files, ...grammar, ...reads.map((name) => `read ${name}`)])].filter(Boolean);
}
