import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect } from 'vitest';
import { writeFiles } from '../support/freeze.ts';
import { GIT_HOST, MONOREPO, readRecipe } from '../support/own-modules.ts';
import { CLIS, startWithReleases } from '../support/own-modules-clients.ts';
import { temporaryDirectory, testWith } from '../support/resources.ts';

const test = testWith('terraform', 'tofu', 'terragrunt');

let world: Awaited<ReturnType<typeof startWithReleases>>;
beforeAll(async () => {
  world = await startWithReleases();
  world.release('1.2.0');
});

describe('Terragrunt', () => {
  const readUnits = () => readRecipe('With Terragrunt', { 'larder.corp.example': world.larder.name });
  const [settings] = readRecipe('Clients', { 'larder.corp.example': '127.0.0.1' }); // it leaves out the port
  const plan = (unit, exitCode = 0) =>
    world.run(['terragrunt', 'plan', '-no-color'], unit, world.larder.name, { settings, exitCode });
  const call = (source) => `module "m" { source = "${source}" }\noutput "release" { value = module.m.release }`;

  test('loses what a tfr:// module calls outside of its directory, which gaps foresees and a module block avoids', async () => {
    const { larder } = world;
    const [recipe, wrapper] = readUnits();
    const unit = writeFiles({ 'terragrunt.hcl': recipe.replace('worker', 'queue') });
    expect(await plan(unit, 1)).toContain('Unreadable module directory');
    const foreseen = /terragrunt.hcl.* Terragrunt keeps only modules\/queue .*\.\.\/labels.*module block/;
    for (const command of ['warm', 'gaps']) {
      const output = expect.stringMatching(foreseen);
      expect(await larder.command([command, unit]), command).toEqual({ exitCode: 1, output });
    }

    const output = 'output "release" { value = module.queue.release }';
    const mended = writeFiles({ 'terragrunt.hcl': '', 'main.tf': wrapper + output });
    expect(await plan(mended)).toContain('queue 1.1.0');
    expect(await larder.command(['gaps', mended])).toMatchObject({ exitCode: 0 });
  });

  test('gets a tfr:// module that has a link to each module that it reaches', async () => {
    const { larder, repositories } = world;
    const [recipe] = readUnits();
    const files = {
      'modules/worker/main.tf': call('./role'),
      'modules/worker/role': '-> ../role',
      'modules/worker/labels': '-> ../labels',
      'modules/role/main.tf': call('../labels'),
    };
    repositories.commit(MONOREPO, files, 'modules/worker/v1.1.0');
    await larder.admin('POST', '/refresh?module=infra/worker/aws');
    const unit = writeFiles({ 'terragrunt.hcl': recipe });
    expect(await plan(unit)).toContain('queue 1.2.0');
    expect(await larder.command(['gaps', unit])).toMatchObject({ exitCode: 0 });
  });
});

// The last one, because it stops the mirror.
test('init succeeds with the git host stopped, and in a sealed mirror with another name after export and import', async () => {
  const { registry, larder, startSecond, release, configure, run, install } = world;
  release('1.3.0');
  await larder.admin('POST', '/refresh');
  const directory = configure(larder.name);
  expect(await larder.command(['warm', directory])).toMatchObject({ exitCode: 0 });

  await registry.stop();
  await larder.stop();
  await run(['rm', '-r', 'metadata', 'git'], larder.data);
  await larder.start();
  for (const cli of CLIS) expect(await install(cli, configure(larder.name)), cli).toBe('network 1.3.0, queue 1.3.0');

  const carried = temporaryDirectory();
  const exported = await larder.command(['export', carried]);
  expect(exported).toEqual({ exitCode: 0, output: expect.stringContaining('infra/modules is left out') });
  expect(readFileSync(join(carried, 'larder-export.json'), 'utf8')).not.toContain(GIT_HOST);
  await larder.stop();
  const sealed = await startSecond(larder, (config) => {
    config.sealed = true;
    delete config.upstreams.hosts[larder.name].credentials;
  });
  expect(await sealed.command(['import', carried])).toMatchObject({ exitCode: 0 });
  const settings = `host "${larder.name}" {\n  services = { "modules.v1" = "https://${sealed.name}/registry/${larder.name}/v1/modules/" }\n}\n`;
  for (const cli of CLIS) {
    expect(await install(cli, configure(sealed.name), sealed.name), cli).toBe('network 1.3.0, queue 1.3.0');
    expect(await install(cli, configure(larder.name), larder.name, { settings }), cli).toBe(
      'network 1.3.0, queue 1.3.0',
    );
  }
  for (const name of [sealed.name, larder.name])
    expect(await sealed.command(['gaps', configure(name)])).toMatchObject({ exitCode: 0 });
  // The stand-in is also both public registries.
  expect(registry.requests.filter(({ host }) => host !== GIT_HOST)).toEqual([]);
});
