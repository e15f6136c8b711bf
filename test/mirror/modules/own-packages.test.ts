// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are templates of HCL
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { list } from 'tar';
import { expect, test } from 'vitest';
import { checkOutModule } from '../../../src/kinds/modules/own/check-out.ts';
import { parseFile } from '../../../src/terraform/syntax/parse.ts';
import { repack } from '../../../src/upstream/archives/repack.ts';
import { GitRepositories } from '../../support/git-host.ts';
import { atEnd, temporaryDirectory } from '../../support/resources.ts';

const call = (source: string) => `module "m${source.length}" {\n  source = "${source}"\n}\n`;
const read = (path: string) => `output "o${path.length}" {\n  value = file("\${path.module}/${path}")\n}\n`;

/** A chain of calls in which each directory reads nine files: `count` directories and paths in all. */
function chainOf(count: number) {
  const files = { [`modules/chain-${count}/main.tf`]: call(`../../chain-${count}/0`) };
  for (let index = 0; index < count / 10; index++) {
    const paths = Array.from({ length: 9 }, (_, number) => `${index}-${number}.txt`);
    const next = index + 1 < count / 10 ? call(`../${index + 1}`) : '';
    files[`chain-${count}/${index}/main.tf`] = next + paths.map((path) => read(`../${path}`)).join('');
    for (const path of paths) files[`chain-${count}/${path}`] = '';
  }
  return files;
}

const repositories = new GitRepositories();
atEnd(() => repositories.remove());
const commit = repositories.commit('mono.git', {
  'main.tf': read('templates/top.tpl'),
  'top.auto.tfvars': 'secret',
  'templates/top.tpl': '',
  'live/prod/main.tf': '',
  'live/prod/secret.tfvars': 'secret',
  'live/prod/key.pem': 'secret',
  'shared/versions.tf': '# shared',
  'shared/policy.json': '{}',
  'shared/scripts/lib.sh': '',
  'shared/labels/main.tf': '',
  unrelated: `submodule ../missing.git ${'1'.repeat(40)}`,

  'modules/links/main.tf': '',
  'modules/links/examples/full/main.tf': '',
  'modules/links/examples/full/live': '-> ../../../../live/prod',
  'modules/links/examples/top': '-> ../../..',
  'modules/links/docs/key.pem': '-> ../../../live/prod/key.pem',
  'modules/links/live': '-> ../../live',
  'modules/links/prod.auto.tfvars': '-> ../../live/prod/secret.tfvars',
  'modules/links/values.txt': '-> ../../live/prod/secret.tfvars',

  'modules/fixtures/main.tf': '',
  'modules/fixtures/test-fixtures/main.tf': call('../../..') + call('../../../live/prod'),
  'modules/fixtures/_example/main.tf': call('../../../live/prod'),
  'modules/fixtures/modules/inner/examples/a/main.tf': call('../../../../../../live/prod'),

  'modules/wrapper/main.tf': call('../..'),

  'modules/nested/main.tf': '',
  'modules/nested/modules/inner/main.tf': call('../../../../shared/labels'),

  'modules/needs/main.tf': read('files/policy.json') + read('scripts/lib.sh') + call('./labels'),
  'modules/needs/versions.tf': '-> ../../shared/versions.tf',
  'modules/needs/files/policy.json': '-> ../../../shared/policy.json',
  'modules/needs/scripts': '-> ../../shared/scripts',
  'modules/needs/labels': '-> ../../shared/labels',

  'src/index.js': '',
  'src/examples/live': '-> ../../live',
  'modules/reads/main.tf': [
    'locals {',
    '  source = "${path.module}/../../src"',
    '  format = format("%s/../../shared/policy.json", path.module)',
    '  command = "${abspath(path.module)}/../../shared/scripts/lib.sh ${var.flag}"',
    '  computed = "${path.module}/../../templates/${var.name}.tpl" # "${path.module}/../../live"',
    '  /* "${path.module}/../../live" */',
    '  escaped = "$${path.module}/../../live"',
    '  output_path = "${path.module}/../../src.zip"',
    '  root = "${path.root}/../../live"',
    '}',
  ].join('\n'),
  'modules/reads/examples/a/main.tf': read('../../../../live/prod/key.pem'),
  'modules/reads/test-fixtures/main.tf': read('../../../live/prod/key.pem'),

  'modules/lacks/main.tf': [
    'locals {',
    '  top = "${path.module}/../.."',
    '  computed = "${path.module}/../${var.name}/main.tf"',
    '  missing = "${path.module}/../../build/code.zip"',
    '  outside = "${path.module}/../../../other"',
    '  parent = "${dirname(path.module)}/reads"',
    '}',
  ].join('\n'),
  ...chainOf(30),
  ...chainOf(300),

  'modules/loop/main.tf': read('a/x') + read('bb'),
  'modules/loop/a': '-> bb/c',
  'modules/loop/bb': '-> a/c',
});

