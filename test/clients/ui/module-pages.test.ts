import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { beforeAll, expect, vi } from 'vitest';
import { openPage } from '../../support/browser.ts';
import { startLarder } from '../../support/larder.ts';
import { READER_TOKEN, startCompanyGit } from '../../support/own-modules.ts';
import { testWith } from '../../support/resources.ts';
import { zip } from '../../support/zip.ts';

const test = testWith('chromium');
const NET = 'registry.terraform.io/acme/net/aws';
const MARKUP = '<img src=x onerror=window.hasRun=true>';
const FENCE = '```';

const FILES = {
  'README.md': `# Net

Creates subnets, \`${MARKUP}\`. See [the peer](./modules/peer/README.md) and [the rest](//other.example.test/modules/peer).

<p class="notice bad">Plain</p>

> [!WARNING]
> It is old.

${FENCE}hcl
# A comment
name = "${MARKUP}"
${FENCE}`,
  'main.tf': `
    variable "name" {
      type        = string
      description = "Of the net, ${MARKUP}"
    }
    variable "rules" {
      type = list(object({
        ${Array.from({ length: 10 }, (_, index) => `port_${index} = optional(number) # ${'long '.repeat(30)}`).join('\n')}
      }))
      default   = [{ label = "${MARKUP}" }]
      sensitive = true
    }
    output "id" { value = 1 }
    resource "aws_vpc" "this" {}`,
  'modules/peer/main.tf': 'variable "peer_id" { type = number }',
  'modules/broken/main.tf': 'variable "lost" {',
  [`examples/${MARKUP}/main.tf`]: `# ${MARKUP}\nmodule "net" { source = "../.." }`,
};

const { registry, repositories, git, startOwn } = await startCompanyGit();
const larder = await startLarder({ registry });

beforeAll(async () => {
  const source = registry.serve('https://files.example.test/net.zip', zip(FILES));
  for (const address of [NET, 'registry.opentofu.org/acme/net/aws']) {
    registry.module(address, { '0.9.0': source, '1.0.0': source }, { '0.9.0': new Date('2019-05-06T12:00:00Z') });
    await larder.admin('POST', '/contents', { address, version: '1.0.0' });
  }
  await vi.waitUntil(async () => (await larder.admin('GET', '/search?descriptions=true')).undescribed === 0, 30_000);
});

test("a developer finds a module by its description and reads it, and the publisher's text stays text", async () => {
  const page = await openPage(`${larder.url}/#/browse?query=subnets`, { bypassCSP: true });
  const open = (name: string) => page.getByRole('button', { name }).click();
  const expectText = async (text: string) => {
    await page.getByText(text).first().waitFor();
    expect(await page.locator('main img').count()).toBe(0);
  };
  await expectText(`Creates subnets, ${MARKUP}`);
  expect(await page.getByRole('link', { name: 'acme/net/aws' }).count()).toBe(1);
  await page.goto(`${larder.url}/#/browse/${NET}`);

  await expectText(`name = "${MARKUP}"`);
  expect(await page.locator('.snippet pre').textContent()).toContain('source  = "acme/net/aws"'); // both registries have it
  expect(await page.locator('article .token-string').textContent()).toBe(`"${MARKUP}"`);
  expect(await page.locator('blockquote p').textContent()).toBe('Warning:\nIt is old.');
  expect(await page.locator('article .notice').count()).toBe(0);
  expect(await page.locator('article a').allTextContents()).toEqual(['the peer']);
  expect(await page.locator('.snippet pre').textContent()).toContain('name = ""');

  await open('Inputs 2');
  await expectText(`Of the net, ${MARKUP}`);
  await page.getByLabel('Filter inputs').fill('RULES');
  await expectText('1 of 2 inputs');
  await expectText(`label = "${MARKUP}"`);
  await page.getByText('12 lines').click();
  await expectText('port_9');

  await open('README');
  await page.getByRole('link', { name: 'the peer' }).click();
  await expectText('"acme/net/aws//modules/peer"');
  await expectText('peer_id = 0');
  await open('Examples');
  await page.getByRole('link', { name: MARKUP }).click();
  await expectText(`# ${MARKUP}`);
  expect(await page.evaluate('window.hasRun')).toBeUndefined();
});

