/** Runs docs/getting-started.md and the README from their own code blocks, and compares the output that they show. */
import { copyFileSync, existsSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, test, vi } from 'vitest';
import { shellWord } from '../../src/common/text.ts';
import { MAIN } from '../support/larder.ts';
import { expectOutput, readBlocks } from '../support/manual.ts';
import { startRedis } from '../support/redis.ts';
import { startRegistry } from '../support/registry.ts';
import { atEnd, freePort, start, temporaryDirectory, testWith } from '../support/resources.ts';
import { onTerminal } from '../support/terminal.ts';

const PRIVATE_HOST = 'registry.corp.example:8443';
const PRIVATE_TOKEN = 'token-of-the-registry';

async function startInternet() {
  const registry = await startRegistry();
  registry.provider('registry.opentofu.org/hashicorp/random', { versions: ['3.7.1', '3.7.2'] });
  registry.provider('registry.opentofu.org/hashicorp/null', { versions: ['3.2.4'] });
  registry.provider('registry.terraform.io/hashicorp/null', { versions: ['3.2.4'] });
  registry.provider(`${PRIVATE_HOST}/platform/vault`);
  registry.on(` ${PRIVATE_HOST}/v1/`, (req, res, next) =>
    req.headers.authorization === `Bearer ${PRIVATE_TOKEN}` ? next() : res.writeHead(401).end(),
  );
  return registry;
}

/** Returns a directory in which `npx larder` finds the built program. */
function createCheckout() {
  const checkout = temporaryDirectory();
  mkdirSync(join(checkout, 'node_modules/.bin'), { recursive: true });
  symlinkSync(MAIN, join(checkout, 'node_modules/.bin/larder'));
  return checkout;
}

testWith(
  'curl',
  'jq',
  'python3',
  'redis-server',
  'tofu',
)('the five jobs work as the page shows', async () => {
  const [registry, port, redisPort] = [await startInternet(), await freePort(), await freePort()];
  const [checkout, home] = [createCheckout(), temporaryDirectory()];
  const [trial, ca] = [join(checkout, 'trial'), join(inject('identity'), 'ca.pem')];
  const env = { PATH: process.env.PATH, HOME: home, NO_COLOR: '1', npm_config_offline: 'true' };
  atEnd(() => start('redis-cli', ['-p', `${redisPort}`, 'shutdown']).exited);

  let stopServer = null;
  /** The first terminal, which alone reaches the internet. Stops the server that runs there. */
  const serve = async (shown) => {
    const commands = shown.replace('YOUR TOKEN', PRIVATE_TOKEN);
    await stopServer?.();
    const internet = { PORT: `${port}`, HTTPS_PROXY: registry.proxy, NODE_EXTRA_CA_CERTS: ca };
    const options = { cwd: stopServer ? trial : checkout, env: { ...env, ...internet }, detached: true };
    const { child, exited, output } = start('sh', ['-c', onTerminal(`exec bash -ec ${shellWord(commands)}`)], options);
    const stop = () => {
      if (child.exitCode === null && child.signalCode === null) process.kill(-child.pid, 'SIGINT');
      return exited;
    };
    atEnd(stop);
    stopServer = stop;
    await vi.waitFor(() => expect(output()).toContain('setup.sh'), 60_000);
    return output();
  };

  /** The second terminal, which keeps its variables from one block to the next. */
  const variables = join(home, 'variables');
  writeFileSync(variables, '');
  const run = async (commands) => {
    const script = `set -a; . ${variables}\n${commands}\nexport -p >${variables}`;
    const options = {
      cwd: trial,
      env: { ...env, TF_CLI_ARGS: '-no-color', HTTPS_PROXY: registry.proxy, NO_PROXY: 'localhost' },
    };
    const { exited, output } = start('bash', ['-e', '-o', 'pipefail', '-c', script], options);
    expect(await exited, output()).toBe(0);
    return output();
  };

  let output = '';
  let compared = 0;
  for (const block of readBlocks('docs/getting-started.md')) {
    const text = block.text.replace(/(?<=localhost:|0\.0\.0\.0:)8443/g, `${port}`).replaceAll('6379', `${redisPort}`);
    if (block.file) writeFileSync(join(trial, block.file), text);
    else if (block.language === 'sh') output = await (text.includes('larder serve') ? serve(text) : run(text));
    else {
      expectOutput(output, text);
      compared++;
    }
    if (block.file === 'larder.yaml') copyFileSync(ca, join(trial, 'corp-ca.pem'));
  }

  expect(compared).toBe(8);
  const { requests } = registry;
  expect(
    requests.filter(({ via }) => !via),
    'no client goes past Larder',
  ).toEqual([]);
  expect(new Set(requests.filter(({ authorization }) => authorization).map(({ host }) => host))).toEqual(
    new Set([PRIVATE_HOST]),
  );
  expect(requests.filter(({ path }) => path.endsWith('random_3.7.2_linux_amd64.zip'))).toHaveLength(1);
});

