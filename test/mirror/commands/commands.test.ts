import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, inject, test } from 'vitest';
import { runCommand, startInProcess } from '../../support/in-process.ts';
import { LARDER_ADMIN_TOKEN } from '../../support/larder.ts';
import { startProxy } from '../../support/proxy.ts';
import { over, startRegistry } from '../../support/registry.ts';
import { temporaryDirectory } from '../../support/resources.ts';
import { atTerminal } from '../../support/terminal.ts';

const registry = await startRegistry();
const larder = await startInProcess({ registry });
const printed = (output: RegExp) => ({ exitCode: 0, output: expect.stringMatching(output) });

/** Publishes a provider and stores its version 1.0.0. */
async function store(name: string, mirror = larder) {
  const provider = registry.provider(name, { versions: ['1.0.0', '2.0.0'] });
  const warm = ['warm', '--provider', `${provider} < 2`, '--platform', 'linux_amd64'];
  expect(await mirror.command(warm)).toEqual(printed(/\n1 downloaded\n/));
  return provider;
}

test('gaps exits with 1 and names the warm command that closes them, without any token', async () => {
  const directory = temporaryDirectory();
  const provider = registry.provider('hashicorp/wanted', { versions: ['1.0.0', '2.0.0'] });
  const configuration = { terraform: { required_providers: { wanted: { source: `${provider}`, version: '< 2' } } } };
  writeFileSync(join(directory, 'main.tf.json'), JSON.stringify(configuration));
  writeFileSync(join(directory, 'notes.txt'), 'not for the mirror');
  const gaps = ['gaps', directory, '--platform', 'linux_amd64'];

  const missing = await larder.command([...gaps, '--token', 'wrong', '--token=secret-of-operators']);
  expect(missing).toMatchObject({ exitCode: 1, output: expect.stringContaining(`${provider} < 2`) });
  const [advice = ''] = /larder warm .*/.exec(missing.output) ?? [];
  expect(advice).toBe(`larder warm ${directory} --platform linux_amd64`);
  expect(await larder.command(advice.split(' ').slice(1))).toEqual(printed(/\n1 downloaded\n/));
  expect(await larder.command(gaps)).toEqual(
    printed(/^nothing is missing for linux_amd64 with Terraform and OpenTofu\n/),
  );
});

test('the help of gaps names the setting for its platforms', async () => {
  expect(await larder.command(['gaps', '--help'])).toEqual(printed(/by\s+default\s+warm.platforms/));
});

test('lock adds the hashes of all platforms to a lock file', async () => {
  const lockFile = join(temporaryDirectory(), '.terraform.lock.hcl');
  writeFileSync(lockFile, `provider "${await store('hashicorp/locked')}" {\n  version = "1.0.0"\n}\n`);
  expect(await larder.command(['lock', lockFile])).toEqual(printed(/added the missing hashes/));
  expect(readFileSync(lockFile, 'utf8').match(/zh:/g)).toHaveLength(4);
});

test('ls shows what pin has pinned', async () => {
  const provider = await store('hashicorp/listed');
  expect(await larder.command(['pin', `${provider} < 2`])).toEqual(printed(/< 2/));
  expect(await larder.command(['ls', `${provider}`])).toEqual(
    printed(/^registry\S+listed 1\.0\.0 +\d+ kB +used \S+ +pinned +linux_amd64$/m),
  );
});

test('verify counts a stored version, and status does not once purge has removed it, pinned or not', async () => {
  const larder = await startInProcess({ registry });
  const provider = await store('hashicorp/purged', larder);
  await larder.admin('PUT', '/pins', { patterns: [`${provider} < 2`] });
  expect(await larder.command(['verify'])).toEqual(printed(/^1 intact$/m));
  expect(await larder.command(['purge', `${provider}`])).toEqual(printed(/purged 1\.0\.0 +removed/));
  expect(await larder.command(['status'])).toEqual(printed(/^sealed +no\nstored +0 providers/m));
});

test('warm works without a server, and exits with 1 when one item fails', async () => {
  const larder = await startInProcess({ registry });
  await larder.stop();
  const provider = registry.provider('hashicorp/unserved', { versions: ['1.0.0', '2.0.0'] });
  const warm = ['warm', '--provider', `${provider} ~> 2.0`, '--platform', 'linux_arm64'];
  expect(await larder.command(warm, '')).toEqual(printed(/\n1 downloaded\n/));
  const { exitCode, output } = await larder.command([...warm, '--provider', 'hashicorp/none', '--json'], '');
  expect(exitCode).toBe(1);
  expect(JSON.parse(output).items[0]).toMatchObject({ item: `${provider} 2.0.0 linux_arm64`, state: 'present' });
});

test('an unknown option exits with 2', async () => {
  expect(await larder.command(['seal', '--of'])).toMatchObject({ exitCode: 2 });
});

