/** Follows docs/production.md on a machine of its own, by the branch for systemd, and adds the sign-in of docs/access.md. */
import { createServer } from 'node:http';
import { expect, test, vi } from 'vitest';
import { parse, stringify } from 'yaml';
import { openPage } from '../support/browser.ts';
import {
  ACCESS_PAGE,
  addSignIn,
  configure,
  follow,
  PAGE,
  PUBLIC_URL,
  readHostBlockWithLogin,
  startCompany,
  waitUntilReady,
} from '../support/company.ts';
import { CLIENT_ADDRESS, canStartMachine, INSTALL_MS } from '../support/machine.ts';
import { readBlocks } from '../support/manual.ts';
import { listen } from '../support/proxy.ts';

const canRun = canStartMachine('chromium', 'tofu', 'dbus-daemon', 'redis-server');
const CONFIG = '/etc/larder/larder.yaml';
const SUB_PATH = `${PUBLIC_URL}/larder`;

test.runIf(canRun)(
  'from an empty machine to the first init, behind nginx, after a restore and under a sub-path',
  async () => {
    const company = await startCompany([PUBLIC_URL, SUB_PATH]);
    const { machine, registry, provider } = company;
    const findLastAudited = () => JSON.parse(machine.read('/var/lib/larder/audit.log').trim().split('\n').at(-1));
    const expectDownloadBy = (client) =>
      expect.poll(findLastAudited).toMatchObject({ event: 'downloaded', client, address: CLIENT_ADDRESS });

    // 1 and 2. A call that the unit's filter lacks must not pass unnoticed, so here it ends the process.
    await configure(machine);
    machine.write('/etc/systemd/system/larder.service.d/strict.conf', '[Service]\nSystemCallErrorNumber=\n');
    const [install] = readBlocks('docs/installing.md', 'From a checkout');
    const [enable] = readBlocks(PAGE, 'systemd');
    await machine.run(install.text, { network: 'outside' });
    await machine.run(enable.text);
    await waitForService(machine);
    const status = await machine.run('cat /proc/$(systemctl show --value -p MainPID larder)/status');
    expect(status).toMatch(/^Uid:\t[1-9]/m);
    expect(status).toMatch(/^Seccomp:\t2/m);
    expect(await machine.run('systemd-analyze verify --man=no /etc/systemd/system/larder.service')).toBe('');

    // 3.
    const [check, nameStore, checkWhileDown] = readBlocks(PAGE, '3. Check').map(({ text }) => text);
    const asOperator = (command, url = PUBLIC_URL) =>
      machine.run(check.replace('larder doctor', command).replace(PUBLIC_URL, url));
    const report = await machine.run(check);
    expect(report).toMatch(/^ok +registry\.opentofu\.org/m);
    expect(report.match(/^(?:warning|failed) +\S+/gm)).toEqual([expect.stringMatching(/^warning +GitHub$/)]);
    await asOperator(nameStore);
    expect(parse(machine.read(CONFIG)).storeId).toBe(machine.read('/var/lib/larder/state/store-id'));

    // systemd-run needs the system's bus to wait for a command.
    await machine.run('cp /lib/systemd/system/dbus.socket /lib/systemd/system/dbus.service /etc/systemd/system');
    await machine.run('systemctl daemon-reload && systemctl start dbus && systemctl stop larder');
    expect(await machine.run(checkWhileDown)).toMatch(/Larder is ready.*^ok +registry\.opentofu\.org/ms);
    await machine.run('systemctl start larder');
    await waitForService(machine);

    // 4.
    const [networkMirror, script] = readBlocks(PAGE, '4. Connect clients');
    machine.write('/home/plain/.tofurc', networkMirror.text);
    machine.write(
      '/home/plain/main.tf',
      `terraform {\nrequired_providers { widget = { source = "${provider}" } }\n}\n`,
    );
    const plain = { network: 'office', env: { HOME: '/home/plain' }, cwd: '/home/plain' } as const;
    expect(await machine.run('tofu init -no-color', plain)).toContain('acme/widget v1.0.0 (verified checksum)');
    await machine.run('mkdir -p /home/anybody');
    await machine.run(script.text, { network: 'office', env: { HOME: '/home/anybody' }, cwd: '/home/anybody' });
    await company.init('/home/anybody');
    await expectDownloadBy('anonymous');

    // 5 and 6.
    await machine.run(`systemd-run --service-type notify redis-server --bind 127.0.0.1 --save '' --supervised systemd`);
    await follow(machine, '5. Add Redis');
    await machine.run('systemctl restart larder');
    await waitForService(machine);
    const aws = registry.provider('registry.opentofu.org/hashicorp/aws', { versions: ['6.1.0'] });
    expect(await asOperator(readBlocks(PAGE, '6. Warm the cache')[0].text)).toContain('"job"');
    await expect.poll(() => machine.run(`ls /var/lib/larder/providers/${aws}`)).toContain('6.1.0_linux_amd64.zip');
    await expect.poll(() => machine.run('redis-cli --scan')).toContain(`${aws}`);

    // Single sign-on.
    await addSignIn(machine);
    await machine.run(`LARDER_DATA=/var/lib/larder larder serve --check --config ${CONFIG}`);
    await machine.run('systemctl restart larder');
    await waitForService(machine);
    await connect(machine, '/home/first', script.text, PUBLIC_URL);
    await company.init('/home/first');
    await expectDownloadBy('engineering@example.test');

    const block = readHostBlockWithLogin();
    const [, login] = readBlocks(ACCESS_PAGE, 'Signing in with the CLI');
    machine.write('/home/second/.tofurc', block);
    await signInWithCli(machine, '/home/second', login.text);
    await company.init('/home/second');

    const job = await startGitHub(company);
    await job({ repository_owner_id: '4711', repository: 'acme/network' });
    await expectDownloadBy('github:acme/network');
    await expect(job({ repository_owner_id: '1', repository: 'other/network' })).rejects.toThrow('refuses');

    // The parser is WebAssembly, and runs in a thread.
    await asOperator('larder gaps --client opentofu /home/acme/network/work');
    await asOperator(`larder block '${provider} 0.9.0' --reason 'from before the backup'`);
    expect(await machine.run('systemctl show --value -p NRestarts larder')).toBe('0\n');

    // Behind a reverse proxy.
    const [behindProxy, nginx] = readBlocks(PAGE, 'Behind a reverse proxy');
    const change = (text) => machine.write(CONFIG, stringify({ ...parse(machine.read(CONFIG)), ...parse(text) }));
    change(behindProxy.text);
    await machine.run(nginx.text);
    await waitForService(machine);
    await machine.run(check);
    await company.init('/home/first');
    await expectDownloadBy('engineering@example.test');
    await expectNoLinksInLogs(machine, PUBLIC_URL);

    // A backup, and its restore where the user has another ID and no registry can be reached.
    await follow(machine, 'Backup');
    await registry.stop();
    await machine.run('systemctl disable --now larder && rm -r /etc/larder /var/lib/larder');
    await machine.run('usermod --login other larder && groupmod --new-name other larder');
    await machine.run(enable.text.replace(/^(?:chown|systemctl) .*\n/gm, ''));
    await follow(machine, 'Restore');
    await waitForService(machine);
    await asOperator('larder verify');
    expect(await asOperator('larder block')).toContain('from before the backup');
    await company.init('/home/first');
    await registry.start();

    // Under a sub-path.
    const [publicUrl, locations] = readBlocks(PAGE, 'Under a sub-path');
    change(publicUrl.text);
    machine.write(CONFIG, machine.read(CONFIG).replace(`audience: ${PUBLIC_URL}`, `audience: ${SUB_PATH}`));
    const site = '/etc/nginx/conf.d/larder.conf';
    machine.write(site, machine.read(site).replace(/(?: {2}location .*\n){2}/, locations.text));
    await machine.run('systemctl restart larder nginx');
    await waitForService(machine, SUB_PATH);
    await asOperator('larder doctor', SUB_PATH);
    await connect(machine, '/home/third', script.text, SUB_PATH);
    await company.init('/home/third');
    machine.write('/home/fourth/.tofurc', block.replaceAll(PUBLIC_URL, SUB_PATH));
    await signInWithCli(machine, '/home/fourth', login.text);
    await company.init('/home/fourth');
    await job({ repository_owner_id: '4711', repository: 'acme/dns' }, SUB_PATH);
    await expectDownloadBy('github:acme/dns');
    expect(await machine.run(`curl -fsS ${PUBLIC_URL}/.well-known/terraform.json`)).toContain(`${SUB_PATH}/registry/`);
    await expectNoLinksInLogs(machine, SUB_PATH);
  },
  INSTALL_MS + 600_000,
);

