/** The settings that lead mise to the mirror. They are variables, so that no file of a repository has its address. */
import { escapeRegExp } from '../address/wildcards.ts';
import { CHECK_NAMESPACE, type Connection } from './snippets.ts';

/** Where the mirror answers mise's requests to GitHub's API. */
export const MISE_API = '/tools/mise';

/** With these, mise asks GitHub and Sigstore about the releases of tools. It cannot turn them off for single tools. */
const VERIFICATIONS = [
  'MISE_GITHUB_ATTESTATIONS',
  'MISE_SLSA',
  'MISE_AQUA_COSIGN',
  'MISE_AQUA_GITHUB_ATTESTATIONS',
  'MISE_AQUA_SLSA',
];

/** Returns mise's variables. Only what the mirror has is replaced, so mise gets other programs as before. */
export function miseVariables(connection: Connection): Record<string, string> {
  const { url, products = [], tools = [], skipsMiseVerification } = connection;
  if (products.length + tools.length === 0) return {};
  const mirror = url.replaceAll('$', '$$$$');
  const api = 'https://api.github.com/repos/';
  const replacements = [
    replace('https://releases.hashicorp.com/', products, '/', `${mirror}/`),
    replace(`${api}hashicorp/`, products, '/', `${mirror}${MISE_API}/products/`),
    replace('https://github.com/', tools, '/releases/download/', `${mirror}/tools/github.com/`),
    replace(api, [...tools, `${CHECK_NAMESPACE}/*`], '/', `${mirror}${MISE_API}/repos/`),
  ];
  return {
    MISE_URL_REPLACEMENTS: JSON.stringify(Object.fromEntries(replacements.flat())),
    MISE_USE_VERSIONS_HOST: 'false', // mise's own lists would offer versions that the mirror withholds
    ...(skipsMiseVerification && Object.fromEntries(VERIFICATIONS.map((name) => [name, 'false']))),
  };
}

/** Returns the entry that replaces the start of a URL in which one of the names follows, and then `after`. */
function replace(start: string, names: readonly string[], after: string, replacement: string): [string, string][] {
  const sources = names.map((name) => name.split('*').map(escapeRegExp).join('[^/]*'));
  const expression = `regex:(?i)^${escapeRegExp(start)}(${sources.join('|')})${after}`;
  return names.length > 0 ? [[expression, `${replacement}$1${after}`]] : [];
}
