/** The operators' pages and the manual, with a month of history. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { expect } from 'vitest';
import { openPage } from '../../support/browser.ts';
import { LARDER_ADMIN_TOKEN, startLarder } from '../../support/larder.ts';
import { startRegistry } from '../../support/registry.ts';
import { temporaryDirectory, testWith } from '../../support/resources.ts';

const test = testWith('chromium');
const DAY_MS = 86_400_000;
const ago = (days) => Date.now() - days * DAY_MS;

const registry = await startRegistry();
const options = {
  versions: ['5.9.0', '6.26.0', '6.27.0', '6.28.0'],
  platforms: ['linux_amd64'],
  published: { '6.28.0': new Date(ago(2)) },
  size: 300_000,
};
const providers = ['hashicorp/aws', 'registry.opentofu.org/hashicorp/aws', 'hashicorp/kubernetes'].map((name) =>
  registry.provider(name, options),
);
const module = 'registry.terraform.io/terraform-aws-modules/security-group/aws';

const larder = await startLarder({
  registry,
  config: {
    name: 'Staging Frankfurt',
    data: writeHistory(),
    cooldown: { default: '7d', patterns: [{ address: 'registry.example.test', age: null }] },
  },
});
const addresses = ['*/hashicorp/aws/*', 'registry.terraform.io/terraform-aws-modules/*'];
await larder.admin('POST', '/tokens', { name: 'nightly', addresses });
const { token } = await larder.admin('POST', '/tokens', { name: 'renovate', lifetime: '10d' });
for (const provider of providers) {
  for (const version of ['5.9.0', '6.26.0', '6.27.0', '6.27.0']) {
    const headers = version === '5.9.0' ? { authorization: `Bearer ${token}` } : {};
    await larder.get(`/providers/${provider}/${provider.archive(version).name}`, { headers });
  }
}
await larder.admin('PUT', '/blocks', { patterns: ['*/hashicorp/aws 6.26.0'], reason: 'deletes volumes' });
await larder.admin('PUT', '/allowed', { patterns: ['*/hashicorp/kubernetes 6.28.0'], reason: 'fixes the rollout' });
await larder.get(`/providers/${providers[0]}/${providers[0].archive('6.26.0').name}`);
const { job } = await larder.admin('POST', '/warm', {
  providers: [`${providers[0]} 6.27.0`, `${providers[2]} 6.28.0`, `${providers[2]} 9.0.0`],
  platforms: ['linux_amd64'],
});

/** Each page, with a text that appears once it has loaded. */
const PAGES = {
  overview: 'Traffic saved',
  jobs: 'failed 1 error',
  [`jobs/${job}`]: 'failed 1 error',
  failures: 'deletes volumes',
  'blocks?pattern=*/hashicorp/aws 5.9.0': 'renovate',
  cooldown: 'Held back until',
  tokens: 'nightly',
  seal: 'Not sealed',
  manual: 'network_mirror',
};

/** Returns a data directory with the counts of the last 30 days. */
function writeHistory(): string {
  const data = temporaryDirectory();
  const days = Array.from({ length: 29 }, (_, index) => ago(index + 1)).flatMap((at, index) => {
    const [day, load] = [at - (at % DAY_MS), index % 7 < 2 ? 1 : 6 + (index % 4)];
    const counts = Object.entries({ sent: load * 9e9, fetched: load * 7e8, hit: load * 300, miss: load * 9 });
    return [...counts.map(([name, count]) => [[day, name], count, at]), [[day, 'module', module], load, at]];
  });
  const usage = [[['module', module, '5.3.0', 'ci:platform/network'], 100, ago(3)]];
  mkdirSync(join(data, 'state/counts-v1'), { recursive: true });
  for (const [name, rows] of Object.entries({ days, usage }))
    writeFileSync(join(data, `state/counts-v1/${name}.json`), JSON.stringify({ since: ago(90), rows }));
  return data;
}

async function signIn(options = {}, { url } = larder) {
  const page = await openPage(`${url}/#token=${LARDER_ADMIN_TOKEN}`, options);
  await page.getByRole('heading', { name: 'Connect', exact: true }).waitFor();
  const open = (path: string) => page.evaluate(`location.hash = '#/${path}'`);
  return { page, open };
}

