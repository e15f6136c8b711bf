import { expect } from 'vitest';
import { openPage } from '../../support/browser.ts';
import { LARDER_ADMIN_TOKEN } from '../../support/larder.ts';
import { listVersions, startCompanyGit } from '../../support/own-modules.ts';
import { testWith } from '../../support/resources.ts';

const test = testWith('chromium');

test('the page Cooldown lists a held version of an own module until it is let in', async () => {
  const { repositories, startOwn } = await startCompanyGit();
  const larder = await startOwn({ cooldown: '7d' });
  repositories.commit('platform/terraform-aws-net.git', { 'main.tf': '' }, 'v1.0.0');
  await larder.admin('POST', '/refresh?module=platform/net/aws');
  const release = `${larder.name}/platform/net/aws 1.0.0`;

  const page = await openPage(`${larder.url}/#token=${LARDER_ADMIN_TOKEN}`);
  await page.getByRole('link', { name: 'Cooldown' }).click();
  const row = page.getByRole('row', { name: /platform\/net\/aws.* 1\.0\.0 .*Select/ });
  const until = Date.parse(await row.locator('time').getAttribute('datetime'));
  expect((until - Date.now()) / 86_400_000).toBeCloseTo(7, 1);
  await page.getByText('held back until they are 7 days old').waitFor();

  await row.getByRole('button').click();
  expect(await page.getByLabel('Version').inputValue()).toBe(release);
  await page.keyboard.press('Enter');
  await row.waitFor({ state: 'detached' });
  expect(await listVersions(larder, 'platform/net/aws')).toEqual(['1.0.0']);
});