/** Packs a module of the monorepo. Returns the names in its package, and what the log would say. */
async function pack(name: string, include: string[] = []) {
  const scratch = temporaryDirectory();
  const limits = { download: 1e6, unpacked: 1e6, files: 1_000, time: 60_000 };
  const extra: string[] = [];
  const omissions: string[] = [];
  const source = {
    include,
    url: new URL('https://git.example.test/mono.git'),
    revision: { directory: join(repositories.root, 'mono.git/.git'), commit },
    directory: `modules/${name}`,
    openSubmodule: () => Promise.reject(new Error('a submodule was fetched')),
    workers: { run: async (_task, file) => parseFile(file) },
    warn: (_message, { directories = [], paths = [] }) => {
      extra.push(...directories);
      omissions.push(...paths);
    },
  };
  const layout = await checkOutModule(source, { scratch, limits, signal: new AbortController().signal });
  const { leftOut } = await repack({ directory: scratch, limits, ...layout });
  const files: string[] = [];
  const onReadEntry = ({ path, type }) => type === 'File' && files.push(path.replace(`modules/${name}/`, './'));
  list({ sync: true, onReadEntry }).end(readFileSync(join(scratch, 'package.tar.gz')));
  return { files, leftOut: leftOut.map((path) => path.replace(`modules/${name}/`, './')), extra, omissions };
}

test('links that the module does not need take in nothing, and are reported', async () => {
  expect(await pack('links')).toEqual({
    files: ['./examples/full/main.tf', './main.tf'],
    leftOut: [
      './docs/key.pem',
      './examples/full/live',
      './examples/top',
      './live',
      './prod.auto.tfvars',
      './values.txt',
    ],
    extra: [],
    omissions: [],
  });
});

test('the calls of examples and fixtures take in nothing, whatever their directories are named', async () => {
  expect((await pack('fixtures')).files).toEqual([
    './_example/main.tf',
    './main.tf',
    './modules/inner/examples/a/main.tf',
    './test-fixtures/main.tf',
  ]);
});

test('a call to the top takes in the module there and what it reads, not the monorepo', async () => {
  expect((await pack('wrapper')).files).toEqual(['main.tf', './main.tf', 'templates/top.tpl']);
});

test('what only a nested module calls is packed and reported', async () => {
  expect(await pack('nested')).toEqual({
    files: ['./main.tf', './modules/inner/main.tf', 'shared/labels/main.tf'],
    leftOut: [],
    extra: ['shared/labels'],
    omissions: [],
  });
});

test('the links that the module reads or calls are replaced by their targets', async () => {
  expect(await pack('needs')).toEqual({
    files: ['./files/policy.json', './labels/main.tf', './main.tf', './scripts/lib.sh', './versions.tf'],
    leftOut: [],
    extra: [],
    omissions: [],
  });
});

test('links that lead to each other are left out', async () => {
  expect(await pack('loop')).toMatchObject({ files: ['./main.tf'], leftOut: ['./a', './bb'] });
});

test('the paths that a module names are packed, but not those of its comments, examples and fixtures', async () => {
  expect(await pack('reads')).toEqual({
    files: [
      './examples/a/main.tf',
      './main.tf',
      './test-fixtures/main.tf',
      'shared/policy.json',
      'shared/scripts/lib.sh',
      'src/index.js',
      'templates/top.tpl',
    ],
    leftOut: ['src/examples/live'],
    extra: [],
    omissions: [],
  });
});

test('a path that cannot be followed takes in nothing, and is named with its line', async () => {
  const { files, omissions } = await pack('lacks', ['./shared/labels/', 'go.mod']);
  expect(files).toEqual(['.larder-omissions.json', './main.tf', 'shared/labels/main.tf']);
  expect(omissions).toEqual([
    'the setting include names go.mod, which the commit does not have',
    expect.stringMatching(/^modules\/lacks\/main.tf:2 names the whole repository, .* include$/),
    expect.stringMatching(/^modules\/lacks\/main.tf:3 names a computed path in modules, .* include$/),
    'modules/lacks/main.tf:4 names build/code.zip, which the commit does not have',
    'modules/lacks/main.tf:5 names a path outside the repository',
    expect.stringMatching(/^modules\/lacks\/main.tf:6 names a computed path in modules, /),
  ]);
});

test.for([30, 300])(
  'for %i directories and paths, git lists the commit twice and reads each directory once',
  async (count) => {
    const started = [];
    const note = ({ process }) => started.push(process);
    subscribe('child_process', note);
    const { files } = await pack(`chain-${count}`).finally(() => unsubscribe('child_process', note));
    expect(files).toHaveLength(count + 1);
    const commands = started.map(({ spawnargs }) => spawnargs[2]);
    expect(commands.filter((command) => command === 'ls-tree')).toHaveLength(2);
    expect(commands).toHaveLength(count / 10 + 6);
  },
);
