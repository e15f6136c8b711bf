/**
 * Every YAML example of the manual is a configuration file, unless a comment in its first line names another file:
 * `# warm.yaml` is a warm list, `# values.yaml` is for the Helm chart, and any other name is for another program.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { loadConfig } from '../../src/cli/server/load-config.ts';
import { grantFor } from '../../src/policy/identity/claims.ts';
import { readWarmList } from '../../src/terraform/warm-list.ts';
import { ROOT, readBlocks } from '../support/manual.ts';
import { temporaryDirectory } from '../support/resources.ts';

const NAMED_FILE = /(?<=: )(?:\/(?:etc|run|var\/run)\/[\w./-]+|[\w-]+\.(?:pem|crt|key)\b)/g;

const pages = ['README.md', ...readdirSync(join(ROOT, 'docs'), { recursive: true }).map((name) => `docs/${name}`)];
const examples = pages
  .filter((page) => page.endsWith('.md'))
  .flatMap((page) => readBlocks(page).map((block) => ({ page, ...block })))
  .filter(({ language }) => /^ya?ml$/.test(language));

function load(text: string) {
  const directory = temporaryDirectory();
  const file = join(directory, 'larder.yaml');
  // The keys and tokens that the examples name have to exist.
  const present = join(directory, 'present');
  writeFileSync(present, '');
  writeFileSync(file, text.replace(NAMED_FILE, present));
  const variables = Array.from(text.matchAll(/\$\{(\w+)\}/g), ([, name]) => [name, `value-of-${name}`]);
  return loadConfig(file, Object.fromEntries(variables));
}

/** The examples of a sign-in are added to the file of docs/production.md, which has `publicUrl`. */
function complete({ page, text }: { page: string; text: string }): string {
  const needsUrl = page === 'docs/access.md' && !/^publicUrl:/m.test(text);
  return needsUrl ? `${text}publicUrl: https://larder.corp.example\n` : text;
}

test('the examples are found, and a wrong one would be refused', () => {
  expect(examples.length).toBeGreaterThan(30);
  expect(() => load('cooldwon: 7d\n')).toThrow('unknown setting');
});

test.for(examples)('the YAML in $page below $heading is accepted', (example) => {
  const { file = 'larder.yaml', text } = example;
  const name = basename(file);
  if (name === 'larder.yaml') expect(() => load(complete(example))).not.toThrow();
  else if (name === 'values.yaml') expect(() => load(stringify(parse(text).settings ?? {}))).not.toThrow();
  else if (name === 'warm.yaml') expect(readWarmList({ path: name, text }).problems).toEqual([]);
  else expect([name, parse(text)]).toEqual([expect.stringMatching(/\.ya?ml$/), expect.any(Object)]);
});

// The claims have the forms that each provider documents.
test.for([
  ['Microsoft Entra ID', { roles: ['Larder.Read'] }, { roles: ['Larder.Admin'] }, { _claim_names: { groups: 'src1' } }],
  ['Okta', { groups: ['larder-users'] }, { groups: ['larder-operators'] }, { groups: ['Everyone'] }],
  [
    'Google',
    { hd: 'corp.example', email: 'developer@corp.example' },
    { hd: 'corp.example', email: 'operator@corp.example' },
    { email: 'operator@corp.example' },
  ],
  ['GitLab', { groups: ['acme/web'] }, { groups: ['acme/platform'] }, { groups: ['acme-fans', 'other/acme'] }],
  ['Keycloak', { groups: ['/engineering'] }, { groups: ['/platform'] }, { groups: ['/sales/platform'] }],
] as const)('the rules for %s tell a reader, an operator and a stranger apart', ([provider, ...people]) => {
  const row = readFileSync(join(ROOT, 'docs/access.md'), 'utf8')
    .split('\n')
    .findLast((line) => line.startsWith(`| ${provider} |`));
  const [issuer, readers, operators] = Array.from(row.matchAll(/`(.*?)`/g), ([, code]) => parse(code));
  const login = {
    issuer,
    clientId: 'larder',
    rules: [{ claims: readers }, { claims: operators, roles: ['read', 'admin'] }],
  };
  const { rules } = load(complete({ page: 'docs/access.md', text: stringify({ access: { login } }) })).access.login;
  expect(people.map((claims) => grantFor(rules, claims, 'name')?.roles)).toEqual([
    ['read'],
    ['read', 'admin'],
    undefined,
  ]);
});
