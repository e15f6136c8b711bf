import { readFileSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { expect, inject, vi } from 'vitest';
import { openPage } from '../../support/browser.ts';
import { LARDER_ADMIN_TOKEN, MAIN, startLarder } from '../../support/larder.ts';
import { startRegistry, status } from '../../support/registry.ts';
import { freePort, start, temporaryDirectory, testWith } from '../../support/resources.ts';
import { zip } from '../../support/zip.ts';

const test = testWith('chromium', 'terraform');

const registry = await startRegistry();
const cooldown = { patterns: [{ address: '*/acme/fresh', age: '7d' }] };
const larder = await startLarder({ registry, config: { cooldown, freshness: { versions: '1s' } } });

test('a newcomer opens the printed address, pastes what it says and installs', async () => {
  const directory = temporaryDirectory();
  const config = join(directory, 'larder.yaml');
  const ca = join(inject('identity'), 'ca.pem');
  writeFileSync(config, JSON.stringify({ upstreams: { hosts: { 'registry.terraform.io': { ca } } } }));
  const environment = { PATH: process.env['PATH'], PORT: `${await freePort()}`, LARDER_DATA: join(directory, 'data') };
  const serve = () => {
    const env = { ...environment, LARDER_CONFIG: config, HTTPS_PROXY: registry.proxy };
    return start(process.execPath, [MAIN, 'serve'], { env });
  };
  const first = serve();
  const printed = () => /Open (\S+)\nThe admin token is in (\S+)\.\n/.exec(first.output());
  const [, url, tokenFile = ''] = await vi.waitUntil(printed, 30_000);
  const token = readFileSync(tokenFile, 'utf8').trim();
  const address = `${url}/#token=${token}`;
  expect(first.output()).not.toContain(token);

  const page = await openPage(address);
  const copy = async (name: string) => {
    await page.getByRole('button', { name: `Copy ${name}` }).click();
    return page.evaluate<string>('navigator.clipboard.readText()');
  };
  const line = await copy('command for Linux');
  const required_providers = { demo: { source: `${registry.provider('acme/demo')}` } };
  writeFileSync(join(directory, 'main.tf.json'), JSON.stringify({ terraform: { required_providers } }));
  const env = {
    PATH: process.env['PATH'],
    HOME: directory,
    CHECKPOINT_DISABLE: '1',
    HTTPS_PROXY: registry.proxy,
    NO_PROXY: 'localhost',
  };
  const init = start('sh', ['-ec', `${line}. ~/.profile\n${inject('cli')} init`], { cwd: directory, env });
  expect(await init.exited, init.output() + first.output()).toBe(0);

  await page.getByRole('link', { name: 'Overview' }).click();
  await expect
    .poll(() => page.getByText('Providers', { exact: true }).locator('..').textContent(), { timeout: 15_000 })
    .toContain('1');
  expect(page.url()).not.toContain(token);

  await page.close(); // or it would ask while no server runs
  first.child.kill();
  await first.exited;
  const second = serve();
  await vi.waitUntil(() => second.output().includes('state/admin-token'), 10_000);
  expect(second.output()).not.toContain(token);
  expect(statSync(join(directory, 'data/state/admin-token')).mode & 0o777).toBe(0o600);
});

test('a dropped file shows what is missing, and its warm job what fails, while it runs', async () => {
  const file = join(temporaryDirectory(), 'main.tf.json');
  const [slow, absent] = [registry.provider('acme/slow'), 'registry.terraform.io/acme/absent'];
  const required_providers = { slow: { source: `${slow}` }, absent: { source: absent } };
  writeFileSync(file, JSON.stringify({ terraform: { required_providers } }));
  const held: (() => void)[] = [];
  registry.on(/slow.*darwin_arm64\.zip/, (_req, _res, next) => held.push(next));

  const page = await openPage(`${larder.url}/#/sign-in`);
  await page.getByLabel('Token').fill(LARDER_ADMIN_TOKEN);
  await page.keyboard.press('Enter');
  await page.getByRole('link', { name: 'Overview' }).waitFor();
  await page.getByRole('link', { name: 'Gaps' }).click();
  await page.getByLabel('Platforms').fill('linux_amd64, darwin_arm64');
  const box = await page.getByLabel('Drop files here').boundingBox();
  const devtools = await page.context().newCDPSession(page);
  for (const type of ['dragEnter', 'dragOver', 'drop'] as const) {
    const data = { items: [], files: [file], dragOperationsMask: 1 };
    await devtools.send('Input.dispatchDragEvent', { type, x: (box?.x ?? 0) + 20, y: (box?.y ?? 0) + 20, data });
  }
  await page.getByText('2 items missing').waitFor();
  await page.getByRole('button', { name: 'Bring it in' }).click();

  const first = page.getByRole('row').nth(1);
  await page.getByText('2 of 3 items').waitFor();
  expect(await first.textContent()).toMatch(/acme\/absent.*answered 404.*failed/);
  expect(await page.getByRole('button', { name: 'Cancel' }).isVisible()).toBe(true);
  for (const next of held) next();
  await page.getByText('3 of 3 items').waitFor();
  await page.getByRole('button', { name: 'Retry' }).waitFor();
});

/** Chromium logs violations of the Content-Security-Policy while the sanitizer parses this. */
const SCRIPTED_README = `# Network

<script>window.hasRun = true</script>
<img src="x" onerror="window.hasRun = true"> <svg onload="window.hasRun = true"></svg>
<iframe srcdoc="<script>parent.hasRun = true</script>"></iframe><style>header { display: none }</style>
<form><input name="token"></form><p id="main" class="notice" style="position: fixed">Plain</p>

[script](javascript:window.hasRun=true) [page](#token=other) [guide](https://docs.example.test/) ![badge](badge.svg)
`;
const WIDE_README = `# Inputs

| name | description |
|---|---|
| cidr | ${'long_'.repeat(30)} |
`;

/** Stores a module with a README, and returns its address. */
async function storeModule(name: string, readme: string): Promise<string> {
  const source = registry.serve(`https://files.example.test/${name}.zip`, zip({ 'main.tf': '', 'README.md': readme }));
  const address = registry.module(`acme/${name}/aws`, { '1.0.0': source });
  const { job } = await larder.admin('POST', '/warm', { modules: [address] });
  await expect.poll(async () => (await larder.admin('GET', `/jobs/${job}`)).state, { timeout: 20_000 }).toBe('done');
  return address;
}

test('a developer finds a module, and its README runs nothing, even without the Content-Security-Policy', async () => {
  const address = await storeModule('net', SCRIPTED_README);
  const page = await openPage(`${larder.url}/#/browse`, { bypassCSP: true });
  await page.getByLabel('Search').fill('net');
  await page.getByRole('link', { name: 'acme/net/aws' }).click();
  await page.getByRole('heading', { name: 'Network' }).waitFor();
  expect(await page.locator('.snippet').textContent()).toContain(`source  = "${address}"`);
  const html = await page.getByRole('article').innerHTML();
  expect(html).not.toMatch(/<(?:script|img|svg|iframe|style|form|input)|hasRun/);
  expect(html.match(/\w+="[^"]*"/g)).toEqual([
    'href="https://docs.example.test/"',
    'rel="noreferrer"',
    'class="image"',
  ]);
  expect(await page.evaluate('window.hasRun')).toBeUndefined();
  expect(await page.getByText('Downloads').count()).toBe(0);
  await page.goBack();
  expect(await page.getByLabel('Search').inputValue()).toBe('net');
});

