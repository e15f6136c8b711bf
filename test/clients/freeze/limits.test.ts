import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { gaps, initWith, needsIn, shortNames, startUpstreams, warm, writeFiles } from '../../support/freeze.ts';
import { MAIN, startLarder } from '../../support/larder.ts';
import { start, temporaryDirectory, testWith } from '../../support/resources.ts';

const { registry, config } = await startUpstreams();
const larder = await startLarder({ registry, config: { ...config, warm: { client: 'terraform' } } });

/** Runs the script of a directory in `inputs`, and returns where it has written. */
function make(name: string): string {
  const directory = temporaryDirectory();
  execFileSync('sh', [join(import.meta.dirname, 'inputs', name, 'make.sh')], { cwd: directory });
  return directory;
}
const large = make('large-files');

test('2,000 root modules are checked with few open files and no token', async () => {
  const text = `module "net" { source = "git::https://git.example.test/acme/leaf.git?ref=v1" }`;
  const directory = writeFiles(
    Object.fromEntries(Array.from({ length: 2_000 }, (_, index) => [`r${index}/main.tf`, text])),
  );
  await warm(larder, await needsIn(directory, ['r1']));
  const command = [process.execPath, MAIN, 'gaps', '--server', larder.url, '--ca', join(inject('identity'), 'ca.pem')];
  const env = { PATH: process.env['PATH'] };
  const { exited, output } = start('sh', ['-c', 'ulimit -n 256 && exec "$@"', 'sh', ...command], {
    cwd: directory,
    env,
  });
  expect(await exited, output()).toBe(0);
  expect(output()).toMatch(/^nothing is missing for \w+ with Terraform$/m);
});

test('a list that would exhaust the parser is refused with the limit', async () => {
  const { problems } = await gaps(larder, await needsIn(large, ['list']));
  expect(problems).toEqual([
    { file: 'list/main.tf', message: expect.stringContaining('limit of 250,000 punctuation') },
  ]);
  expect(larder.memory().peak).toBeLessThan(800e6);
});

test('generated JSON of more than 1 MiB is read', async () => {
  const { missing, problems } = await gaps(larder, await needsIn(large, ['json']));
  expect(shortNames(missing)).toEqual(['tf:null']);
  expect(problems).toEqual([]);
});

test('a request that is too large is told the limit and what to do', async () => {
  const { exitCode, output } = await larder.command(['gaps', join(large, 'total')]);
  expect(exitCode).toBe(2);
  expect(output).toMatch(/over the limit of 32 MB.*name fewer directories/s);
});

testWith('terraform')(
  'a client gets a new module during heavy parsing, which shows progress and ends with its request',
  async () => {
    const headers = { 'content-type': 'application/json', accept: 'text/event-stream' };
    // Each file takes a thread until its deadline, so this is work for minutes.
    const heredoc = `locals {\n a = <<EOT\n${'10.0.100.10/32\n'.repeat(60_000)}EOT\n}\n`;
    const files = Array.from({ length: 6 }, (_, index) => ({ path: `${index}.tf`, text: `${heredoc}# ${index}` }));
    const request = { method: 'POST', headers, body: JSON.stringify({ files }) };
    const checks = await Promise.all([1, 2, 3, 4].map(() => larder.open('/admin/gaps', request)));
    for (const check of checks)
      expect(`${await once(check, 'data')}`).toContain('"progress":"0 of 1 directories read"');

    const directory = writeFiles({ 'main.tf': 'module "net" { source = "acme/net/aws" }' });
    const { exitCode, output } = await initWith(inject('cli'), directory, larder);
    expect(exitCode, output).toBe(0);
    expect(checks.filter(({ complete }) => complete)).toEqual([]);

    for (const check of checks) check.destroy();
    expect((await gaps(larder, await needsIn(directory))).problems).toEqual([]); // which would wait for the four
  },
);
