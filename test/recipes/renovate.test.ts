/** Runs Renovate itself with the configuration of docs/integrations.md, and then the CLIs on the branch that it has pushed. */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, vi } from 'vitest';
import { GitRepositories } from '../support/git-host.ts';
import { startLarder } from '../support/larder.ts';
import { startRegistry } from '../support/registry.ts';
import { atEnd, start, temporaryDirectory, testWith } from '../support/resources.ts';
import { zip } from '../support/zip.ts';

const TOKEN = 'token-of-renovate';
const REGISTRIES = { terraform: 'registry.terraform.io', tofu: 'registry.opentofu.org' };
const PRIVATE = 'registry.example.test';
const WITH_PORT = 'registry.example.test:8443';
const OWN = 'larder.corp.example';
const GIT = 'git.example.test';
const FORGE = 'forge.example.test';
const STATUS = { id: 1, status: 'success', context: 'renovate/stability-days', created_at: '2020-01-02T03:04:05Z' };
const ca = join(inject('identity'), 'ca.pem');

const registry = await startRegistry();
const repositories = new GitRepositories();
atEnd(() => repositories.remove());
const access = { anonymous: 'none', tokens: [{ name: 'renovate', token: TOKEN }] };
registry.on(` ${GIT}/`, repositories.serve);
const ofOwnModules = {
  git: { [GIT]: { ca } },
  modules: { hostname: OWN, namespaces: { platform: `${GIT}/platform/terraform-{system}-{name}.git` } },
};
const config = { access, upstreams: { hosts: { [WITH_PORT]: { ca } } }, ...ofOwnModules };
const larder = await startLarder({ registry, config });

/** Returns the blocks of JSON in the manual's section on Renovate, for this mirror. */
function readManual() {
  const manual = readFileSync(join(import.meta.dirname, '../../docs/integrations.md'), 'utf8');
  const [section] = /^## Renovate\n.*?(?=^## )/ms.exec(manual);
  const filled = section.replaceAll('https://larder.corp.example', larder.url).replaceAll('YOUR TOKEN', TOKEN);
  const [tofu, terraform, bot] = Array.from(filled.matchAll(/```json\n(.*?)```/gs), ([, json]) => JSON.parse(json));
  return { tofu, terraform, bot };
}

/** At the public registries, 1.1.0 is old, 1.2.0 is an hour old, and 1.1.5 is of only one of them. */
function publish() {
  // The own module has the same versions, and the dates of its commits.
  vi.stubEnv('GIT_COMMITTER_DATE', '2020-01-02T03:04:05Z');
  const release = (tag) => repositories.commit('platform/terraform-aws-net.git', { 'main.tf': `# ${tag}` }, tag);
  for (const tag of ['v1.0.0', 'v1.1.0']) release(tag);
  vi.unstubAllEnvs();
  release('v1.2.0');
  const location = registry.serve('https://files.example.test/net.zip', zip({ 'main.tf': '' }));
  const published = { '1.2.0': new Date(Date.now() - 3_600_000) };
  for (const host of [...Object.values(REGISTRIES), PRIVATE, WITH_PORT]) {
    const versions = ['1.0.0', '1.1.0', ...(host === REGISTRIES.tofu ? ['1.1.5'] : [])];
    if (Object.values(REGISTRIES).includes(host)) versions.push('1.2.0');
    // Each registry has another build of the same provider.
    for (const name of ['hashicorp/dns', 'acme/range', 'acme/named', 'acme/private', 'acme/port'])
      registry.provider(`${host}/${name}`, { versions, content: host, published });
    registry.module(`${host}/acme/net/aws`, Object.fromEntries(versions.map((each) => [each, location])), published);
  }
}

function configuration(otherRegistry) {
  const modules = { plain: '', named: `${otherRegistry}/`, private: `${PRIVATE}/`, port: `${WITH_PORT}/` };
  const provider = (name, source, version) =>
    `    ${name} = {\n      source  = "${source}"\n      version = "${version}"\n    }\n`;
  const module = ([name, host]) => `module "${name}" {\n  source  = "${host}acme/net/aws"\n  version = "1.0.0"\n}\n`;
  return [
    'terraform {\n  required_providers {\n',
    provider('dns', 'hashicorp/dns', '1.0.0'),
    provider('range', 'acme/range', '~> 1.0.0'),
    provider('named', `${otherRegistry}/acme/named`, '1.0.0'),
    provider('private', `${PRIVATE}/acme/private`, '1.0.0'),
    provider('port', `${WITH_PORT}/acme/port`, '1.0.0'),
    '  }\n}\n',
    ...Object.entries(modules).map(module),
    module(['own', `${OWN}/`]).replace('acme/', 'platform/'),
  ].join('');
}

/** Runs `init` with `host` blocks. Returns the lock file. */
async function init(cli, directory, ...args) {
  const hosts = [...Object.values(REGISTRIES), PRIVATE, WITH_PORT, OWN]; // no DNS leads OWN to the mirror here
  const services = (host) =>
    Object.fromEntries(
      ['providers', 'modules'].map((kind) => [`${kind}.v1`, `${larder.url}/registry/${host}/v1/${kind}/`]),
    );
  const home = temporaryDirectory();
  const settings = {
    host: Object.fromEntries(hosts.map((host) => [host, { services: services(host) }])),
    credentials: Object.fromEntries(hosts.map((host) => [host, { token: TOKEN }])),
  };
  writeFileSync(join(home, 'cli.tfrc.json'), JSON.stringify(settings));
  const env = {
    ...environment(home),
    CHECKPOINT_DISABLE: '1',
    SSL_CERT_FILE: ca,
    TF_CLI_CONFIG_FILE: join(home, 'cli.tfrc.json'),
  };
  const { exited, output } = start(cli, ['init', '-no-color', '-input=false', ...args], { cwd: directory, env });
  expect(await exited, output()).toBe(0);
  return readFileSync(join(directory, '.terraform.lock.hcl'), 'utf8');
}