test('a command exits with 2 and names its server or its store when that is gone, and makes no new store', async () => {
  const larder = await startInProcess({ registry });
  await larder.stop();
  expect(await larder.command(['seal'])).toMatchObject({ exitCode: 2, output: expect.stringContaining(larder.url) });
  rmSync(larder.data, { recursive: true });
  const lost = { exitCode: 2, output: expect.stringContaining(`there is no store in ${larder.data}`) };
  expect(await larder.command(['seal'], '')).toEqual(lost);
  expect(existsSync(larder.data)).toBe(false);
});

test.for(['gaps', 'status'])('%s names its mirror first, and in JSON', async (name) => {
  const env = {
    LARDER_SERVER: larder.url,
    LARDER_TOKEN: LARDER_ADMIN_TOKEN,
    LARDER_CA: join(inject('identity'), 'ca.pem'),
  };
  const args = name === 'gaps' ? [name, '--provider', 'hashicorp/unstored'] : [name];
  expect((await runCommand(args, env)).output.split('\n')[0]).toBe(`larder: working on the mirror at ${larder.url}`);
  expect(JSON.parse((await runCommand([...args, '--json'], env)).output).target).toEqual({ server: larder.url });
});

describe('a new store', () => {
  const warm = (data: string) => runCommand(['warm', temporaryDirectory()], { LARDER_DATA: data });

  test('is created for a script with a warning, and the next verdict names it first', async () => {
    const data = join(temporaryDirectory(), 'data');
    expect((await warm(data)).output).toContain(
      `larder: warning: there is no store in ${data}, so a new one is created`,
    );
    const { output } = await runCommand(['gaps', '--provider', 'hashicorp/aws'], { LARDER_DATA: data });
    expect(output.split('\n')[0]).toBe(`larder: working on the store in ${data}`);
  });

  test('is not created by a dry run, which assumes an empty one', async () => {
    const [data, exported] = [join(temporaryDirectory(), 'data'), temporaryDirectory()];
    const outer = await startInProcess({ registry });
    await outer.admin('PUT', '/blocks', { patterns: ['*/acme/withdrawn'], reason: 'bad' });
    await outer.command(['export', exported]);
    const { exitCode, output } = await runCommand(['import', exported, '--dry-run'], { LARDER_DATA: data });
    expect(output).toContain(`there is no store in ${data}, so this dry run assumes an empty one`);
    expect(output).toMatch(/acme\/withdrawn.*would be/);
    expect(exitCode).toBe(0);
    expect(existsSync(data)).toBe(false);
  });

  test.for([
    { line: '\n', isCreated: false },
    { line: 'y\n', isCreated: true },
  ])('is created at a terminal only after a yes: $isCreated', async ({ line, isCreated }) => {
    const data = join(temporaryDirectory(), 'data');
    const shown = atTerminal(line);
    await warm(data);
    expect(shown()).toEqual(expect.stringContaining(`there is no store in ${data}, and you have not named a mirror`));
    expect(existsSync(data)).toBe(isCreated);
  });
});

test.for([
  { args: ['unknown.example/acme/widget', '--reason', 'bad'], refusal: 'unknown.example is not mirrored here' },
  { args: ['*/acme/never', '--remove'], refusal: 'there is no block */acme/never' },
])('a dry run of block is refused as the real run is: $refusal', async ({ args, refusal }) => {
  const real = await larder.command(['block', ...args]);
  expect(real).toEqual({ exitCode: 2, output: expect.stringContaining(refusal) });
  expect(await larder.command(['block', ...args, '--dry-run'])).toEqual(real);
});

test('a command without a server and a server on the same data do not run the same job', async () => {
  const larder = await startInProcess({ registry });
  const platforms = ['linux_amd64', 'linux_arm64'];
  const provider = registry.provider('hashicorp/alone', { platforms, size: 100_000 });
  registry.on(/alone.*\.zip/, over(3_000));
  const options = platforms.flatMap((platform) => ['--platform', platform]);
  const alone = await larder.command(['warm', '--provider', `${provider}`, ...options], '');
  expect(alone).toEqual({ exitCode: 0, output: expect.stringContaining('\n2 downloaded\n') });
  expect(registry.count(/alone.*\.zip/)).toBe(2);
  expect(await larder.admin('GET', '/jobs')).toMatchObject([{ state: 'done' }]);
});

test('a command reaches its server through the proxy, unless NO_PROXY names it', async () => {
  const HTTPS_PROXY = await startProxy(larder, { login: 'me:password' });
  const through = await larder.command(['status'], 'https://larder.example.test', {
    HTTPS_PROXY: `me:password@${HTTPS_PROXY}`,
  });
  expect(through.exitCode, through.output).toBe(0);
  const refused = await larder.command(['status'], 'https://larder.example.test', { HTTPS_PROXY });
  expect(refused.output).toMatch(/through the proxy .*407/);
  const direct = await larder.command(['status'], larder.url.replace('localhost', '0.0.0.0'), {
    HTTPS_PROXY,
    NO_PROXY: '0.0.0.0',
  });
  expect(direct.output).toContain('does not answer: its certificate is for other names (ERR_TLS_CERT_ALTNAME_INVALID)');
});
