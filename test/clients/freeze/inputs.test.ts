import { join } from 'node:path';
import { beforeAll, expect, inject } from 'vitest';
import {
  call,
  copyInput,
  freeze,
  GIT,
  initWith,
  lock,
  needsIn,
  publishModule,
  requires,
  shortNames,
  startUpstreams,
  type Texts,
  versioned,
  writeFiles,
} from '../../support/freeze.ts';
import { type Larder, startLarder } from '../../support/larder.ts';
import { testWith } from '../../support/resources.ts';

const test = testWith('terraform', 'tofu', 'terragrunt');

const { registry, repositories, leaf, config } = await startUpstreams();
const random = 'resource "random_id" "a" {}\n';
const pinned = requires('random', '1.0.0');
repositories.commit(
  'acme/linked.git',
  {
    'common/versions.tf': pinned,
    'net/main.tf': random,
    'net/versions.tf': '-> ../common/versions.tf',
    current: '-> net',
  },
  'v1',
);
repositories.commit(
  'acme/ignored.git',
  { 'versions.tf': pinned, 'main.tf': random, '.gitattributes': 'versions.tf export-ignore' },
  'v1',
);
repositories.commit('acme/super.git', { 'main.tf': random, scripts: `submodule ${GIT}/acme/leaf.git ${leaf}` }, 'v1');
publishModule(registry, 'acme/built/aws', { '2.0.0': { 'main.tf': '' }, '2.1.0+b1': { 'main.tf': '' } });
let larder: Larder;
beforeAll(async () => {
  larder = await startLarder({ registry, config });
});

interface Case {
  /** By default those in `inputs`. */
  files?: Texts;
  paths?: string[];
  /** `terraform` by default; empty for no `--client`. */
  client?: string;
  /** What runs `init`; empty for nothing. */
  program?: string;
  in?: string;
  note?: string;
}
const tofu = { client: 'opentofu', program: 'tofu' };

