/** Guesses what the user meant by a key that is not a setting. */

import { distance } from 'fastest-levenshtein';
import { ANY_ITEM, ANY_KEY, formatSetting, listNames, listSettings, shapesAt } from './shapes.ts';

/** Settings that people know from other programs, matched against the whole path in lower case, without `_` and `-`. */
const ADVICE = [
  [
    /(?:^|\.)(?:https?|no|egress)?proxy(?:url)?$/,
    'for an egress proxy, set the variables HTTPS_PROXY and NO_PROXY; for a reverse proxy, set publicUrl and trustedProxies',
  ],
  [
    /(?:^|\.)admintoken$/,
    'set the variable LARDER_ADMIN_TOKEN, or add a token with roles: [read, admin] to access.tokens',
  ],
  [
    /(?:^|\.)(?:insecure|(?:insecure|tls)?skip(?:tls)?verify|verify(?:ssl|tls))$/,
    "Larder always verifies certificates; set ca for the host to its CA's PEM file",
  ],
  [
    /^(?:storage|cache|(?:data|cache)(?:dir|directory|path))$/,
    'set data for the directory, limits.disk for its size, or s3 for a bucket',
  ],
  [/^(?:tls\.)?ca$/, 'set ca on the host that needs it, or the variable NODE_EXTRA_CA_CERTS for all hosts'],
  [/^token$/, 'put a token for clients into access.tokens, and a token for an upstream under its host'],
  [
    /^redis\.(?:host|port|user|username|password|db|database|tls)$/,
    'put it into redis.url, as in redis://USER:PASSWORD@HOST:PORT/DATABASE',
  ],
  [/^(?:upstreams\.hosts|git)\..+\.port$/, "write the port in the host's name, as in host.corp.example:8443"],
  [/^git\..+\.credentials$/, 'write token or tokenFile directly under the git host'],
] as const;

/** Other words for a setting's name. They are suggested where that setting exists. */
const SYNONYMS: Record<string, readonly string[]> = {
  access: ['auth', 'authentication'],
  ca: ['cafile', 'cacert', 'cabundle'],
  credentials: ['auth'],
  disk: ['size', 'maxsize'],
  host: ['address', 'bind'],
  hosts: ['registries'],
  listen: ['server'],
  login: ['oidc', 'sso'],
  publicUrl: ['url', 'baseurl', 'externalurl'],
  secretAccessKey: ['secretkey'],
  tls: ['ssl', 'https'],
  token: ['password'],
  upstreams: ['registries'],
};

/** Returns the message for an unknown key, with the most likely fix. @param parent the path of the map that has the key */
export function explainUnknown(parent: readonly PropertyKey[], key: string): string {
  const names = listNames(parent);
  if (parent.join('.') === 'tls' && names.includes(key))
    return 'this is used only with mode: files; change tls.mode, or remove this line';
  if (key.includes('.') && shapesAt([...parent, ...key.split('.')]).length > 0) {
    const nested = key
      .split('.')
      .reduceRight((inner, name) => `${name}: ${inner.includes(':') ? `{ ${inner} }` : inner}`, '...');
    return `unknown setting; a key cannot have dots, so write ${nested}`;
  }
  if (/^[\w-]+(?:\.[\w-]+)+(?::\d+)?$/.test(key) && ['', 'upstreams'].includes(parent.join('.')))
    return 'unknown setting here; move a registry under upstreams.hosts, and a git host under git';

  const [, advice] = ADVICE.find(([pattern]) => pattern.test(simplify([...parent, key].join('.')))) ?? [];
  if (advice) return `unknown setting; ${advice}`;

  const simple = simplify(key);
  const isSame = (name: string): boolean => simplify(name) === simple;
  const isSynonym = (name: string): boolean => isSame(name) || (SYNONYMS[name]?.includes(simple) ?? false);
  const sibling = names.find(isSynonym) ?? findSimilar(key, names, 1);
  if (sibling) return `unknown setting; did you mean ${sibling}?`;

  const place = findNearest(parent, (path) => isSame(path.at(-1) ?? '') || simplify(path.join('')) === simple);
  if (place) return `unknown setting here; move it to ${place}`;
  const similar = findSimilar(key, names) ?? names.find((name) => sharesStart(simple, simplify(name)));
  const guess =
    similar ??
    findNearest(
      parent,
      (path) => isSynonym(path.at(-1) ?? '') || (key.length > 3 && !!findSimilar(key, path.slice(-1), 1)),
    );
  if (guess) return `unknown setting; did you mean ${guess}?`;
  return `unknown setting; the settings here are ${names.join(', ')} (docs/settings.md)`;
}

/** Returns the name that differs least from a mistyped word, if one is close enough. Case, `_` and `-` are ignored. */
export function findSimilar(
  word: string,
  names: readonly string[],
  maxEdits = word.length > 3 ? 2 : 1,
): string | undefined {
  const edits = (name: string): number => distance(simplify(word), simplify(name));
  return names
    .filter((name) => edits(name) <= Math.min(maxEdits, name.length / 2))
    .sort((a, b) => edits(a) - edits(b))[0];
}

function simplify(name: string): string {
  return name.toLowerCase().replace(/[_-]/g, '');
}

/** Such as `certFile` and `cert`, or `logging` and `log`. */
function sharesStart(a: string, b: string): boolean {
  return Math.min(a.length, b.length) >= 3 && (a.startsWith(b) || b.startsWith(a));
}

/**
 * Names the matching settings that are nearest to the place where the user wrote the key. A setting inside another section
 * is left out: `log.file` has nothing to do with `warm.schedules[].file`.
 */
function findNearest(parent: readonly PropertyKey[], matches: (path: string[]) => boolean): string | undefined {
  const countSteps = (path: string[]): number => {
    const differs = (key: string, index: number): boolean =>
      index >= parent.length || (key !== parent[index] && key !== ANY_KEY && key !== ANY_ITEM);
    const shared = path.findIndex(differs);
    return shared < 0 ? parent.length - path.length + 2 : parent.length + path.length - 2 * shared;
  };
  const isRelated = (path: string[]): boolean => parent.length === 0 || path.length === 1 || path[0] === parent[0];
  const all = listSettings().filter((path) => isRelated(path) && matches(path));
  // The hosts under `clis` repeat the settings of a registry, and a registry is far more likely to be meant.
  const isForRegistry = all.some(([section]) => section === 'upstreams');
  const found = all.filter(([section]) => !isForRegistry || section !== 'clis');
  const fewest = Math.min(...found.map(countSteps));
  const nearest = found.filter((path) => countSteps(path) === fewest);
  return nearest.slice(0, 4).map(formatSetting).join(' or ') || undefined;
}