testWith(
  'curl',
  'python3',
  'redis-server',
  'tofu',
)("the README's commands work, and print no warning but the one that it announces", async () => {
  const [registry, redis] = [await startInternet(), await startRedis()];
  const [port, cwd, HOME] = [await freePort(), temporaryDirectory(), temporaryDirectory()];
  const [firstStart, init, warm, settings, secondStart, setup, report] = readBlocks('README.md').map(({ text }) =>
    text.replaceAll('localhost:8443', `localhost:${port}`).replace('redis://localhost:6379', redis.url),
  );
  const example = join(cwd, 'example');
  const env = { PATH: process.env.PATH, HOME, HTTPS_PROXY: registry.proxy, NO_PROXY: 'localhost' };
  const run = async (commands, directory = cwd) => {
    const { exited, output } = start('sh', ['-ec', commands], { cwd: directory, env });
    expect(await exited, output()).toBe(0);
    return output();
  };

  // `npm start` builds the program, and then runs this.
  const command = `${shellWord(process.execPath)} ${shellWord(MAIN)} serve`;
  const withoutNpm = (line) => `exec env ${line.trim().replace(/(?:npm ci && )?npm start(?: --)?/, () => command)}`;
  const NODE_EXTRA_CA_CERTS = join(inject('identity'), 'ca.pem');
  const serve = async (line) => {
    const started = start('sh', ['-c', line], { cwd, env: { ...env, NODE_EXTRA_CA_CERTS, PORT: `${port}` } });
    await vi.waitFor(() => expect(started.output()).toContain(setup.trim()), 60_000);
    return started;
  };
  const server = await serve(onTerminal(withoutNpm(firstStart)));
  const url = `https://localhost:${port}`;
  expectOutput(server.output(), `...Open ${url}/#token=...network_mirror { url = "${url}/providers/" }...`);

  expectOutput(await run(init), '...Installed hashicorp/random v3.7.2...Warning: Incomplete lock file...');
  const { job } = JSON.parse(await run(warm, example));
  await expect.poll(server.output).toContain(job);
  const warmed = 'data/providers/registry.opentofu.org/hashicorp/null/terraform-provider-null_3.2.4_linux_amd64.zip';
  await expect.poll(() => existsSync(join(cwd, warmed))).toBe(true);

  server.child.kill('SIGINT');
  await server.exited;
  writeFileSync(join(cwd, 'larder.yaml'), settings);
  const restarted = await serve(withoutNpm(secondStart.replace('YOUR TOKEN', PRIVATE_TOKEN)));
  expectOutput(restarted.output(), `...Open ${url}\nThe admin token is in ...Redis      ${new URL(redis.url).host}...`);
  rmSync(join(example, '.terraform'), { recursive: true });
  const vault = 'vault = { source = "registry.corp.example/platform/vault" }';
  writeFileSync(join(example, 'private.tf'), `terraform {\nrequired_providers { ${vault} }\n}\n`);
  const both = await run(init);
  expect(both).toContain('Installed hashicorp/random');
  expect(both).toContain('Installed registry.corp.example/platform/vault');
  expect(
    registry.requests.filter(({ via }) => !via),
    'no client goes past Larder',
  ).toEqual([]);

  expectOutput(await run(setup), report);
});

test.for(['Warning: a lock file', '{"level":"warn"}', 'npm warn prepare', 'Error: no such host'])(
  'the manual may not hide %s',
  (line) => {
    expect(() => expectOutput(`${line}\ndone`, '...\ndone')).toThrow('the manual hides');
    expectOutput(`${line}\ndone`, `${line}\n...`);
  },
);
