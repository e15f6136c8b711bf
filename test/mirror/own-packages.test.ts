import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { list } from 'tar';
import { expect, test } from 'vitest';
import { checkOutModule } from '../../src/kinds/modules/own/check-out.ts';
import { parseFile } from '../../src/terraform/parse.ts';
import { repack } from '../../src/upstream/repack.ts';
import { GitRepositories } from '../support/git-host.ts';
import { atEnd, temporaryDirectory } from '../support/resources.ts';

const call = (source: string) => `module "m${source.length}" {\n  source = "${source}"\n}\n`;
const read = (path: string) => `output "o${path.length}" {\n  value = file("\${path.module}/${path}")\n}\n`;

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

  'modules/loop/main.tf': read('a/x') + read('bb'),
  'modules/loop/a': '-> bb/c',
  'modules/loop/bb': '-> a/c',
});

/** Packs a module of the monorepo. Returns the names in its package, and what the log would say. */
async function pack(name: string) {
  const scratch = temporaryDirectory();
  const limits = { download: 1e6, unpacked: 1e6, files: 1_000, time: 60_000 };
  const extra: string[] = [];
  const source = {
    url: new URL('https://git.example.test/mono.git'),
    revision: { directory: join(repositories.root, 'mono.git/.git'), commit },
    directory: `modules/${name}`,
    openSubmodule: () => Promise.reject(new Error('a submodule was fetched')),
    workers: { run: async (_task, file) => parseFile(file) },
    onExtraDirectories: (directories) => extra.push(...directories),
  };
  const layout = await checkOutModule(source, { scratch, limits, signal: new AbortController().signal });
  const { leftOut } = await repack({ directory: scratch, limits, ...layout });
  const files: string[] = [];
  const onReadEntry = ({ path, type }) => type === 'File' && files.push(path.replace(`modules/${name}/`, './'));
  list({ sync: true, onReadEntry }).end(readFileSync(join(scratch, 'package.tar.gz')));
  return { files, leftOut: leftOut.map((path) => path.replace(`modules/${name}/`, './')), extra };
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
  });
});

test('the links that the module reads or calls are replaced by their targets', async () => {
  expect(await pack('needs')).toEqual({
    files: ['./files/policy.json', './labels/main.tf', './main.tf', './scripts/lib.sh', './versions.tf'],
    leftOut: [],
    extra: [],
  });
});

test('links that lead to each other are left out', async () => {
  expect(await pack('loop')).toMatchObject({ files: ['./main.tf'], leftOut: ['./a', './bb'] });
});