test('a file that cannot be parsed is reported, and is not "no inputs"', async () => {
  const page = await openPage(`${larder.url}/#/browse/${NET}?directory=modules/broken&tab=inputs`);
  await page.getByText('The inputs are not known').waitFor();
  expect(await page.getByRole('alert').textContent()).toMatch(/^modules\/broken\/main\.tf:1: /);
});

test('a reader filters the versions, sees their dates, and fetches one that is not stored', async () => {
  const page = await openPage(`${larder.url}/#/browse/${NET}`, { locale: 'en-US', timezoneId: 'UTC' });
  await page.getByLabel('Filter versions').fill('0.9');
  await expect.poll(() => page.locator('.versions li').allInnerTexts()).toEqual(['0.9.0\nMay 6, 2019']);
  await page.getByRole('button', { name: '0.9.0' }).click();
  await page.getByText('This version is not cached').waitFor();
  await page.getByRole('button', { name: 'Fetch this version' }).click();
  await page.getByRole('heading', { name: 'Net', exact: true }).waitFor();
});

test('an own module needs a sign-in, and shows its source, its commit and a moved tag', async () => {
  const own = await startOwn({ freshness: { versions: '1s' } });
  const [address, repository] = [`${own.name}/platform/queue/aws`, 'platform/terraform-aws-queue.git'];
  const commit = repositories.commit(repository, { 'main.tf': 'variable "topic" { type = string }' }, 'v1.0.0');
  await own.admin('POST', '/contents', { address, version: '1.0.0' });
  repositories.commit(repository, { 'main.tf': 'variable "other" {}' }, 'later');
  git(repository, ['tag', '--force', 'v1.0.0', 'later^{}']);
  await expect.poll(async () => (await own.admin('GET', `/versions?address=${address}`)).warnings).toHaveLength(1);
  expect(await own.get('/admin/search?descriptions=true').then((answer) => answer.json())).toMatchObject({ total: 0 });

  const list = await openPage(`${own.url}/#/browse`, {}, { isOwn: false });
  await list.getByText("Sign in to see your company's own modules").waitFor();

  const page = await openPage(`${own.url}/#/browse/${address}`, {}, { isOwn: false }); // the browser logs the 401
  await page.getByRole('main').getByRole('link', { name: 'Sign in' }).click();
  await page.getByLabel('Token').fill(READER_TOKEN);
  await page.keyboard.press('Enter');
  await page.getByText('topic = ""').waitFor();
  expect(await page.locator('.snippet pre').textContent()).toContain(`source  = "${address}"`);
  expect(await page.getByRole('link', { name: `Commit ${commit.slice(0, 7)}` }).getAttribute('href')).toBe(
    `https://git.example.test/platform/terraform-aws-queue/commit/${commit}`,
  );
  expect(await page.locator('.notice').allTextContents()).toEqual([expect.stringContaining('v1.0.0')]);
  await page.locator('.versions time').waitFor();
});

test.for([
  ['light', 1280],
  ['dark', 400],
] as const)('every part of a module can be read and used by everybody (%s, %d px)', async ([colorScheme, width]) => {
  const views = {
    '': 'A comment',
    'tab=inputs': 'Of the net',
    'tab=outputs': '1 output',
    'tab=requirements': 'hashicorp/aws',
    'tab=submodules': 'modules/peer',
    'directory=modules/broken': 'Some files could not be read',
    [`directory=${encodeURIComponent(`examples/${MARKUP}`)}`]: 'source = "../.."',
  };
  const page = await openPage(larder.url, { colorScheme, viewport: { width, height: 800 } });
  await page.evaluate(readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8'));
  const paths = Object.entries(views).map(([query, text]) => [`/${NET}?version=1.0.0&${query}`, text]);
  for (const [path = '', text = ''] of [['', 'Creates subnets'], ...paths]) {
    await page.evaluate(`location.hash = '#/browse${path}'`);
    await page.getByText(text).first().waitFor();
    const { violations } = await page.evaluate<{ violations: { id: string; impact: string }[] }>('axe.run()');
    const serious = violations.filter(({ impact }) => impact === 'serious' || impact === 'critical');
    expect.soft(serious, path).toEqual([]);
    expect.soft(await page.evaluate('document.documentElement.scrollWidth'), path).toBeLessThanOrEqual(width);
  }
});