test.for<[name: string, stored: string[], Case?]>([
  [
    'tofu-without-lock-file',
    ['tf:null 2.0.0', 'tofu:null 2.0.0'],
    { ...tofu, client: '', note: 'both registries are covered' },
  ],
  ['tofu-with-terraform-lock-file', ['tofu:random 1.0.0'], tofu],
  ['terragrunt', ['tf:random 1.0.0', 'tofu:random 1.0.0'], { client: '', program: 'terragrunt', in: 'live' }],
  [
    'terragrunt-with-lock-file',
    ['git:leaf v1', 'tf:tls 1.0.0', 'tofu:tls 1.0.0'],
    { client: '', program: 'terragrunt' },
  ],
  ['named-file', ['tf:null 2.0.0', 'tf:random 1.0.0'], { paths: ['main.tf', 'prod.lock.hcl'] }],
  ['hidden-directory', ['tf:null 2.0.0', 'tf:random 2.0.0'], { in: '.infra' }],
  ['link-in-git-module', ['git:linked v1', 'tf:random 1.0.0']],
  [
    'a linked directory in git',
    ['git:linked v1', 'tf:random 1.0.0'],
    { files: { 'main.tf': call(`git::${GIT}/acme/linked.git//current?ref=v1`) } },
  ],
  ['export-ignore-in-git-module', ['git:ignored v1', 'tf:random 1.0.0']],
  ['submodule-in-git-module', ['git:super v1', 'tf:random 2.0.0']],
  ['provider-in-state', ['tf:null 2.0.0', 'tf:random 2.0.0'], {}],
  ['provider-in-state', ['tofu:null 2.0.0', 'tofu:random 2.0.0'], tofu],
  ['action-block', ['tf:null 2.0.0', 'tf:random 2.0.0'], { program: '' }], // older CLIs do not know the block
  ['provider-in-test-file', ['tofu:null 2.0.0', 'tofu:random 2.0.0'], tofu],
  ['provider-in-test-file', ['tf:null 2.0.0']],
  [
    'a mock in a test file',
    ['tofu:random 2.0.0'],
    { ...tofu, files: { 'main.tf': random, 'a.tftest.hcl': 'mock_provider "tls" {}\nrun "a" {}' } },
  ],
  ['module-build-metadata', ['tf:built/aws 2.0.0']],
  [
    'a version without its build metadata',
    ['tf:built/aws 2.1.0+b1'],
    { files: { 'main.tf': call('acme/built/aws', 'version = "2.1.0"') } },
  ],
  ['module-version-with-v', ['tf:net/aws 1.0.0']],
  ['variable-in-source', ['tofu:net/aws 1.0.0'], tofu],
  [
    'two calls with different inputs',
    ['tofu:net/aws 1.0.0', 'tofu:net/aws 1.1.0'],
    {
      ...tofu,
      files: { 'main.tf': call('./a', 'v = "1.0.0"') + call('./a', 'v = "1.1.0"', 'n'), 'a/main.tf': versioned },
    },
  ],
  [
    'named files of variables',
    ['tofu:net/aws 1.1.0'],
    {
      ...tofu,
      paths: ['.', '*.tfvars'],
      files: { 'main.tf': versioned, 'terraform.tfvars': 'v = "1.0.0"', 'a.auto.tfvars': 'v = "1.1.0"' },
    },
  ],
  ['child-with-tests', ['tf:null 2.0.0', 'tf:random 1.1.0', 'tf:random 2.0.0'], { in: 'app' }],
  ['hidden-module', ['tf:random 2.0.0']],
  ['backslash', ['tf:random 2.0.0']],
  [
    'stale-lock',
    ['tf:null 1.0.0'],
    { client: '', note: 'hashicorp/gone 1.0.0 is not available, but only the lock file names it' },
  ],
  ['links-to-parent', ['tf:null 2.0.0']],
  ['directory-named-tf', ['tf:null 2.0.0']],
  [
    'what macOS adds beside a lock file',
    ['tf:random 1.0.0'],
    { files: { 'main.tf': random, '.terraform.lock.hcl': lock('random'), '._.terraform.lock.hcl': '\0\x05\x16' } },
  ],
])('a freeze holds for %s', async ([name, stored, options = {}], { skip }) => {
  const { files, paths, client = 'terraform', program = 'terraform', note = '' } = options;
  skip(program === 'terraform' && inject('cli') !== program);
  const directory = files ? writeFiles(files) : copyInput(join(import.meta.dirname, 'inputs', name));
  const { job, answer } = await freeze(larder, await needsIn(directory, paths, client ? { client } : {}));
  expect(answer).toMatchObject({ missing: [], problems: [] });
  expect(shortNames(job.items.filter(({ state }) => state !== 'failed'))).toEqual(stored);
  expect(answer.notes.join()).toContain(note);
  if (!program) return;
  const { exitCode, output } = await initWith(program, join(directory, options.in ?? ''), larder);
  expect(exitCode, output).toBe(0);
});

test('a lock file that init would refuse is a gap', async () => {
  const mirror = await startLarder({ registry, config });
  const withHash = lock('random').replace('}', ` hashes = ["h1:${'A'.repeat(43)}="]\n}`);
  const directory = writeFiles({
    'other/main.tf': random,
    'other/.terraform.lock.hcl': withHash,
    'old/main.tf': requires('tls', '>= 2.0'),
    'old/.terraform.lock.hcl': lock('tls'),
  });
  const { answer } = await freeze(mirror, await needsIn(directory, ['.'], { client: 'terraform' }));
  expect(answer.missing).toMatchObject([
    {
      neededBy: ['old'],
      reason: expect.stringContaining('the lock file has 1.0.0, which the constraints do not allow'),
    },
    { neededBy: ['other'], reason: expect.stringContaining('the lock file has none of its hashes') },
  ]);
  const { exitCode, output } = await initWith(inject('cli'), join(directory, 'other'), mirror);
  expect(exitCode, output).toBe(1);
  expect(output.replace(/\s+/g, ' ')).toContain('match any of the checksums');
});