test('Overview names the mirror, counts providers as the catalogue does, and follows the theme', async () => {
  const { page, open } = await signIn({ colorScheme: 'light' });
  await open('overview');
  await page.getByRole('row', { name: /hashicorp\/aws.*6\.26\.0 blocked.*6\.27\.0 anonymous/ }).waitFor();
  await page.getByRole('row', { name: 'hashicorp/aws 8 2' }).waitFor();
  await page.getByText('the token renovate expires on').waitFor();
  expect(await page.title()).toBe('Overview – Staging Frankfurt');
  expect(await page.getByRole('banner').textContent()).toContain('Staging Frankfurt');

  const hasColor = (rgb: string) =>
    page.evaluate(`((canvas) => canvas.getContext('2d').getImageData(0, 0, canvas.width, canvas.height).data)(
      document.querySelector('.chart canvas')).join().includes('${rgb},255')`);
  const [light, dark] = ['23,102,138', '116,192,220'];
  await expect.poll(() => hasColor(light)).toBe(true);
  await page.emulateMedia({ colorScheme: 'dark' });
  await expect.poll(() => hasColor(dark)).toBe(true);
  expect(await hasColor(light)).toBe(false);

  const count = page.locator('dl > div', { hasText: /^Providers/ });
  await expect.poll(() => count.textContent()).toBe('Providers2See all');
  await count.getByRole('link').click();
  await page.getByRole('heading', { name: 'Browse' }).waitFor();
  await expect.poll(() => page.locator('main tbody tr').count()).toBe(2);
});

test('Overview shows no zeros for what it has not counted, as after an upgrade from 0.4', async () => {
  const data = writeHistory();
  rmSync(join(data, 'state/counts-v1/days.json'));
  const { page, open } = await signIn({}, await startLarder({ registry, config: { data } }));
  await open('overview');
  await page.getByText('No traffic has been counted since').waitFor();
  await page.getByRole('row', { name: 'terraform-aws-modules/security-group/aws not counted 1' }).waitFor();
  expect(await page.getByText('Traffic saved').count()).toBe(0);
});

test('the manual opens on the page for developers, and has every page of its menu', async () => {
  const page = await openPage(`${larder.url}/#/manual`);
  const menu = page.getByRole('navigation', { name: 'Manual' });
  expect(await menu.locator('[aria-current]').getAttribute('href')).toBe('#/manual/docs/clients');
  const inMenu = await menu.getByRole('link').evaluateAll((links) => links.map((link) => link.getAttribute('href')));
  const others = ['bench/README', 'SECURITY', 'config/default.yaml'].map((name) => `#/manual/${name}`);
  for (const link of new Set([...inMenu, ...others])) {
    const name = link.slice('#/manual/'.length);
    const file = readFileSync(join(import.meta.dirname, '../../..', name.includes('.') ? name : `${name}.md`), 'utf8');
    const title = name.includes('.') ? name : /^# (.*)/m.exec(file)[1].replaceAll('`', '');
    await page.evaluate(`location.hash = '${link}'`);
    await page.getByRole('heading', { level: 1, name: title, exact: true }).waitFor();
  }
});

test('the pages have no serious finding of axe, and fit the screen', async () => {
  const { page, open } = await signIn();
  await page.evaluate(readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8'));
  for (const [colorScheme, width] of [
    ['dark', 1120],
    ['light', 400],
  ] as const) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 800 });
    for (const [path, text] of Object.entries(PAGES)) {
      await open(path);
      await page.getByText(text).first().waitFor();
      const { violations } = await page.evaluate("axe.run({ resultTypes: ['violations'] })");
      const serious = violations.filter(({ impact }) => impact === 'serious' || impact === 'critical');
      expect.soft(serious.map(({ id, nodes }) => [path, id, nodes.map(({ html }) => html)])).toEqual([]);
      expect.soft(await page.evaluate('document.documentElement.scrollWidth'), path).toBeLessThanOrEqual(width);
    }
  }
});
