import { once } from 'node:events';
import { appendFileSync, cpSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { hashBytes } from '../../../src/transfer/manifest.ts';
import { GIT, needsIn, startUpstreams, warm, writeFiles } from '../../support/freeze.ts';
import { startInProcess } from '../../support/in-process.ts';
import type { Larder } from '../../support/larder.ts';
import { atEnd, temporaryDirectory } from '../../support/resources.ts';

const NULL = 'registry.terraform.io/hashicorp/null';
const ARCHIVE = `${NULL}/terraform-provider-null_2.0.0_linux_amd64.zip`;
const BUNDLE = 'repositories/git.example.test/acme/leaf.bundle';
const MANIFEST = 'larder-export.json';

const upstreams = await startUpstreams();
const needs = writeFiles({
  'main.tf': `resource "null_resource" "a" {}\nmodule "leaf" { source = "git::${GIT}/acme/leaf.git?ref=v1" }`,
  'net/main.tf': 'module "net" { source = "acme/net/aws" }',
});
const full = await startInProcess({ ...upstreams, config: { ...upstreams.config, warm: { client: 'terraform' } } });
await warm(full, await needsIn(needs, ['.'], { platform: ['linux_amd64', 'darwin_arm64'] }));

const startSealed = (): Promise<Larder> =>
  startInProcess({ ...upstreams, config: { ...upstreams.config, sealed: true } });

/** Runs a command, and expects its exit code. Returns its output. */
async function run(larder: Larder, exitCode: number, ...args: string[]): Promise<string> {
  const result = await larder.command(args);
  expect(result.exitCode, result.output).toBe(exitCode);
  return result.output;
}

test('a git module is carried, an export is no use, and an import names what is absent', async () => {
  const [directory, sealed] = [temporaryDirectory(), await startSealed()];
  const observe = async () => ({
    inventory: await full.admin('GET', '/inventory'),
    requests: `${(await full.get('/metrics')).body}`.match(/^larder_requests_total.*"(?:hit|miss)".*/gm),
    upstreamRequests: upstreams.registry.requests.length,
  });
  const before = await observe();
  expect(await run(full, 0, 'export', directory)).toBe('4 exported\n');
  // A time of use may become a few milliseconds earlier, when the file's own time replaces the one in memory.
  const inventory = before.inventory.map((entry) => ({
    ...entry,
    usedAt: expect.toSatisfy((time) => time <= entry.usedAt, `not after ${entry.usedAt}`),
  }));
  expect(await observe()).toEqual({ ...before, inventory });

  const damaged = temporaryDirectory();
  cpSync(directory, damaged, { recursive: true });
  rmSync(join(damaged, ARCHIVE));
  appendFileSync(join(damaged, BUNDLE), 'more');
  writeFileSync(join(damaged, NULL, 'copy.zip'), '');
  const output = await run(sealed, 1, 'import', damaged);
  expect(output).toContain(`the export lists ${ARCHIVE} and lacks it`);
  expect(output).toContain(`${BUNDLE} is not what ${MANIFEST} lists`);
  expect(output).toMatch(/copy.zip +it is skipped.*4 imported, 3 failed\n$/s);

  // As macOS does on a disk of another system.
  for (const name of [`${NULL}/._2.0.0.release.json`, ARCHIVE.replace('/terraform-', '/._terraform-'), `._${MANIFEST}`])
    writeFileSync(join(directory, name), '\0\x05\x16\x07');
  expect(await run(sealed, 0, 'import', directory)).toBe('4 already cached, 2 imported\n');
  await run(sealed, 0, 'gaps', needs, '--client', 'terraform', '--platform', 'linux_amd64');
});

test('an export names a pattern that fits nothing and a blocked version, and its import does too', async () => {
  const directory = join(temporaryDirectory(), 'new');
  const typo = 'registry.terraform.io/hashicrop/*';
  expect(await run(full, 1, 'export', directory, typo)).toContain(`${typo}  nothing in the cache matches`);
  expect(await run(full, 0, 'export', directory, NULL, '--dry-run')).toContain(`${NULL} 2.0.0  would be exported`);
  expect(existsSync(directory)).toBe(false);

  const patterns = [`${NULL} 2.0.0`];
  await full.admin('PUT', '/blocks', { patterns, reason: 'it leaks keys' });
  const blocked = await full
    .command(['export', directory])
    .finally(() => full.admin('DELETE', '/blocks', { patterns }));
  expect(blocked).toEqual({ exitCode: 1, output: expect.stringMatching(/null 2.0.0 .*blocked: it leaks keys/) });
  expect(await run(full, 1, 'import', directory)).toMatch(/null 2.0.0 +it was not exported: .*it leaks keys/);

  expect(await run(full, 0, 'export', directory, '--platform', 'darwin_arm64')).toBe(
    '1 exported, 3 already exported\n',
  );
  expect(JSON.parse(readFileSync(join(directory, MANIFEST), 'utf8')).absent).toEqual({});
  expect(existsSync(join(directory, ARCHIVE))).toBe(false);
});

test('an import takes what nothing vouches for only with --trust, and never with --sha256', async () => {
  const [directory, other, sealed] = [temporaryDirectory(), temporaryDirectory(), await startSealed()];
  await run(full, 0, 'export', directory, 'git.example.test');
  await run(full, 0, 'export', other, NULL, 'registry.terraform.io/acme', '--platform', 'linux_amd64');
  cpSync(other, directory, { recursive: true, filter: (path) => !path.endsWith('.json') });
  const sha256 = hashBytes(readFileSync(join(directory, MANIFEST)));
  expect(await run(sealed, 2, 'import', directory, '--sha256', '0'.repeat(64))).toContain(`has no ${MANIFEST} with`);
  const checked = await run(sealed, 1, 'import', directory, '--sha256', sha256, '--trust', '--dry-run');
  expect(checked).toMatch(/leaf.bundle +would be imported.*does not list.*does not list/s);
  expect(await run(sealed, 1, 'import', directory)).toMatch(/--trust.*--trust.*2 failed, 1 imported/s);
  expect(await run(sealed, 0, 'import', directory, '--trust')).toMatch(/^2 imported, 1 already cached\n.*SHA256SUMS/);
});

test('an import that is redirected has stored nothing, and says so', async () => {
  const proxy = createServer((req, res) => {
    req.resume().on('end', () => res.writeHead(301, { location: full.url + req.url }).end());
  }).listen(0, '127.0.0.1');
  atEnd(() => proxy.close());
  await once(proxy, 'listening');
  const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const { exitCode, output } = await full.command(['import', writeFiles({ [ARCHIVE]: 'PK' })], url);
  expect(output).toContain(`${url} responded with HTTP 301`);
  expect(exitCode).toBe(1);
});

test('files select what they need, and what is not stored is named', async () => {
  const directory = temporaryDirectory();
  expect(await run(full, 0, 'export', directory, join(needs, 'net'))).toBe('1 exported\n');
  const more = writeFiles({ 'main.tf': 'provider "random" {}' });
  const output = await run(full, 1, 'export', directory, needs, more, '--terraform');
  expect(output).toMatch(/hashicorp\/random +it is not stored\n1 failed, 3 exported, 1 already exported\n$/);
});

test('a repository is refused like a version, by both commands', async () => {
  const [directory, patterns] = [temporaryDirectory(), ['git.example.test/acme/leaf']];
  await run(full, 0, 'export', directory, ...patterns);
  const other = await startInProcess({ registry: upstreams.registry });
  expect(await run(other, 1, 'import', directory)).toContain('acme/leaf is not mirrored here');
  await full.admin('PUT', '/blocks', { patterns, reason: 'it leaks keys' });
  const blocked = await full.command(['export', directory, ...patterns]);
  await full.admin('DELETE', '/blocks', { patterns });
  expect(blocked).toEqual({ exitCode: 1, output: expect.stringContaining('is blocked: it leaks keys') });
});
