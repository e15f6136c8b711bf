/** What must hold for the only copy of an own provider, in a directory and in a bucket alike. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Files } from '../../src/storage/files.ts';
import type { Larder } from './larder.ts';
import { writeRelease } from './own-providers.ts';
import type { Registry } from './registry.ts';
import { temporaryDirectory } from './resources.ts';
import { atTerminal } from './terminal.ts';
import { zip } from './zip.ts';

export const ACME = 'terraform.local/acme';
export const PLATFORMS = ['darwin_arm64', 'linux_amd64'];
export const PUBLIC = 'registry.opentofu.org';
const nameOf = (platform: string) => `terraform-provider-widget_1.0.0_${platform}.zip`;
export const pathOf = (platform: string) => `own-providers/${ACME}/widget/${nameOf(platform)}`;

export async function restartWith(larder: Larder, settings: object): Promise<void> {
  await larder.stop();
  const before = JSON.parse(readFileSync(larder.configFile, 'utf8'));
  writeFileSync(larder.configFile, JSON.stringify({ ...before, ...settings }));
  await larder.start();
}

export function withNamespaces(...names: string[]) {
  return { providers: { namespaces: Object.fromEntries(names.map((name) => [name, {}])) } };
}

export async function listWarnings(larder: Larder): Promise<string[]> {
  return (await larder.admin('GET', '/status')).warnings;
}

export async function statusOf(larder: Larder, address: string): Promise<number> {
  return (await larder.get(`/providers/${address}/index.json`)).status;
}

/** Removes an archive and its hash file, as a restore from a partial backup does. */
export async function lose(files: Files, path: string): Promise<void> {
  for (const each of [path, `${path}.h1`]) await files.remove(each);
}

