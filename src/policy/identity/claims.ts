/** Rules on the claims of OIDC tokens, for CI jobs and for people. */
import { wildcardSource } from '../../address/wildcards.ts';
import type { Config } from '../../settings/schema.ts';
import type { Grant } from './client.ts';

type Rule = Config['access']['issuers'][number]['rules'][number];

const MAX_NAME_LENGTH = 200;
/** Claims that do not restrict a rule, because every customer of an issuer can get a token with the right values. */
const COMMON_CLAIMS = ['iss', 'aud', 'exp', 'nbf', 'iat', 'jti'];
/** The public issuers, where anyone can get a token, and their claims whose values begin with the repository's owner. */
const OWNER_CLAIMS: Record<string, string[]> = {
  'https://token.actions.githubusercontent.com': [
    ...['repository_owner_id', 'repository_owner', 'repository_id', 'repository'],
    ...['enterprise_id', 'enterprise', 'workflow_ref', 'sub'],
  ],
  'https://gitlab.com': ['namespace_id', 'namespace_path', 'project_id', 'project_path', 'sub'],
};

/**
 * Returns the roles and addresses of all rules that match, with the name that the first one gives. Returns undefined when
 * none matches.
 */
export function grantFor(rules: readonly Rule[], payload: object, defaultName: string): Grant | undefined {
  const claims = new Map(flatten(payload));
  const has = ([name, patterns]: [string, string[]]): boolean =>
    patterns.some((pattern) => claims.get(name)?.some((value) => matches(pattern, value)));
  const fitting = rules.filter((rule) => Object.entries(rule.claims).every(has));
  if (fitting.length === 0) return undefined;
  const name = fitting[0]?.name?.replace(/\{([^{}]+)\}/g, (written, claim) => claims.get(claim)?.[0] ?? written);
  const roles = [...new Set(fitting.flatMap((rule) => rule.roles))];
  const addressesFor = (role: 'read' | 'refresh' | 'publish'): string[] => [
    ...new Set(fitting.flatMap((rule) => (rule.roles.includes(role) ? (rule.addresses ?? ['*']) : []))),
  ];
  return {
    name: cleanName(name ?? defaultName),
    roles,
    addresses: addressesFor('read'),
    ...(roles.includes('refresh') && { refreshAddresses: addressesFor('refresh') }),
    ...(roles.includes('publish') && { publishAddresses: addressesFor('publish') }),
  };
}

/** Lists the claims that rules name and a token lacks. */
export function listAbsent(rules: readonly Rule[], payload: object): string[] {
  const claims = new Map(flatten(payload));
  return [...new Set(rules.flatMap((rule) => Object.keys(rule.claims)))].filter((name) => !claims.has(name));
}

/**
 * Says what to do when rules name groups and the provider has left them out. Entra ID does that for a member of more than
 * 200 groups, and sends `_claim_names` or `hasgroups` in their place.
 */
export function explainOverflow(rules: readonly Rule[], payload: object): string | undefined {
  const claims = new Map(flatten(payload));
  const isLeftOut = claims.has('_claim_names.groups') || claims.get('hasgroups')?.[0] === 'true';
  if (!isLeftOut || !listAbsent(rules, payload).includes('groups')) return undefined;
  const fix =
    'an operator can have it send only the groups assigned to the application, or use app roles (claim roles)';
  return `the provider has left out the claim groups, as Entra ID does for members of more than 200 groups; ${fix}`;
}

/** Removes control characters from a claim and shortens it, so that it is safe in a log or a terminal. */
export function cleanName(text: string): string {
  return text.replace(/\p{C}/gu, ' ').slice(0, MAX_NAME_LENGTH);
}

/** Returns an error message if a rule for CI jobs would also admit jobs from outside the company. */
export function findLoophole(issuer: string, { claims }: Rule): string | undefined {
  const owners = OWNER_CLAIMS[issuer];
  const isNarrow = ([name, patterns]: [string, string[]]): boolean => {
    if (!owners) return !COMMON_CLAIMS.includes(name) && patterns.every((pattern) => /[^*]/.test(pattern));
    return owners.includes(name) && patterns.every((pattern) => /^[^*/]+(?:\/|$)/.test(pattern));
  };
  if (Object.entries(claims).some(isNarrow)) return undefined;
  const fix = owners ? `${owners[0]} or ${owners[1]}, without * in the owner` : 'sub, with a value other than *';
  return `this rule admits strangers, because any job can choose its audience; add a claim such as ${fix}`;
}

/** Yields the values of each claim as texts. A nested claim is named like `kubernetes.io.namespace`. */
function* flatten(claims: object, prefix = ''): Generator<[string, string[]]> {
  for (const [name, value] of Object.entries(claims)) {
    if (value && typeof value === 'object' && !Array.isArray(value)) yield* flatten(value, `${prefix}${name}.`);
    else yield [prefix + name, [value].flat().flatMap((each) => (typeof each === 'object' ? [] : `${each}`))];
  }
}

/** In a pattern, `*` stands for any text. */
function matches(pattern: string, value: string): boolean {
  return new RegExp(`^${wildcardSource(pattern)}$`).test(value);
}