test('an operator warms by name, sees who has a version, blocks it and lifts the block', async () => {
  const provider = registry.provider('acme/bad');
  const download = async () => (await larder.get(`/providers/${provider}/${provider.archive().name}`)).status;
  const page = await openPage(`${larder.url}/#token=${LARDER_ADMIN_TOKEN}`);
  const follow = (name: string) => page.getByRole('link', { name }).click();
  await follow('Jobs');
  await page.getByLabel('Name and version').fill(`${provider}`);
  await page.keyboard.press('Enter');
  await page.getByRole('heading', { name: 'acme/bad' }).waitFor();
  await page.getByText('1 of 1 item').waitFor();
  expect(await download()).toBe(200);

  for (const name of ['Browse', 'acme/bad', 'Block…']) await follow(name);
  await page.getByRole('row', { name: /acme\/bad.*anonymous/ }).waitFor();
  expect(await page.getByLabel('Pattern').inputValue()).toBe('*/acme/bad 1.0.0');
  await page.getByLabel('Reason').fill('<b>deletes</b> volumes');
  await page.keyboard.press('Enter');
  await page.getByRole('cell', { name: '<b>deletes</b> volumes' }).waitFor();
  expect(await download()).toBe(410);
  const ofOpenTofu = `/providers/registry.opentofu.org/acme/bad/${provider.archive().name}`;
  expect((await larder.get(ofOpenTofu)).status).toBe(410);
  // The block covers both registries, so the page at the other one counts the download too.
  registry.provider('registry.opentofu.org/acme/bad');
  await page.goto(`${larder.url}/#/browse/registry.opentofu.org/acme/bad?version=1.0.0`);
  await page.getByRole('row', { name: /registry\.terraform\.io.*anonymous/ }).waitFor();

  for (const name of ['Overview', 'See details']) await follow(name);
  await page.getByText(`${provider} 1.0.0 is blocked: <b>deletes</b>`).waitFor();
  await follow('Blocks');
  page.once('dialog', (dialog) => dialog.accept());
  await page.getByRole('button', { name: 'Lift' }).click();
  await page.getByText('Nothing is blocked').waitFor();
  expect(await download()).toBe(200);
});