function waitForService(machine, url = PUBLIC_URL) {
  return waitUntilReady(machine, url, () => machine.run('journalctl --no-pager -u larder'));
}

async function signInAs(page, name) {
  await page.getByPlaceholder('Enter any login').fill(name);
  await page.getByPlaceholder('and password').fill('any');
  await page.getByRole('button', { name: 'Sign-in' }).click();
  await page.getByRole('button', { name: 'Continue' }).click();
}

/** Creates a person's token on the page "Connect", and runs the set-up with it. */
async function connect(machine, home, script, url) {
  const page = await openPage(url, {}, { program: machine.programInOffice('chromium') });
  await page.getByRole('link', { name: 'Sign in to get a token' }).click();
  await page.getByRole('button', { name: 'company account' }).click();
  await signInAs(page, 'engineering');
  await page.getByLabel('Used for').fill('laptop');
  await page.getByRole('button', { name: 'Create a token' }).click();
  const env = { HOME: home, LARDER_TOKEN: await page.locator('.secret pre').textContent() };
  await page.close();
  await machine.run(`mkdir -p ${home}`);
  await machine.run(script.replace(PUBLIC_URL, url), { network: 'office', env, cwd: home });
}

/** Runs `tofu login` as a person, who answers its question and signs in with the browser. */
async function signInWithCli(machine, home, script) {
  const env = { HOME: home, BROWSER: 'true' };
  const login = machine.start(`exec <<<yes\n${script}`, { network: 'office', env, cwd: home });
  const findUrl = () => /https:\S+\/login\/authorize\S+/.exec(login.output());
  await vi.waitUntil(() => findUrl() || login.child.exitCode !== null, 60_000);
  const [url] = findUrl() ?? expect.fail(login.output());
  const page = await openPage(url, {}, { isOwn: false, program: machine.programInOffice('chromium') });
  await signInAs(page, 'engineering');
  await login.finish().catch(async ({ message }) => {
    throw new Error(`${message}\nThe browser shows:\n${await page.locator('body').textContent()}`);
  });
}