/** @param start starts a Larder in this process, on a new store */
export function testOnlyCopy(
  registry: Registry,
  start: (config: Record<string, unknown>) => Promise<{ larder: Larder; files: Files; isBucket: boolean }>,
): void {
  const release = writeRelease('widget', { platforms: PLATFORMS });
  const startWithWidget = async () => {
    const started = await start({ providers: { namespaces: { [ACME]: { anonymous: 'read' } } } });
    expect(await started.larder.command(['publish', ACME, release.directory])).toMatchObject({ exitCode: 0 });
    return started;
  };

  test('a namespace that hides public providers is warned about, and removing it frees them', async () => {
    const { larder, isBucket } = await start({});
    const addresses = [`${PUBLIC}/hashicorp/aws`, `${PUBLIC}/vendor/cloud`];
    for (const address of addresses) registry.provider(address, { platforms: ['linux_amd64'] });
    await larder.get(`/providers/${addresses[1]}/terraform-provider-cloud_1.0.0_linux_amd64.zip`);
    await expect.poll(() => larder.admin('GET', '/inventory')).toHaveLength(1);
    const refusal = await larder.command(['publish', `${PUBLIC}/hashicorp`, release.directory]);
    expect(refusal.output).toContain('use a namespace of your company, also for a fork');

    await restartWith(larder, withNamespaces(`${PUBLIC}/hashicorp`, 'corp.example/vendor', ACME));
    const warnings = await listWarnings(larder);
    expect(warnings).toEqual([
      expect.stringContaining('hashicorp in providers.namespaces hides all public providers of hashicorp'),
      expect.stringContaining(`corp.example/vendor in providers.namespaces hides the cached ${addresses[1]};`),
    ]);
    for (const warning of warnings) expect(larder.output()).toContain(warning);
    const check = await larder.command(['serve', '--check']);
    expect(check.exitCode).toBe(0);
    expect(warnings.map((warning) => check.output.includes(warning))).toEqual([true, !isBucket]);

    await restartWith(larder, withNamespaces());
    for (const address of addresses) expect(await statusOf(larder, address)).toBe(200);
    expect(await listWarnings(larder)).toEqual([]);
  });

  test('what was published stays private without its namespace, with a warning, until it is purged', async () => {
    const names = [`${PUBLIC}/hashicorp`, ACME];
    const { larder } = await start(withNamespaces(...names));
    registry.provider(`${PUBLIC}/hashicorp/null`);
    for (const name of names) await larder.command(['publish', name, release.directory]);
    await restartWith(larder, withNamespaces());
    expect(await statusOf(larder, `${PUBLIC}/hashicorp/widget`)).toBe(401);
    expect(await listWarnings(larder)).toEqual([
      expect.stringContaining(`${PUBLIC}/hashicorp stays private because it has own providers`),
      expect.stringContaining(`these settings do not serve: ${ACME}/widget;`),
    ]);
    await larder.command(['purge', ...names.map((name) => `${name}/widget`)]);
    await larder.restart();
    expect(await statusOf(larder, `${PUBLIC}/hashicorp/null`)).toBe(200);
    expect(await listWarnings(larder)).toEqual([]);
  });

  test('a terminal asks before a purge, and --rebind removes no provider', async () => {
    const { larder } = await startWithWidget();
    const rebound = await larder.command(['purge', '--rebind', 'acme/widget']);
    expect(rebound).toEqual({ exitCode: 1, output: expect.stringContaining('--rebind removes no provider') });
    atTerminal('n\n');
    for (const options of [[], ['--pinned'], ['--no-pinned']]) {
      expect(await larder.command(['purge', 'acme/widget', ...options])).toEqual({
        exitCode: 2,
        output: expect.stringContaining(`${ACME}/widget 1.0.0 is an own provider, and this may be the only copy`),
      });
    }
    expect(await statusOf(larder, `${ACME}/widget`)).toBe(200);
    atTerminal('y\n');
    expect(await larder.command(['purge', 'acme/widget'])).toMatchObject({ exitCode: 0 });
    expect(await statusOf(larder, `${ACME}/widget`)).toBe(404);
  });

  test('verify and export name lost archives, and import repairs lost and damaged ones', async () => {
    const { larder, files } = await startWithWidget();
    const backup = temporaryDirectory();
    await larder.command(['export', backup]);
    const expectRepair = async () => {
      expect(await larder.command(['import', backup])).toMatchObject({ exitCode: 0 });
      expect(await larder.command(['verify'])).toMatchObject({ exitCode: 0 });
      for (const [name, bytes] of Object.entries(release.zips))
        expect((await larder.get(`/providers/${ACME}/widget/${name}`)).body).toEqual(bytes);
    };
    for (const lost of [PLATFORMS.slice(0, 1), PLATFORMS]) {
      for (const platform of lost) await lose(files, pathOf(platform));
      for (const command of [['export', temporaryDirectory()], ['verify']]) {
        const { exitCode, output } = await larder.command(command);
        expect([exitCode, PLATFORMS.filter((each) => output.includes(pathOf(each)))], output).toEqual([1, lost]);
      }
    }
    const { output } = await larder.command(['export', temporaryDirectory()]);
    expect(output.match(/from a backup/g)).toHaveLength(1);
    await expectRepair();

    // The size is right and the hash file is newer, so only reading the archive reveals the damage.
    const path = pathOf('linux_amd64');
    await files.writeText(path, 'x'.repeat(release.zips[nameOf('linux_amd64')].length));
    await files.writeText(`${path}.h1`, `${await files.readText(`${path}.h1`)}`);
    expect(await larder.command(['verify'])).toEqual({ exitCode: 1, output: expect.stringContaining('it is damaged') });
    await expectRepair();
  });

  test('a mirror that imports some platforms can lose only those', async () => {
    const [first, { larder, files }] = await Promise.all([startWithWidget(), start(withNamespaces(ACME))]);
    const exported = temporaryDirectory();
    await first.larder.command(['export', exported, '--platform', 'linux_amd64']);
    for (const command of [['import', exported], ['verify'], ['export', temporaryDirectory()]])
      expect(await larder.command(command)).toMatchObject({ exitCode: 0 });
    await lose(files, pathOf('linux_amd64'));
    const { output } = await larder.command(['verify']);
    expect(PLATFORMS.filter((each) => output.includes(pathOf(each)))).toEqual(['linux_amd64']);
  });

  test('the start adds the platforms to a record of 0.6, so that a copy with other file times hides no loss', async () => {
    const { larder, files } = await startWithWidget();
    const path = `own-providers/${ACME}/widget/1.0.0.release.json`;
    const read = async () => JSON.parse(`${await files.readText(path)}`);
    const record = await read();
    await larder.stop();
    await files.writeText(path, JSON.stringify({ ...record, storedPlatforms: undefined }));
    await larder.start();
    await expect.poll(read).toEqual(record);

    // An archive that is newer than a record of 0.6 looks like the result of a partial import.
    const copy = join(temporaryDirectory(), 'copy.zip');
    writeFileSync(copy, release.zips[nameOf('darwin_arm64')]);
    await files.add(copy, pathOf('darwin_arm64'));
    const lost = pathOf('linux_amd64');
    await lose(files, lost);
    expect(await larder.command(['verify'])).toEqual({ exitCode: 1, output: expect.stringContaining(lost) });
  });

  test('verify names a damaged record', async () => {
    const { larder, files } = await startWithWidget();
    await files.writeText(`own-providers/${ACME}/widget/1.0.0.release.json`, '{');
    const output = expect.stringContaining('1.0.0.release.json is damaged');
    expect(await larder.command(['verify'])).toEqual({ exitCode: 1, output });
  });

  test('a release that the CLIs cannot use is refused, and its version stays free', async () => {
    const { larder, files } = await start(withNamespaces(ACME));
    const { directory } = writeRelease('widget', { platforms: ['windows_amd64'] });
    const program = { 'terraform-provider-widget': 'x' };
    for (const [name, bytes] of Object.entries({
      [nameOf('linux_amd64').replace('.zip', '.tar.gz')]: '',
      [nameOf('linux_aarch64')]: zip(program),
      [nameOf('darwin_amd64')]: zip(program, { mode: 0o100644 }),
      [nameOf('darwin_arm64')]: zip({ ...program, 'docs/': '' }),
    }))
      writeFileSync(join(directory, name), bytes);
    const refusal = await larder.command(['publish', ACME, directory]);
    const remedies = /linux_arm64\.zip instead; rename it.*formats: \[zip\].*chmod \+x.*zip -D/s;
    expect(refusal).toEqual({ exitCode: 2, output: expect.stringMatching(remedies) });
    expect(await larder.command(['publish', ACME, directory, '--dry-run'])).toEqual(refusal);
    expect(await files.list(`own-providers/${ACME}/widget`)).toEqual([]);
  });
}
