/** `warm`, `gaps` and `--install` choose what tfenv and tenv would. */
import { expect, test } from 'vitest';
import { gaps, needsIn, startUpstreams, warm, writeFiles } from '../../support/freeze.ts';
import { startInProcess } from '../../support/in-process.ts';

const { registry, config } = await startUpstreams();
await registry.cli('terraform', ['1.7.0', '1.7.1', '1.7.5', '1.11.7', '1.12.0-rc1']);
const settings = { registry, config: { ...config, warm: { platforms: ['linux_amd64'] } } };
const larder = await startInProcess(settings);

const requiring = (constraints: string) => `terraform {\n  required_version = "${constraints}"\n}\n`;
const versionsOf = (items) => items.map(({ subject }) => subject.version).sort();
const install = async (body: string) =>
  `${(await larder.get('/setup/tools?format=.terraform-version', { method: 'POST', body })).body}`;

test.for([
  ['latest:^1.7', '', '1.7.5'],
  ['latest:1.7', '', '1.11.7'],
  ['latest:^1\\.[[:digit:]]\\+\\.[0-9]\\+$', '', '1.11.7'],
  ['latest:^1.12', '', '1.12.0-rc1'],
  ['latest-pre', '', '1.12.0-rc1'],
  ['min:^1.7', '', '1.7.0'],
  ['latest-allowed', '~> 1.7.1', '1.7.5'],
  ['latest-allowed', '', '1.11.7'],
  ['min-required', '~> 1.7.1', '1.7.1'],
  ['min-required', '< 2.0, >= 1.7', '1.7.0'],
  ['min-required', '> 1.7.1', '1.7.5'],
])('%s with the required_version "%s" is %s', async ([text, required, version]) => {
  const directory = writeFiles({ '.terraform-version': `${text}\n`, 'main.tf': required && requiring(required) });
  const { items, problems } = await warm(larder, await needsIn(directory));
  expect(problems).toEqual([]);
  expect(versionsOf(items)).toEqual([version]);
  const appended = required && `required_version = "${required}"\n`;
  expect(await install(`${text}\n${appended}`)).toBe(`cli terraform ${version}\n`);
});

test('min-required needs that very version for each root module, and none for a module that they call', async () => {
  const fresh = await startInProcess(settings);
  await warm(fresh, { clis: ['terraform 1.7.5'] });
  await fresh.admin('PUT', '/seal', { sealed: true });
  const directory = writeFiles({
    '.terraform-version': 'min-required',
    'a/main.tf': `${requiring('>= 1.7.1')}module "m" {\n  source = "../m"\n}\n`,
    'b/main.tf': requiring('>= 1.7.5'),
    'm/main.tf': requiring('>= 0.13'),
  });
  const { missing } = await gaps(fresh, await needsIn(directory));
  expect(missing).toMatchObject([{ subject: { constraints: ['1.7.1'] } }]);
});

test('an expression that would backtrack for ever is answered, and one that needs backtracking is refused', async () => {
  const backtracking = `latest:${'(.*)*'.repeat(19)}x`;
  expect(await install(backtracking)).toMatch(/^error terraform cannot install .*no such version/);
  expect(await install('latest:(1)\\1')).toMatch(/^error terraform .* is no version of terraform/);
  const { missing } = await gaps(larder, await needsIn(writeFiles({ '.terraform-version': backtracking })));
  expect(missing).toMatchObject([{ reason: expect.stringContaining(`that satisfies ${backtracking}`) }]);
});

test('every program that is not mirrored is named', async () => {
  const names = Array.from({ length: 25 }, (_, index) => `program${index}`);
  const directory = writeFiles({ '.tool-versions': names.map((name) => `${name} 1\n`).join('') });
  const { notes } = await gaps(larder, await needsIn(directory));
  expect(notes.join().match(/program\d+/g)).toEqual(names);
});