/** Stands in for GitHub Actions. Returns what runs the workflow of the page for a job with certain claims. */
async function startGitHub({ machine, github, writeProject }) {
  let claims = {};
  const server = createServer(async (req, res) => {
    if (req.headers.authorization !== 'Bearer of-the-runner') return res.writeHead(401).end();
    const aud = new URL(req.url, 'http://actions').searchParams.get('audience');
    res.end(JSON.stringify({ value: await github.sign({ ...claims, sub: 'repo', aud }) }));
  });
  await machine.addServer('actions.example.test', '10.0.0.40', 80, Number((await listen(server)).split(':')[1]));
  const { steps } = parse(readBlocks(ACCESS_PAGE, 'CI jobs')[0].text).jobs.plan;

  return async (ofJob, url = PUBLIC_URL) => {
    claims = ofJob;
    const home = `/home/${ofJob.repository}`;
    writeProject(`${home}/work`);
    const runner = {
      HOME: home,
      RUNNER_TEMP: `${home}/temp`,
      GITHUB_ENV: `${home}/temp/env`,
      GITHUB_PATH: `${home}/temp/path`,
      ACTIONS_ID_TOKEN_REQUEST_URL: 'http://actions.example.test/token?api-version=2.0',
      ACTIONS_ID_TOKEN_REQUEST_TOKEN: 'of-the-runner',
    };
    machine.write(runner.GITHUB_ENV, '');
    for (const { run } of steps.filter(({ run }) => run)) {
      const added = Array.from(machine.read(runner.GITHUB_ENV).matchAll(/^(\w+)=(.*)/gm), (match) => match.slice(1));
      const env = { ...runner, ...Object.fromEntries(added) };
      await machine.run(run.replace(PUBLIC_URL, url), { network: 'office', env, cwd: `${home}/work` });
    }
  };
}

/** Also asks for a link while Larder is stopped, which nginx would name in its error log. Starts Larder again. */
async function expectNoLinksInLogs(machine, url) {
  await machine.run('systemctl stop larder');
  expect(await machine.run(`curl -sS ${url}/get/SECRET/providers/a.zip`)).toContain('502');
  await machine.run('systemctl start larder');
  await waitForService(machine, url);
  const logs = await machine.run('cat /var/log/nginx/*.log');
  expect(logs).toMatch(/\/get\/-\/registry\/\S+\.zip" 200/);
  expect(logs).toContain(`${url.replace(PUBLIC_URL, '')}/get/-/providers/a.zip" 502`);
  expect(logs).not.toMatch(/\/get\/(?!-\/)|code=/);
}
