import { expect } from 'vitest';
import { openPage } from '../../support/browser.ts';
import { GitHub, toolSettings } from '../../support/github.ts';
import { startLarder } from '../../support/larder.ts';
import { startRegistry } from '../../support/registry.ts';
import { testWith } from '../../support/resources.ts';

const test = testWith('chromium');

const registry = await startRegistry();
const larder = await startLarder({ registry, config: { tools: toolSettings(['acme/*']) } });

test('a tool is found by its kind, and its page has a command and says what is not verified', async () => {
  await new GitHub(registry).tool('acme/deployer', '1.0.0', { checksums: false, digests: false });
  const path = '/tools/github.com/acme/deployer/releases/download/v1.0.0/deployer_1.0.0_linux_amd64.tar.gz';
  await larder.get(path);
  await larder.stored(1);

  const page = await openPage(`${larder.url}/#/browse`);
  await page.getByText('Tools', { exact: true }).click();
  await page.getByRole('link', { name: 'acme/deployer' }).click();
  expect(await page.getByRole('row', { name: 'linux_amd64' }).textContent()).toMatch(/stored.*not verified/);
  await page.getByRole('button', { name: 'Copy command' }).click();
  expect(await page.evaluate('navigator.clipboard.readText()')).toBe(`curl -fLO ${larder.url}${path}\n`);
});
