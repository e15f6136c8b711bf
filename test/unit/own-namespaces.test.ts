/** What the history of own namespaces means for blocks and for anonymous clients. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Module } from '../../src/address/address.ts';
import { Pattern } from '../../src/address/pattern.ts';
import { loadConfig } from '../../src/cli/server/load-config.ts';
import { ALLOWANCES_FILE, Allowances } from '../../src/policy/rules/allowances.ts';
import { BLOCKS_FILE, Blocks } from '../../src/policy/rules/blocks.ts';
import { INHERITED_BLOCKS_FILE, InheritedBlocks } from '../../src/policy/rules/inherited-blocks.ts';
import { revealsPrivate } from '../../src/policy/rules/kind-rules.ts';
import { NAMESPACE_HISTORY_FILE } from '../../src/policy/rules/namespace-history.ts';
import { Policy } from '../../src/policy/rules/policy.ts';
import { readRules } from '../../src/policy/rules/rules.ts';
import { MemoryFiles } from '../support/memory-files.ts';
import { temporaryDirectory } from '../support/resources.ts';
import { openStore } from '../support/state.ts';

const PLATFORM = { platform: 'git.test/platform/terraform-{system}-{name}.git' };
const making = (host: string) => ({ publicUrl: `https://${host}`, modules: { namespaces: PLATFORM } });
const chained = (registry: string, more = {}) => ({
  publicUrl: 'https://plant.test',
  upstreams: { hosts: { [registry]: {} } },
  modules: { namespaces: { platform: { registry, ...more } } },
});

/** Starts the policy of a Larder on a store. */
async function start(settings: object, files = new MemoryFiles()) {
  const file = join(temporaryDirectory(), 'larder.yaml');
  writeFileSync(file, JSON.stringify(settings));
  const config = loadConfig(file, {});
  const store = openStore(files);
  const [stored, passed, allowed, history] = [
    BLOCKS_FILE,
    INHERITED_BLOCKS_FILE,
    ALLOWANCES_FILE,
    NAMESPACE_HISTORY_FILE,
  ].map((each) => store.follow(each as never));
  await store.check();
  const rules = readRules(config, history);
  const blocks = new Blocks(config, rules, stored, new InheritedBlocks(passed, 'a-b'));
  const policy = new Policy(rules, blocks, new Allowances(rules, allowed));
  await policy.start({ every: () => {} } as never);
  const isBlocked = (address: string, version = '1.0.0') => Boolean(blocks.find({ kind: 'module', address, version }));
  return { files, rules, blocks, policy, isBlocked };
}

test.for(['old.test', 'old.test/*', 'old.*/plat*/net', 'old.test/platform/net/aws < 2.0'])(
  'the block %s holds after two renames of the mirror, and for nothing else',
  async (pattern) => {
    const { files, blocks } = await start(making('old.test'));
    await blocks.add([pattern], 'bad', 'ops');
    await start(making('between.test'), files);
    const { isBlocked, policy, blocks: later } = await start(making('new.test'), files);
    expect(isBlocked('new.test/platform/net/aws')).toBe(true);
    expect(isBlocked('new.test/platform/net/aws', '2.0.0')).toBe(!pattern.includes('<'));
    expect(isBlocked('registry.terraform.io/platform/net/aws')).toBe(false);
    expect(later.list()).toMatchObject([{ pattern }]);
    expect(policy.listWarnings()).toEqual([]);
  },
);

test('in a store of 0.4, a block that names the namespace holds after a rename, and another one is reported', async () => {
  const files = new MemoryFiles();
  const blocks = ['old.test/platform/net/aws', 'older.test/*'].map((pattern) => ({ pattern, reason: 'bad' }));
  files.texts.set(BLOCKS_FILE.path, JSON.stringify(blocks));
  const { isBlocked, policy } = await start(making('new.test'), files);
  expect(isBlocked('new.test/platform/net/aws')).toBe(true);
  expect(isBlocked('new.test/platform/other/aws')).toBe(false);
  expect(policy.listWarnings()).toEqual([expect.stringContaining('the block older.test/* has no effect')]);
});

test('the blocks of a second Larder hold when the first one gets another name', async () => {
  const { files, blocks } = await start(chained('old.test'));
  await blocks.add(['old.test/platform/ours/aws'], 'bad', 'ops');
  const theirs = { pattern: 'old.test/platform/theirs/aws', reason: 'bad', origin: 'old.test', via: ['c-d'] };
  await blocks.inherited.takeFromUpstream('old.test', {
    mirror: 'c-d',
    at: new Date().toISOString(),
    blocks: [theirs],
  });
  const { isBlocked } = await start(chained('new.test'), files);
  for (const name of ['ours', 'theirs']) expect(isBlocked(`new.test/platform/${name}/aws`), name).toBe(true);
});

test('a namespace stays private when it is left out of the settings, until they open it', async () => {
  const address = 'first.test/Platform/net/aws';
  const { files } = await start(chained('first.test'));
  const without = await start({ upstreams: { hosts: { 'first.test': {} } } }, files);
  expect(without.rules.ownNamespaces.isPrivate(address)).toBe(true);
  const opened = await start(chained('first.test', { anonymous: 'read' }), files);
  expect(opened.rules.ownNamespaces.isPrivate(address)).toBe(false);
});

test('a public registry cannot make a namespace private', async () => {
  const { ownNamespaces } = (await start({})).rules;
  await ownNamespaces.notePrivate(Module.at('registry.terraform.io/acme/net/aws'));
  expect(ownNamespaces.hasPrivate('registry.terraform.io')).toBe(false);
});

test.for<[string, boolean]>([
  ['github.com/acme/deployer 1.0.0', true],
  ['*/acme/deployer', true],
  ['github.com/acme/deploy*', true],
  ['github.com/gruntwork-io/terragrunt 1.0.0', false],
  ['github.com/gruntwork-io', false],
  ['github.com', false],
  ['git.test/platform/terraform-aws-net', true],
  ['git.test/platform/terraform-aws-served', false],
  ['closed.test/team/repository', true],
  ['own.test/platform/net/aws', true],
  ['own.test/plat*/net/aws', true],
  ['registry.terraform.io/acme/deployer', false],
])('whether the block %s is hidden from anonymous clients: %s', async ([text, isHidden]) => {
  const { rules } = await start({
    ...making('own.test'),
    // It is a registry too, so only the namespace tells that a repository is private.
    upstreams: { hosts: { 'git.test': {} } },
    git: { 'git.test': { serve: ['platform/*-served'] }, 'closed.test': { token: 'of-git' } },
    tools: { releases: ['terragrunt', { repository: 'acme/deployer', private: true }], github: { token: 'of-github' } },
  });
  const pattern = new Pattern(text);
  expect(revealsPrivate(rules, pattern, pattern.parts[0].replace('*', 'github.com'))).toBe(isHidden);
});
