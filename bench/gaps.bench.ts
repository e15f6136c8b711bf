import { expect, test } from 'vitest';
import { GIT, needsIn, startUpstreams, warm, writeFiles } from '../test/support/freeze.ts';
import { startLarder } from '../test/support/larder.ts';
import { recordUnder, repeat, report } from './figures.ts';

recordUnder('Gaps');

/** Writes root modules that call one git module. Their texts differ, so that each has to be parsed. */
function writeRoots(count: number): string {
  const text = (index: number): string => `module "net${index}" { source = "git::${GIT}/acme/leaf.git?ref=v1" }\n`;
  return writeFiles(
    Object.fromEntries(Array.from({ length: count }, (_, index) => [`r${index}/main.tf`, text(index)])),
  );
}

test('root modules that call one git module', async () => {
  const { registry, config } = await startUpstreams();
  const larder = await startLarder({ registry, config });
  await warm(larder, await needsIn(writeRoots(1)));
  for (const count of [200, 2_000]) {
    const directory = writeRoots(count);
    const { seconds, megabytes } = await repeat(3, async () => {
      await larder.restart();
      const startedAt = performance.now();
      const { exitCode, output } = await larder.command(['gaps', directory]);
      expect(exitCode, output).toBe(0);
      return { seconds: (performance.now() - startedAt) / 1_000, megabytes: larder.memory().peak / 1e6 };
    });
    const work = `\`larder gaps\`, ${count.toLocaleString('en')} roots that call one git module, both clients`;
    report(`${work}, s`, seconds);
    report(`${work}, the server's peak memory, MB`, megabytes);
  }
});

test('directories with many git sources', async () => {
  const { registry, repositories, config } = await startUpstreams();
  const larder = await startLarder({ registry, config });
  const call = (repository: string, tag: string): string => {
    repositories.commit(repository, { 'main.tf': `# ${repository} ${tag}` }, tag);
    return `module "${tag}" { source = "git::${GIT}/${repository}?ref=${tag}" }\n`;
  };
  const roots = Array.from({ length: 17 }, (_, index) => [
    `r${index}/main.tf`,
    ['v1', 'v2', 'v3'].map((tag) => call(`acme/r${index}.git`, tag)).join(''),
  ]);
  const directory = writeFiles(Object.fromEntries(roots));
  await warm(larder, await needsIn(directory));
  const { seconds } = await repeat(3, async () => {
    const startedAt = performance.now();
    const { exitCode, output } = await larder.command(['gaps', directory]);
    expect(exitCode, output).toBe(0);
    return { seconds: (performance.now() - startedAt) / 1_000 };
  });
  report('`larder gaps`, 17 roots that call 3 tags of a repository each, both clients, s', seconds);
});
