// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are templates of HCL
import { beforeAll, expect } from 'vitest';
import { writeFiles } from '../support/freeze.ts';
import { download, MONOREPO } from '../support/own-modules.ts';
import { startWithReleases } from '../support/own-modules-clients.ts';
import { testWith } from '../support/resources.ts';

const test = testWith('terraform');

let world: Awaited<ReturnType<typeof startWithReleases>>;
beforeAll(async () => {
  world = await startWithReleases();
});

test('terraform plans a module that reads files outside its directory, and one with capitals in its directory', async () => {
  const { repositories, git, larder, run } = world;
  const files = {
    'modules/shared/policy.tftpl': 'team ${team} may read',
    'modules/teams/main.tf': [
      'output "policy" { value = templatefile("${path.module}/../shared/policy.tftpl", { team = "blue" }) }',
      'output "code" { value = file("${path.module}/../../src/index.js") }',
    ].join('\n'),
    'src/index.js': 'exports.handler = () => 1;',
    'modules/SqlServer/main.tf': 'output "name" { value = "sql" }',
  };
  repositories.commit(MONOREPO, files, 'modules/teams/v1.0.0');
  git(MONOREPO, ['tag', 'modules/sqlserver/v1.0.0']);
  const use = (name) =>
    `module "${name}" { source = "${larder.name}/infra/${name}/aws" }\noutput "${name}" { value = module.${name} }\n`;
  const directory = writeFiles({ 'main.tf': use('teams') + use('SqlServer') });
  await run(['terraform', 'init', '-no-color'], directory);
  const plan = await run(['terraform', 'plan', '-no-color'], directory);
  expect(plan).toMatch(/policy += "team blue may read"/);
  expect(plan).toContain('"exports.handler = () => 1;"');
  expect(plan).toMatch(/name += "sql"/);
});

test('a configuration file in Git LFS is read for its paths', async () => {
  const { repositories, larder } = world;
  const files = {
    '.gitattributes': '*.json filter=lfs\n',
    'modules/large/main.tf.json': repositories.pointer('{ "locals": { "a": "${path.module}/../../data.json" } }'),
    'data.json': repositories.pointer('[1]'),
  };
  repositories.commit(MONOREPO, files, 'modules/large/v1.0.0');
  await larder.admin('POST', '/refresh?module=infra/large/aws');
  expect((await download(larder, 'infra/large/aws', '1.0.0')).files['data.json']).toBe('[1]');
});
