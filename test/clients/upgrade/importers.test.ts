/** Gives an export of today to the real commands and servers of 0.3 to 0.5, which are built from the git history. */
import { join } from 'node:path';
import { beforeAll, describe, expect, inject, test, vi } from 'vitest';
import { type Entry, GIT_HOST, OWN_HOST, REGISTRY, startBorders, TOKEN } from '../../support/borders.ts';
import { buildRelease, hasHistory } from '../../support/earlier-releases.ts';
import { LARDER_ADMIN_TOKEN, type Larder, MAIN, startLarder } from '../../support/larder.ts';
import { start as startProgram, temporaryDirectory } from '../../support/resources.ts';

describe.runIf(hasHistory)('an export with private content', () => {
  const programs = { today: MAIN };
  const [exported, ofProvider] = [temporaryDirectory(), temporaryDirectory()];
  let first: Larder;
  let world: Awaited<ReturnType<typeof startBorders>>;
  let [own, tool, provider]: Entry[] = [];

  beforeAll(async () => {
    for (const release of ['0.3', '0.4', '0.5'] as const) programs[release] = buildRelease(release);
    world = await startBorders();
    [own, tool, provider] = world.entries.filter(({ addresses }) => addresses.secret);
    first = await world.start(world.settingsOfFirst());
    for (const address of Object.values(provider.addresses)) await provider.upload?.(first, address);
    const second = await world.start(world.settingsOfInner({ first: first.url }));
    for (const { fetch, addresses } of world.entries)
      for (const address of [addresses.kept, addresses.secret ?? []].flat())
        if (address !== provider.addresses.secret) await fetch(second, address, TOKEN);
    await vi.waitFor(async () => expect(await second.admin('GET', '/inventory')).toHaveLength(8), 15_000);
    await second.admin('PUT', '/blocks', { patterns: [`${own.addresses.secret} 9.9.9`], reason: 'it leaks' });
    expect(await second.command(['export', exported])).toMatchObject({ exitCode: 0 });
    expect(await first.command(['export', ofProvider, provider.addresses.secret])).toMatchObject({ exitCode: 0 });
  });

  function startServer(release: string, isCareless: boolean): Promise<Larder> {
    const { access, sealed, providers: _unknownBefore06, ...others } = world.settingsOfInner({ isCareless });
    const upstreams = { hosts: { [REGISTRY]: {}, [OWN_HOST]: {} } };
    const config = { access, sealed, upstreams, git: { [GIT_HOST]: {} }, ...(release !== '0.3' && others) };
    return startLarder({ registry: world.registry, main: programs[release], config });
  }

  async function runImport(release: string, server: Larder, directory = exported) {
    const ca = join(inject('identity'), 'ca.pem');
    const env = { HOME: temporaryDirectory(), LARDER_TOKEN: LARDER_ADMIN_TOKEN };
    const args = [programs[release], 'import', directory, '--trust', '--server', server.url, '--ca', ca];
    const { exited, output } = startProgram(process.execPath, args, { env });
    return { exitCode: await exited, output: output() };
  }

  test.for([
    { command: '0.3', server: '0.3' },
    { command: '0.4', server: '0.3' },
    { command: 'today', server: '0.3' },
    { command: '0.3', server: '0.4' },
    { command: '0.4', server: '0.4' },
    { command: 'today', server: '0.4' },
    { command: '0.3', server: 'today' },
    { command: '0.4', server: 'today' },
  ])('is refused by the command of $command with the server of $server, and the rest is taken', async (releases) => {
    const server = await startServer(releases.server, true);
    const { exitCode, output } = await runImport(releases.command, server);
    expect(exitCode, output).toBe(1);
    expect(output).toContain(own.addresses.secret);
    expect(JSON.stringify(await server.admin('GET', '/inventory'))).not.toContain('secret');
    expect(JSON.stringify(await server.admin('GET', '/blocks'))).not.toContain('secret');
    if (releases.command !== 'today') expect(output).toContain('the blocks on private content');
    else if (releases.server === '0.4') expect(output).toContain(`${own.addresses.secret} 9.9.9 is left out`);
    const hasTools = releases.command !== '0.3' && releases.server !== '0.3';
    for (const entry of world.entries.filter((each) => hasTools || each !== tool))
      expect(await entry.fetch(server, entry.addresses.kept), entry.name).toBe('first');
  });

  test('loses its private provider at a server of 0.5, with either command', async () => {
    const server = await startServer('0.5', false);
    for (const command of ['0.5', 'today']) expect((await runImport(command, server, ofProvider)).exitCode).toBe(1);
    expect(await server.admin('GET', '/inventory')).toEqual([]);
  });

  test('has own providers that a replica of 0.5 neither serves nor removes', async () => {
    const { token } = await first.admin('POST', '/tokens', { name: 'pipeline', roles: ['publish'] });
    const upstreams = { hosts: { [OWN_HOST]: {} } };
    const config = { data: first.data, upstreams, limits: { disk: '1MB' } };
    const replica = await startLarder({ registry: world.registry, main: programs['0.5'], config });
    await expect(provider.fetch(replica, provider.addresses.secret)).rejects.toThrow(/^(?:404|502) /);
    expect(`${(await replica.get('/admin/search')).body}`).not.toContain(provider.addresses.secret);
    expect((await replica.admin('GET', '/tokens')).tokens).toMatchObject([{ name: 'pipeline', roles: ['read'] }]);
    await replica.command(['verify']);
    await replica.command(['purge', '*']);
    expect(await provider.fetch(first, provider.addresses.secret, token)).toBe('first');
  });

  test("is taken whole by a server of 0.4 that keeps it private, with today's command", async () => {
    const server = await startServer('0.4', false);
    expect(await runImport('today', server)).toMatchObject({ exitCode: 0 });
    const blocks = [{ pattern: `${own.addresses.secret} 9.9.9` }];
    expect(await server.admin('GET', '/blocks')).toMatchObject({ blocks });
    await runImport('0.4', server); // which does not see that block, and must not lift it
    expect(await server.admin('GET', '/blocks')).toMatchObject({ blocks });
    for (const { fetch, addresses } of [own, tool]) {
      await expect(fetch(server, addresses.secret)).rejects.toThrow(/^401 /);
      expect(await fetch(server, addresses.secret, TOKEN)).toBe('first');
    }
  });
});