/** Every other host than the mirror leads to the stand-in. */
function environment(home) {
  const proxies = { HTTPS_PROXY: registry.proxy, HTTP_PROXY: registry.proxy, NO_PROXY: 'localhost' };
  return { PATH: process.env['PATH'], HOME: home, TMPDIR: home, ...proxies };
}

/** Stands in for the API of Gitea, as far as Renovate needs it to push a branch. */
function serveForge(names) {
  const api = `https://${FORGE}/api/v1`;
  const user = { id: 1, login: 'acme', full_name: 'Renovate', email: 'renovate@example.test' };
  registry.serve(`${api}/user`, user);
  registry.serve(`${api}/version`, { version: '1.24.0' });
  registry.on(new RegExp(`GET ${FORGE}/api/v1/repos/.*/(?:pulls|issues|statuses)`), (_req, res) =>
    res.setHeader('content-type', 'application/json').end('[]'),
  );
  registry.on(new RegExp(`POST ${FORGE}/api/v1/repos/.*/statuses/`), (_req, res) =>
    res.setHeader('content-type', 'application/json').end(JSON.stringify(STATUS)),
  );
  for (const name of names) {
    registry.serve(`${api}/repos/${name}`, {
      id: 1,
      full_name: name,
      owner: user,
      default_branch: 'main',
      allow_merge_commits: true,
      permissions: { admin: false, pull: true, push: true },
      ssh_url: join(repositories.root, name),
    });
  }
}

testWith('renovate', 'terraform', 'tofu')(
  'Renovate updates providers and modules through the mirror, and each CLI accepts the lock file',
  { timeout: 300_000 },
  async () => {
    publish();
    const manual = readManual();
    const clis = [
      ['tofu', REGISTRIES.terraform],
      ['terraform', REGISTRIES.tofu],
    ];
    // The user's own rules name Renovate's datasources. The private registries have no dates.
    const packageRules = [
      { matchDatasources: ['terraform-provider', 'terraform-module'], groupName: 'all', minimumReleaseAge: '7 days' },
      { matchRegistryUrls: [`/${PRIVATE}/`], minimumReleaseAgeBehaviour: 'timestamp-optional' },
    ];
    for (const [cli, other] of clis) {
      const directory = temporaryDirectory();
      writeFileSync(join(directory, 'main.tf'), configuration(other));
      repositories.commit(`acme/${cli}`, {
        'main.tf': configuration(other),
        '.terraform.lock.hcl': await init(cli, directory),
        'renovate.json': JSON.stringify({ ...manual[cli], packageRules }),
      });
    }

    const home = temporaryDirectory();
    const names = clis.map(([cli]) => `acme/${cli}`);
    serveForge(names);
    const forge = { platform: 'gitea', endpoint: `https://${FORGE}`, token: 'token-of-forge', gitUrl: 'ssh' };
    const onlyBranches = { prCreation: 'approval', onboarding: false, fetchChangeLogs: 'off' };
    const bot = { ...manual.bot, ...forge, ...onlyBranches, repositories: names, internalHostAccess: 'block' };
    writeFileSync(join(home, 'config.json'), JSON.stringify(bot));
    const before = registry.requests.length;
    const env = {
      ...environment(home),
      NODE_EXTRA_CA_CERTS: ca,
      RENOVATE_CONFIG_FILE: join(home, 'config.json'),
      RENOVATE_X_IGNORE_RE2: 'true',
      LOG_LEVEL: 'info',
    };
    const { exited, output } = start('renovate', [], { cwd: home, env });
    expect(await exited, output()).toBe(0);
    expect(output()).not.toMatch(/WARN(?!.*timestamp-optional)|ERROR/);
    const direct = registry.requests.slice(before).filter(({ host, via }) => host !== FORGE && !via);
    expect(direct).toEqual([]);
    expect(registry.requests.filter(({ authorization }) => authorization?.includes(TOKEN))).toEqual([]);

    for (const [cli, other] of clis) {
      const newest = (host) => (host === REGISTRIES.tofu ? '1.1.5' : '1.1.0');
      const [own, named] = [newest(REGISTRIES[cli]), newest(other)];
      const directory = temporaryDirectory();
      execFileSync('git', [
        'clone',
        '--quiet',
        '--branch=renovate/all',
        join(repositories.root, 'acme', cli),
        directory,
      ]);
      const read = (name) => readFileSync(join(directory, name), 'utf8');
      const versionsIn = (text) => Array.from(text.matchAll(/version += "(.*)"/g), ([, version]) => version);
      const providers = [own, '~> 1.1.0', named, '1.1.0', '1.1.0'];
      expect(versionsIn(read('main.tf')), cli).toEqual([...providers, own, named, '1.1.0', '1.1.0', '1.1.0']);
      const lock = read('.terraform.lock.hcl');
      expect(versionsIn(lock).sort(), cli).toEqual([own, own, named, '1.1.0', '1.1.0'].sort());
      expect(await init(cli, directory, '-lockfile=readonly')).toBe(lock);
    }
  },
);
