/** The search and the pages of releases, as a developer sees them. */

import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { expect } from 'vitest';
import { installProvider } from '../../support/as-client.ts';
import { openPage } from '../../support/browser.ts';
import { GitHub, toolSettings } from '../../support/github.ts';
import { LARDER_ADMIN_TOKEN, startLarder } from '../../support/larder.ts';
import { MONOREPO, READER_TOKEN, startCompanyGit } from '../../support/own-modules.ts';
import { writeRelease } from '../../support/own-providers.ts';
import { testWith } from '../../support/resources.ts';

const test = testWith('chromium');

const [TERRAFORM, OPENTOFU] = ['registry.terraform.io', 'registry.opentofu.org'];
const README = `---
owner: platform
---
# Labels

[![Build](build.svg)](https://ci.example.test/)![License](license.svg)
`;

const { registry, repositories, startOwn } = await startCompanyGit(startLarder);
repositories.commit(
  MONOREPO,
  { 'modules/labels/main.tf': '', 'modules/labels/README.md': README },
  'modules/labels/v1.0.0',
);
const larder = await startOwn({
  tools: toolSettings(['acme/*']),
  providers: { namespaces: { 'terraform.local/tools': {} } },
});
registry.provider(`${TERRAFORM}/acme/cloud`, { versions: ['1.0.0', '1.1.0', '1.2.0'] });
registry.provider(`${OPENTOFU}/acme/cloud`, { versions: ['1.0.0', '1.1.0', '1.2.0'] });
registry.provider(`${OPENTOFU}/acme/auth`);
for (const address of [`${TERRAFORM}/acme/cloud`, `${OPENTOFU}/acme/cloud`, `${OPENTOFU}/acme/auth`])
  await installProvider(larder, address, '1.0.0');
await larder.stored(3);
await larder.admin('PUT', '/blocks', { patterns: ['*/acme/cloud 1.2.0'], reason: 'it is broken' });

test('the bar finds a module that is only tagged, but not before the reader has signed in', async () => {
  const page = await openPage(`${larder.url}/#/connect`);
  await page.getByRole('searchbox').fill('labels');
  await page.keyboard.press('Enter');
  await page.getByText('Nothing matches').waitFor();
  await page.getByRole('main').getByRole('link', { name: 'Sign in' }).click();
  await page.getByLabel('Token').fill(READER_TOKEN);
  await page.keyboard.press('Enter');
  await page.getByRole('link', { name: 'infra/labels/aws' }).click();
  await page.getByRole('heading', { name: 'Labels', exact: true }).waitFor();
  expect(await page.getByRole('article').textContent()).toMatch(/^Labels\s+Build\s+License\s*$/);
});

test('the address of the page Stored opens Browse, which filters and sorts', async () => {
  const page = await openPage(`${larder.url}/#token=${LARDER_ADMIN_TOKEN}`);
  await page.getByRole('button', { name: 'Sign out' }).waitFor();
  await page.goto(`${larder.url}/#/stored?query=acme`);
  const names = () => page.locator('.results .name a').allInnerTexts();
  await page.getByRole('button', { name: 'Downloads' }).click();
  await expect.poll(names).toEqual(['acme/cloud', 'acme/auth']);
  await page.getByRole('button', { name: 'Updated' }).click();
  await expect.poll(names).toEqual(['acme/auth', 'acme/cloud']);
  await page.getByRole('searchbox').fill('');
  await page.getByLabel('Only our own').check();
  await expect.poll(names).toEqual(['infra/labels/aws']);
});

test('Browse shows the newest cached version that is not blocked', async () => {
  registry.provider(`${OPENTOFU}/other/dns`, { versions: ['1.0.0', '1.1.0'] });
  for (const version of ['1.0.0', '1.1.0']) await installProvider(larder, `${OPENTOFU}/other/dns`, version);
  await larder.admin('PUT', '/blocks', { patterns: ['*/other/dns 1.1.0'], reason: 'it is broken' });
  const search = () => larder.admin('GET', '/search?catalog=true&query=other/dns');
  await expect.poll(search).toMatchObject({ items: [{ versions: 2, latest: { version: '1.0.0' } }] });
});

