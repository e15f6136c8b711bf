import { expect } from 'vitest';
import { openPage } from '../../support/browser.ts';
import { GitHub, toolSettings } from '../../support/github.ts';
import { startLarder } from '../../support/larder.ts';
import { startRegistry } from '../../support/registry.ts';
import { testWith } from '../../support/resources.ts';

const test = testWith('chromium');

const registry = await startRegistry();
const larder = await startLarder({
  registry,
  config: { tools: toolSettings(['acme/*']), freshness: { versions: '0s' } },
});

test('a tool is found by its kind, and its page has a command and says what is not verified or withdrawn', async () => {
  const github = new GitHub(registry);
  await github.tool('acme/deployer', '1.0.0', { checksums: false, digests: false });
  const path = '/tools/github.com/acme/deployer/releases/download/v1.0.0/deployer_1.0.0_linux_amd64.tar.gz';
  await larder.get(path);
  await larder.stored(1);

  const page = await openPage(`${larder.url}/#/browse`);
  await page.getByText('Tools', { exact: true }).click();
  await page.getByRole('link', { name: 'acme/deployer' }).click();
  expect(await page.getByRole('row', { name: 'linux_amd64' }).textContent()).toMatch(/cached.*not verified/);
  await page.getByRole('button', { name: 'Copy command' }).click();
  expect(await page.evaluate('navigator.clipboard.readText()')).toBe(`curl -fLO ${larder.url}${path}\n`);

  await github.tool('acme/deployer', '0.9.0');
  github.remove('acme/deployer', 'v1.0.0');
  await larder.get('/tools/api.github.com/repos/acme/deployer/releases');
  await page.reload();
  await page.getByRole('button', { name: /1\.0\.0 withdrawn cached/ }).click();
  expect(await page.getByText('The publisher has withdrawn').textContent()).toContain('this exact version');
});
