import { expect } from 'vitest';
import { readRecipe } from '../../support/own-modules.ts';
import { CLIS, startWithReleases } from '../../support/own-modules-clients.ts';
import { testWith } from '../../support/resources.ts';

const test = testWith('terraform', 'curl');

test('a range picks the newest tag, and a new one after the refresh request', async () => {
  const { larder, release, configure, run, install } = await startWithReleases();
  const directories = CLIS.map(() => configure(larder.name));
  for (const [index, cli] of CLIS.entries())
    expect(await install(cli, directories[index]), cli).toBe('network 1.1.0, queue 1.1.0');

  release('1.2.0');
  const [create, request] = readRecipe('Release', { 'larder.corp.example': larder.name });
  const created = await larder.command(create.trim().split(' ').slice(1));
  const env = { LARDER_TOKEN: /^larder_\S+/m.exec(created.output)?.[0] };
  await run(['sh', '-c', request], directories[0], larder.name, { env });
  expect(await install(CLIS.at(-1), directories.at(-1))).toBe('network 1.2.0, queue 1.1.0');
  expect(await larder.command(['refresh', 'infra/queue/aws'], larder.url, env)).toMatchObject({ exitCode: 0 });
  for (const [index, cli] of CLIS.entries())
    expect(await install(cli, directories[index]), cli).toBe('network 1.2.0, queue 1.2.0');
});
