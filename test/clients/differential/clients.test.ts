import { createHash } from 'node:crypto';
import { existsSync, lstatSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject } from 'vitest';
import { GitRepositories } from '../../support/git-host.ts';
import { startLarder } from '../../support/larder.ts';
import { startRegistry } from '../../support/registry.ts';
import { atEnd, testWith } from '../../support/resources.ts';
import { init } from '../../support/terraform.ts';
import type { Case, Verdict } from './case.ts';

const test = testWith('terraform', 'gpg');
/** `CLIENT=tofu`, or the path of any release, compares with that one. */
const cli = process.env['CLIENT'] ?? inject('cli');

const manual = readFileSync(join(import.meta.dirname, '../../../docs/compatibility.md'), 'utf8');
const [, differences] = manual.split('## Deliberate differences');

// What one run of the client cannot show is tested elsewhere:
// - dead IPv6 addresses beside a slow handshake need a resolver of their own: upstream/dial.test.ts
// - NO_PROXY with a range needs a host that is not on loopback: upstream/proxy.test.ts
// - the client has no minimum rate, and would wait for ever: upstream/client.test.ts
// - a platform that is added later, and Trivy's download without a version: e2e/partial-answers.test.ts
const table: (Case & { topic: string; host: string })[] = [];
for (const file of readdirSync(join(import.meta.dirname, 'cases'))) {
  const topic = file.replace('.ts', '');
  const { cases }: { cases: Case[] } = await import(`./cases/${topic}.ts`);
  table.push(...cases.map((each, index) => ({ ...each, topic, host: `${topic}-${index}.example.test` })));
}

const registry = await startRegistry();
const repositories = new GitRepositories();
atEnd(() => repositories.remove());
registry.on('.git/', repositories.serve);
const ca = join(inject('identity'), 'ca.pem');
const shared = await startLarder({ registry, config: settingsFor(table) });

test.for(table.map((row) => [row.topic, row.name, row] as const))('%s: %s', async ([, , row]) => {
  const { host, direct: verdict = 'installs', differs, except, reason } = row;
  const wanted = await row.publish({ registry, host, repositories });
  const { providers = [], modules = [], lockFor, larder: own } = wanted;
  const config = settingsFor([{ ...row, upstream: { ...row.upstream, ...own?.upstream } }]);
  const larder = own ? await startLarder({ registry, config, env: own.env ?? {} }) : shared;
  const logged = larder.output().length;
  const request = {
    cli,
    providers,
    modules,
    ...(lockFor && { command: ['providers', 'lock', `-platform=${lockFor}`] }),
  };
  const [direct, byHost, byMirror] = await Promise.all([
    init({ ...request, door: 'direct', registry, env: { GIT_SSL_CAINFO: ca, ...wanted.env } }),
    init({ ...request, larder, door: 'host' }),
    providers.length > 0 && !lockFor ? init({ ...request, larder, door: 'mirror' }) : undefined,
  ]);

  const log = (): string => larder.output().slice(logged);
  expect(verdictOf(direct), `directly: ${direct.output}`).toBe(verdict);
  if (reason) await expect.poll(log).toMatch(reason);
  if (differs || except) expect(differences).toContain(differs);
  const opposite = verdict === 'installs' ? 'fails' : 'installs';
  const expected = differs && !except ? opposite : verdict;
  const mirrored = byMirror ? [byHost, byMirror] : [byHost];
  for (const run of mirrored) expect(verdictOf(run), run.output + log()).toBe(expected);
  if (expected === 'fails' || verdict === 'fails') return;

  const files = readInstalled(direct.directory);
  expect(lockFor ? direct.lock : Object.keys(files)).not.toHaveLength(0);
  for (const run of mirrored) {
    const installed = readInstalled(run.directory);
    const names = Object.keys({ ...files, ...installed });
    const excepted = names.filter((name) => except?.test(name));
    const message = JSON.stringify({ direct: files, installed });
    expect(
      names.filter((name) => installed[name] !== files[name]),
      message,
    ).toEqual(excepted);
  }
  expect(byHost.lock).toBe(direct.lock);
  // From a network mirror, clients record only the hashes of their own platform.
  if (byMirror) expect(direct.lock.split('\n')).toEqual(expect.arrayContaining(byMirror.lock.split('\n')));
});

function settingsFor(rows: typeof table): Record<string, unknown> {
  return {
    upstreams: { hosts: Object.fromEntries(rows.map(({ host, upstream }) => [host, { ca, ...upstream }])) },
    git: Object.fromEntries(rows.map(({ host, git }) => [host, { ca, ...git }])),
  };
}

function verdictOf({ exitCode }: { exitCode: unknown }): Verdict {
  expect(exitCode).toBeOneOf([0, 1]);
  return exitCode === 0 ? 'installs' : 'fails';
}

/** Describes the providers and the directory of each module, by `providers/PATH` and `NAME@VERSION/PATH`. */
function readInstalled(directory: string): Record<string, string> {
  const manifest = join(directory, '.terraform/modules/modules.json');
  const modules: Record<string, string>[] = existsSync(manifest)
    ? JSON.parse(readFileSync(manifest, 'utf8')).Modules
    : [];
  const files = [
    ...describe(join(directory, '.terraform/providers'), 'providers'),
    ...modules.flatMap(({ Key, Version, Dir = '' }) =>
      Key ? describe(join(directory, Dir), `${Key}@${Version}`) : [],
    ),
  ];
  return Object.fromEntries(files);
}

/** Lists files as a program reads them: through links, unless these lead nowhere or in a circle. Leaves out `.git`. */
function describe(path: string, name: string, parents: string[] = []): [name: string, content: string][] {
  if (!existsSync(path) || name.endsWith('/.git')) return [];
  const real = realpathSync(path);
  if (lstatSync(path).isSymbolicLink() && parents.includes(real)) return [];
  const stats = statSync(path);
  if (stats.isDirectory())
    return readdirSync(path).flatMap((entry) => describe(join(path, entry), `${name}/${entry}`, [...parents, real]));
  const digest = createHash('sha256').update(readFileSync(path)).digest('hex');
  return [[name, `${stats.size} bytes, ${digest}${stats.mode & 0o100 ? ', executable' : ''}`]];
}
