// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are templates of HCL
/** The paths of a monorepo, asked over HTTP: how its directories are spelled, and what its packages lack. */
import { expect, test } from 'vitest';
import { warm } from '../../support/freeze.ts';
import { startInProcess } from '../../support/in-process.ts';
import { askAsReader, download, GIT_HOST, startCompanyGit } from '../../support/own-modules.ts';

const { repositories, startOwn } = await startCompanyGit(startInProcess);
const files = {
  'Azure/SqlServer/main.tf': '# sql',
  'Azure/sqlserver.md': '',
  'Azure/Twin/main.tf': '# upper',
  'Azure/twin/main.tf': '# lower',
  'Azure/build/main.tf': 'locals {\n  top = "${path.module}/../.."\n}\n',
  'Azure/teams/main.tf':
    'locals {\n  in = file("${path.module}/../../go.mod")\n  out = "${path.module}/../../out/a.zip"\n}\n',
  'go.mod': '',
};
repositories.commit('paths.git', files, 'v1.0.0');
const settings = { repository: `${GIT_HOST}/paths.git`, directory: '{system}/{name}' };
const larder = await startOwn({
  namespaces: {
    part: settings,
    whole: { ...settings, include: ['.'] },
  },
});
const describeVersion = (module) => larder.admin('GET', `/release?address=${larder.name}/${module}&version=1.0.0`);

test('a directory is found in any case, and the exact spelling comes first', async () => {
  expect(await download(larder, 'part/SqlServer/azure', '1.0.0')).toMatchObject({
    subdir: 'Azure/SqlServer',
    files: { 'Azure/SqlServer/main.tf': '# sql' },
  });
  expect((await download(larder, 'part/Twin/azure', '1.0.0')).subdir).toBe('Azure/twin');
});

test.for([
  ['part/nfs/file-system', 'only letters and digits in the last part of an address, so write file-system into'],
  ['part/größe/azure', 'only letters and digits in the name of a module'],
  ['part/other/azure', 'with the directory azure/other'],
])('the 404 for %s says why', async ([module, reason]) => {
  const { status, body } = await askAsReader(larder, encodeURI(`${module}/versions`));
  expect(status).toBe(404);
  expect(`${body}`).toContain(reason);
});

test('the log and the page name a path to the whole repository, which only include packs', async () => {
  const warning = 'Azure/build/main.tf:2 names the whole repository';
  await download(larder, 'part/build/azure', '1.0.0');
  expect(larder.log).toContain(warning);
  await expect
    .poll(() => describeVersion('part/build/azure'))
    .toHaveProperty('warnings', [expect.stringContaining(warning)]);

  expect((await download(larder, 'whole/build/azure', '1.0.0')).files).toEqual(files);
  await expect
    .poll(() => describeVersion('whole/build/azure'))
    .toMatchObject({ sha256: expect.any(String), warnings: [] });
});

const findGaps = (path, text) => larder.admin('POST', '/gaps', { files: [{ path, text }], client: 'opentofu' });

test('warm and gaps give no yes for a package that lacks what its module reads', async () => {
  const call = (namespace) => `module "a" { source = "${larder.name}/${namespace}/build/azure" }`;
  const needs = { modules: ['part', 'whole'].map((namespace) => `${larder.name}/${namespace}/build/azure`) };
  const problem = {
    file: `${larder.name}/part/build/azure 1.0.0/Azure/build/main.tf`,
    line: 2,
    message: expect.stringMatching(/names the whole repository.*setting include, and then purge this version/),
  };
  expect((await warm(larder, needs)).problems).toEqual([problem]);
  expect(await findGaps('main.tf', call('part'))).toMatchObject({ missing: [], problems: [problem] });
  expect(await findGaps('main.tf', call('whole'))).toMatchObject({ missing: [], problems: [] });
});

test('doctor repeats what the package of the highest version lacks', async () => {
  await warm(larder, { modules: [`${larder.name}/part/build/azure`] });
  const examine = async (module) => (await larder.command(['doctor', `${larder.name}/${module}`])).output;
  expect(await examine('part/build/azure')).toMatch(/warning.*in 1\.0\.0, Azure\/build\/main\.tf:2 names the whole/);
  expect(await examine('whole/twin/azure')).toMatch(/not checked.*the highest version is not stored/);
});

test('gaps names the files that Terragrunt drops for a tfr:// source, and notes what git lacks too', async () => {
  const source = `${larder.name}/part/teams/azure`;
  await warm(larder, { modules: [source] });
  const note = expect.stringContaining('Azure/teams/main.tf:3 names out/a.zip, which the commit does not have');
  expect(await findGaps('main.tf', `module "a" { source = "${source}" }`)).toMatchObject({
    problems: [],
    notes: expect.arrayContaining([note]),
  });
  expect((await findGaps('terragrunt.hcl', `terraform { source = "tfr://${source}" }`)).problems).toEqual([
    {
      file: `${source} 1.0.0/Azure/teams/main.tf`,
      line: 2,
      message: expect.stringContaining('Terragrunt keeps only Azure/teams of the package, so ../../go.mod is missing'),
    },
  ]);
});