test('an operator lets a version in that is held back, and takes that back', async () => {
  const readVersions = async () => (await larder.admin('GET', `/versions?address=${provider}`)).items;
  const provider = registry.provider('acme/fresh');
  await readVersions();
  registry.provider('acme/fresh', { versions: ['1.0.0', '1.0.1'] });
  await expect.poll(readVersions).toHaveLength(2);
  const page = await openPage(`${larder.url}/#token=${LARDER_ADMIN_TOKEN}`);
  await page.getByRole('link', { name: 'Overview' }).waitFor();
  await page.goto(`${larder.url}/#/browse/${provider}?version=1.0.1`);
  await page.getByRole('link', { name: 'Let in…' }).click();
  await page.getByText('does not cover the same release at registry.opentofu.org').waitFor();
  await page.getByRole('button', { name: 'Let in' }).click();
  await page.getByText(`${provider} 1.0.1 is offered`).waitFor();
  expect((await larder.get(`/providers/${provider}/index.json`)).json().versions).toHaveProperty(['1.0.1']);
  await page.getByRole('button', { name: 'Take back' }).click();
  await page.getByText(`${provider} 1.0.1 is new and held back`).waitFor();
  await page.getByText('No version was let in').waitFor();
});

test.for([
  ['light', 1280],
  ['dark', 400],
] as const)(
  'every page can be read and used by everybody (%s, %d px)',
  { timeout: 90_000 },
  async ([colorScheme, width]) => {
    const provider = registry.provider('acme/demo', { versions: ['1.0.0', '0.9.0'] });
    await larder.get(`/providers/${provider}/${provider.archive().name}`);
    await larder.admin('PUT', '/blocks', { patterns: [`${provider} 0.9.0`], reason: 'too old' });
    const { job } = await larder.admin('POST', '/warm', {
      providers: [`${provider}`, 'registry.terraform.io/acme/none'],
    });
    await larder.admin('POST', '/tokens', { name: 'renovate', addresses: ['registry.terraform.io/acme/*'] });
    registry.on('/acme/broken', status(403));
    await larder.get('/providers/registry.terraform.io/acme/broken/index.json');
    const pages = {
      '/sign-in': 'Use the token',
      [`token=${LARDER_ADMIN_TOKEN}`]: 'Your computer',
      '/browse': 'acme/demo',
      [`/browse/${provider}`]: 'Signed with the key',
      [`/browse/${await storeModule('wide', WIDE_README)}`]: 'cidr',
      '/gaps': 'Drop files here',
      '/manual/docs/operating': 'Health and metrics',
      '/overview': 'Last hour',
      '/stored': 'acme/demo',
      '/jobs': 'succeeded',
      [`/jobs/${job}`]: 'answered 404',
      '/failures': 'answered 403',
      [`/blocks?pattern=${provider}`]: 'Counted since',
      [`/cooldown?pattern=${provider} 1.0.1`]: 'Use all registries',
      '/tokens': 'renovate',
      '/seal': 'Not sealed',
    };
    const page = await openPage(larder.url, { colorScheme, viewport: { width, height: 800 } });
    await page.evaluate(readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8'));
    for (const [path, text] of Object.entries(pages)) {
      await page.evaluate(`location.hash = '#${path}'`);
      await page.getByText(text).first().waitFor();
      const findings = await page.evaluate<{ violations: { id: string; impact: string; nodes: { html: string }[] }[] }>(
        "axe.run({ resultTypes: ['violations'] })",
      );
      const serious = findings.violations.filter(({ impact }) => impact === 'serious' || impact === 'critical');
      expect.soft(serious.map(({ id, nodes }) => [path, id, nodes.map(({ html }) => html)])).toEqual([]);
      expect.soft(await page.evaluate('document.documentElement.scrollWidth'), path).toBeLessThanOrEqual(width);
      const covered = `[...document.querySelectorAll('.snippet')].filter(({ children: [text, button] }) =>
        text.getBoundingClientRect().right > button.getBoundingClientRect().left &&
        text.getBoundingClientRect().bottom > button.getBoundingClientRect().top).length`;
      expect.soft(await page.evaluate(covered), `snippets below their button on ${path}`).toBe(0);
    }
  },
);

test('"Sign in" leads back to the page on which it was clicked', async () => {
  const page = await openPage(`${larder.url}/`);
  await page.getByRole('link', { name: 'Sign in', exact: true }).click();
  await page.getByLabel('Token').fill(LARDER_ADMIN_TOKEN);
  await page.keyboard.press('Enter');
  await page.getByRole('button', { name: 'Sign out' }).waitFor();
  await page.getByRole('heading', { name: 'Connect', exact: true }).waitFor();
});

test('the overview shows no figures of a store that has vanished', async () => {
  const lost = await startLarder({ registry });
  renameSync(lost.data, `${lost.data}.away`);
  const page = await openPage(`${lost.url}/#token=${LARDER_ADMIN_TOKEN}`);
  await page.getByRole('link', { name: 'Overview' }).click();
  await expect.poll(() => page.getByText('Not known while the store fails').count()).toBe(2);
  expect(await page.locator('body').textContent()).not.toMatch(/Nothing is stored yet|Sent to clients|See all/);
});