test('an own module that an operator removes stays removed', async () => {
  const page = await openPage(`${larder.url}/#token=${LARDER_ADMIN_TOKEN}`);
  await page.getByRole('button', { name: 'Sign out' }).waitFor();
  await page.goto(`${larder.url}/#/browse/${larder.name}/infra/labels/aws`);
  await page.getByRole('heading', { name: 'Labels', exact: true }).waitFor();
  page.on('dialog', (dialog) => dialog.accept());
  await page.getByRole('button', { name: 'Remove' }).click();
  await page.getByRole('button', { name: 'Fetch this version' }).click({ trial: true }); // disabled while it fetches
  await page.getByText(/not cached$/).waitFor();
});

test('the button Remove warns that an own provider may be the only copy', async () => {
  await larder.command(['publish', 'tools', writeRelease('widget').directory]);
  const page = await openPage(`${larder.url}/#token=${LARDER_ADMIN_TOKEN}`);
  await page.getByRole('button', { name: 'Sign out' }).waitFor();
  await page.goto(`${larder.url}/#/browse/terraform.local/tools/widget`);
  const asked = page.waitForEvent('dialog');
  const clicked = page.getByRole('button', { name: 'Remove' }).click();
  const dialog = await asked;
  expect(dialog.message()).toContain('this may be its only copy');
  await dialog.dismiss();
  await clicked;
  expect((await larder.command(['ls'])).output).toContain('tools/widget');
});

test('the manual names this mirror, except where it describes another one', async () => {
  const page = await openPage(`${larder.url}/#/manual/docs/clients`);
  await page.getByText(`curl -fsS https://${larder.name}/setup.sh | sh`).waitFor();
  expect(await page.getByRole('article').textContent()).not.toMatch(/larder.corp.example(?!:8443)/);
  await page.goto(`${larder.url}/#/manual/docs/air-gap`);
  await page.getByText('registry: larder.corp.example').first().waitFor();
});

test('a page opens on the newest version that is offered, and links to the documentation at both registries', async () => {
  const page = await openPage(`${larder.url}/#/browse/${OPENTOFU}/acme/cloud`);
  await page.getByRole('heading', { name: 'Version 1.1.0' }).waitFor();
  const links = ['OpenTofu docs', 'Terraform docs', 'Repository', 'Source at v1.1.0'];
  expect(await page.locator('.links a').allInnerTexts()).toEqual(links);
  await page.getByRole('button', { name: '1.2.0 blocked' }).click();
  await page.getByText(/^acme\/cloud 1\.2\.0 is blocked: it is broken/).waitFor();
  expect(await page.locator('.snippet').count()).toBe(0);
});

test.for([
  ['light', 400],
  ['dark', 1280],
] as const)('the catalog can be read and used by everybody (%s, %d px)', async ([colorScheme, width]) => {
  await new GitHub(registry).tool('acme/deployer', '1.0.0');
  const pages = {
    [`token=${LARDER_ADMIN_TOKEN}`]: 'Your computer',
    '/browse': 'infra/labels/aws',
    [`/browse/${OPENTOFU}/acme/cloud?version=1.0.0`]: 'Signed with the key',
    [`/browse/${OPENTOFU}/acme/cloud?version=1.2.0`]: 'it is broken',
    '/browse/github.com/acme/deployer': 'Release notes',
  };
  const page = await openPage(larder.url, { colorScheme, viewport: { width, height: 800 } });
  await page.evaluate(readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8'));
  for (const [path, text] of Object.entries(pages)) {
    await page.evaluate(`location.hash = '#${path}'`);
    await page.getByText(text).first().waitFor();
    const { violations } = await page.evaluate<{ violations: { id: string; impact: string }[] }>('axe.run()');
    const serious = violations.filter(({ impact }) => impact === 'serious' || impact === 'critical');
    expect.soft(serious, path).toEqual([]);
    expect.soft(await page.evaluate('document.documentElement.scrollWidth'), path).toBeLessThanOrEqual(width);
  }
});
