import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { loadConfig } from '../../src/cli/server/load-config.ts';
import { createClient, OPERATOR } from '../../src/policy/identity/client.ts';
import { ALLOWANCES_FILE, Allowances } from '../../src/policy/rules/allowances.ts';
import { BLOCKS_FILE, Blocks } from '../../src/policy/rules/blocks.ts';
import { INHERITED_BLOCKS_FILE, InheritedBlocks } from '../../src/policy/rules/inherited-blocks.ts';
import { Policy } from '../../src/policy/rules/policy.ts';
import { readRules } from '../../src/policy/rules/rules.ts';
import { MemoryFiles } from '../support/memory-files.ts';
import { temporaryDirectory } from '../support/resources.ts';
import { openStore } from '../support/state.ts';

const DAY_MS = 86_400_000;

const file = join(temporaryDirectory(), 'larder.yaml');
writeFileSync(
  file,
  `
upstreams:
  hosts:
    a.example: { include: [acme, "old/tool >= 2.0.0"], exclude: [acme/secret] }
    b.example: { credentials: { forward: true } }
    releases.hashicorp.com: { exclude: ["* 1.7.0"] }
clis:
  releases.hashicorp.com: { include: ["* >= 1.5"], exclude: ["* 1.6.0"] }
git:
  git.example: { serve: [acme] }
policy:
  block: [{ pattern: "a.example/acme/bad 1.0.0", reason: malware }]
cooldown:
  default: 7d
  patterns: [{ address: b.example, age: null }, { address: a.example/acme/slow, age: 14d }]
  allow: ["a.example/acme/slow 3.0.0"]
`,
);
const config = loadConfig(file, {});

const NOBODY = { name: 'anonymous', id: '', addresses: [], isAnonymous: true };
const CLIENTS = {
  operator: OPERATOR,
  team: createClient('1', { name: 'team', roles: ['read'], addresses: ['a.example/acme/team-*'] }),
  'admin without read': createClient('2', { name: 'admin', roles: ['admin'] }),
  nobody: NOBODY,
  'foreign token': { ...NOBODY, token: 'of a registry' },
};

afterEach(() => void vi.useRealTimers());

async function open(files = new MemoryFiles()) {
  const store = openStore(files);
  const [blocks, allowed] = [store.follow(BLOCKS_FILE), store.follow(ALLOWANCES_FILE)];
  const passed = store.follow(INHERITED_BLOCKS_FILE);
  await Promise.allSettled([blocks.read(), allowed.read(), passed.read()]);
  const rules = readRules(config);
  const allowances = new Allowances(rules, allowed);
  return {
    policy: new Policy(rules, new Blocks(config, rules, blocks, new InheritedBlocks(passed, 'a-b')), allowances),
    blocks,
    allowances,
  };
}

function subjectOf(text: string) {
  const [address, version] = text.split(' ');
  return { kind: address.startsWith('git.') ? 'repository' : 'provider', address, version };
}

