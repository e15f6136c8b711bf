import Prism from 'prismjs';
import 'prismjs/components/prism-bash.js';
import 'prismjs/components/prism-hcl.js';
import 'prismjs/components/prism-json.js';
import 'prismjs/components/prism-yaml.js';

Prism.manual = true; // or it would search the page for code by itself

/** Longer code stays plain, because the page stands still while it is highlighted. In characters. */
const MAX_LENGTH = 50_000;
const LANGUAGES: readonly (readonly [grammar: string, names: RegExp])[] = [
  ['hcl', /^(?:hcl2?|hcl-terraform|tf|tfvars|terraform|terragrunt|tofu|opentofu)$/i],
  ['json', /^json[c5]?$/i],
  ['yaml', /^ya?ml$/i],
  ['bash', /^(?:sh|bash|shell|zsh|console)$/i],
];

/** Returns code as text nodes and spans. It makes no HTML, so the code stays text. */
export function highlight(code: string, language: string): (Node | string)[] {
  const [name = ''] = LANGUAGES.find(([, names]) => names.test(language)) ?? [];
  const grammar = Prism.languages[name];
  return grammar && code.length <= MAX_LENGTH ? toNodes(Prism.tokenize(code, grammar)) : [code];
}

function toNodes(stream: Prism.TokenStream): (Node | string)[] {
  if (typeof stream === 'string') return [stream];
  if (Array.isArray(stream)) return stream.flatMap(toNodes);
  const span = document.createElement('span');
  span.className = `token-${stream.type}`;
  span.append(...toNodes(stream.content));
  return [span];
}