test.for([
  ['operator', 'a.example/acme/widget 1.0.0', undefined],
  ['operator', 'unknown.example/acme/widget', 'NOT_ALLOWED'],
  ['operator', 'a.example/other/widget', 'NOT_ALLOWED'],
  ['operator', 'a.example/acme/secret', 'NOT_ALLOWED'],
  ['operator', 'a.example/old/tool', undefined],
  ['operator', 'a.example/old/tool 1.9.0', 'NOT_ALLOWED'],
  ['operator', 'releases.hashicorp.com/hashicorp/terraform 1.4.0', 'NOT_ALLOWED'],
  ['operator', 'releases.hashicorp.com/hashicorp/terraform 1.5.0', undefined],
  ['operator', 'releases.hashicorp.com/hashicorp/terraform 1.6.0', 'NOT_ALLOWED'],
  ['operator', 'releases.hashicorp.com/hashicorp/terraform 1.7.0', 'NOT_ALLOWED'],
  ['operator', 'a.example/acme/bad', undefined],
  ['operator', 'a.example/ACME/bad 1.0.0', 'BLOCKED'],
  ['operator', 'a.example/acme/bad 1.0.1', undefined],
  ['operator', 'git.example/acme/net', undefined],
  ['operator', 'git.example/other/net', 'NOT_ALLOWED'],
  ['team', 'a.example/acme/team-x 1.0.0', undefined],
  ['team', 'a.example/acme/widget', 'FORBIDDEN'],
  ['team', 'a.example/acme/bad 1.0.0', 'FORBIDDEN'], // the reason of a block is not for everybody
  ['team', 'b.example/acme/widget', 'FORBIDDEN'],
  ['admin without read', 'a.example/acme/widget', 'FORBIDDEN'],
  ['nobody', 'a.example/acme/widget', 'UNAUTHENTICATED'],
  ['nobody', 'b.example/acme/widget', 'UNAUTHENTICATED'],
  ['foreign token', 'b.example/acme/widget', undefined],
  ['foreign token', 'a.example/acme/widget', 'UNAUTHENTICATED'],
  ['foreign token', 'git.example/acme/net', 'UNAUTHENTICATED'],
])('%s asks for %s: %s', async ([client, subject, code]) => {
  const { policy } = await open();
  expect(policy.refusal(CLIENTS[client], subjectOf(subject))?.code).toBe(code);
});

test.for([
  ['a.example/acme/widget 1.0.0', 7],
  ['a.example/acme/slow 1.0.0', 14],
  ['a.example/acme/slow 3.0.0', 0],
  ['b.example/acme/widget 1.0.0', 0],
])('%s is held back for %d days, to the millisecond', async ([text, days]) => {
  const { policy } = await open();
  const firstSeen = Date.parse('2030-01-01');
  const isHeldAt = (time: number): boolean => {
    vi.useFakeTimers({ now: time });
    return policy.refusal(OPERATOR, subjectOf(text), firstSeen) !== undefined;
  };
  const end = firstSeen + days * DAY_MS;
  expect([isHeldAt(end - 1), isHeldAt(end)]).toEqual([days > 0, false]);
  expect(policy.refusal(OPERATOR, subjectOf(text), 0)).toBeUndefined();
});

test('a block wins over an allowance, ends watches, and is lifted in any spelling', async () => {
  const { policy, allowances } = await open();
  const subject = subjectOf('a.example/acme/widget 1.0.0');
  await allowances.add(['a.example/acme/widget 1.0.0'], undefined, 'ops');
  const isUnchanged = policy.watch();
  await policy.blocks.add(['a.example/acme/widget < 2.0'], 'leaks', 'ops');
  expect([policy.refusal(OPERATOR, subject, Date.now())?.code, isUnchanged()]).toEqual(['BLOCKED', false]);
  await expect(policy.blocks.lift(['a.example/acme/bad 1.0.0'])).rejects.toThrow('blocked in the settings');
  await policy.blocks.lift(['A.example/acme/widget <2.0']);
  expect(policy.refusal(OPERATOR, subject, Date.now())).toBeUndefined();
});

test('damaged blocks allow nothing: the last good ones stay, and without these there is no answer', async () => {
  const files = new MemoryFiles();
  const { policy, blocks } = await open(files);
  const subject = subjectOf('a.example/acme/widget 2.0.0');
  await policy.blocks.add(['a.example/acme/widget 2.0.0'], 'leaks', 'ops');
  files.texts.set(BLOCKS_FILE.path, `${files.texts.get(BLOCKS_FILE.path)}`.replace('2.0.0', '2.O.0'));
  await expect(blocks.read()).rejects.toThrow('is damaged');
  expect(policy.refusal(OPERATOR, subject)?.code).toBe('BLOCKED');
  const restarted = await open(files);
  expect(() => restarted.policy.refusal(OPERATOR, subject)).toThrow('is damaged');
});
