/** Reads what one file of a module declares to its callers. Runs in a worker thread. */

import { type Expression, parseTemplate } from '../evaluate/expression.ts';
import { type ConfigFile, syntaxErrorAt } from '../input.ts';
import { type Body, blocksIn, blocksOf, isBody } from '../syntax/blocks.ts';
import { type Argument, formatList, formatObject, formatString } from '../syntax/format.ts';
import { hclToJson } from '../syntax/to-json.ts';

/** A variable or an output. It has only the properties that its block sets, so that an override can be merged into it. */
export interface Declaration {
  readonly name: string;
  readonly description?: string;
  readonly sensitive?: boolean;
  /** This and the following are source code. */
  readonly type?: string;
  readonly default?: string;
  /** The emptiest value of the type. */
  readonly placeholder?: string;
}

export interface ProviderDeclaration {
  readonly name: string;
  readonly source: string | undefined;
  readonly version: string | undefined;
  /** Its `configuration_aliases`, such as `aws.peer`. */
  readonly aliases: readonly string[];
}

export interface Declarations {
  readonly variables: readonly Declaration[];
  readonly outputs: readonly Declaration[];
  readonly providers: readonly ProviderDeclaration[];
  /** The local names of the providers that resources and `provider` blocks use, with the `version` of the latter. */
  readonly uses: readonly { readonly name: string; readonly version: string | undefined }[];
  /** The provider configurations that the module has itself, such as `aws.peer`. A caller may not pass these. */
  readonly configured: readonly string[];
  readonly cliVersions: readonly string[];
}

const PLACEHOLDERS = new Map([
  ['string', '""'],
  ['number', '0'],
  ['bool', 'false'],
  ['list', '[]'],
  ['set', '[]'],
  ['map', '{}'],
]);

/** @throws SyntaxError, whose line `lineOf` tells */
export async function readDeclarations(file: ConfigFile): Promise<Declarations> {
  const json = await hclToJson(file);
  const roots = Array.from(blocksIn(json, 0), ([body]) => body);
  if (roots.length === 0 && !Array.isArray(json)) throw syntaxErrorAt(1, 'the file must hold a JSON object');
  const find = (type: string, labels: number) => roots.flatMap((root) => [...blocksIn(root[type], labels)]);

  const variables: Declaration[] = [];
  for (const [body, name = ''] of find('variable', 1)) variables.push(await readVariable(file, name, body));
  const blocks = roots.flatMap((root) => Array.from(blocksOf(file.path, root), ([, block]) => block));
  return {
    variables,
    outputs: find('output', 1).map(([body, name = '']) => readCommon(file, name, body)),
    providers: blocks
      .filter(({ kind }) => kind === 'declaration')
      .map(({ name, body }) => ({
        name,
        source: optionalText(body['source']),
        version: optionalText(body['version']),
        aliases: [body['configuration_aliases'] ?? []].flat().map((alias) => unwrap(`${alias}`)),
      })),
    uses: blocks
      .filter(({ kind }) => kind === 'use')
      .map(({ name, body }) => ({
        name: /[\w-]+/.exec(optionalText(body['provider']) ?? name)?.[0] ?? name,
        version: optionalText(body['version']),
      })),
    configured: find('provider', 1)
      .filter(([body]) => Object.keys(body).some((key) => !['alias', 'version', '//'].includes(key)))
      .map(([{ alias }, name = '']) => (alias ? `${name}.${alias}` : name)),
    cliVersions: find('terraform', 0).flatMap(([body]) => optionalText(body['required_version']) ?? []),
  };
}

function readCommon(file: ConfigFile, name: string, { description, sensitive }: Body): Declaration {
  return {
    name,
    ...(typeof description === 'string' && { description: literalOf(file, description) }),
    ...(sensitive !== undefined && { sensitive: sensitive === true || sensitive === 'true' }),
  };
}

async function readVariable(file: ConfigFile, name: string, body: Body): Promise<Declaration> {
  const written = optionalText(body['type']);
  const type = written && unwrap(written).replaceAll('\r\n', '\n');
  const hasDefault = Object.hasOwn(body, 'default');
  // Only required inputs need a placeholder, and an override cannot take a default away.
  const [tree] = (type && !hasDefault && (await parseTemplate(`\${${type}}`))) || [];
  return {
    ...readCommon(file, name, body),
    ...(type && { type: dedent(type), placeholder: placeholderOf(tree) }),
    ...(hasDefault && { default: formatValue(file, body['default']) }),
  };
}

/** Returns the emptiest value of a type: an object has only its required attributes. */
function placeholderOf(type: Expression | undefined): string {
  if (type?.type === 'traversal') return PLACEHOLDERS.get(`${type.keys[0]}`) ?? 'null';
  if (type?.type !== 'function') return 'null';
  const [inner] = type.operands;
  if (type.name === 'tuple' && inner?.type === 'tuple') return formatList(inner.operands.map(placeholderOf));
  if (type.name !== 'object' || inner?.type !== 'object') return PLACEHOLDERS.get(type.name) ?? 'null';
  const attributes = inner.operands.flatMap((key, index): Argument[] => {
    const value = inner.operands[index + 1];
    const isOptional = value?.type === 'function' && value.name === 'optional';
    return index % 2 === 0 && key.type === 'literal' && !isOptional ? [[`${key.value}`, placeholderOf(value)]] : [];
  });
  return formatObject(attributes);
}

/** Turns a default back into source code. */
function formatValue(file: ConfigFile, value: unknown): string {
  if (Array.isArray(value)) return formatList(value.map((item) => formatValue(file, item)));
  if (isBody(value))
    return formatObject(Object.entries(value).map(([key, item]) => [literalOf(file, key), formatValue(file, item)]));
  if (typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER)
    return file.text.match(/-?\d{16,}/g)?.find((digits) => Number(digits) === value) ?? `${value}`; // it was rounded
  if (typeof value !== 'string') return `${value}`;
  if (isJson(file) || !/(?<!\$)\$\{|(?<!%)%\{/.test(value)) return formatString(literalOf(file, value));
  // The converter keeps an expression, such as `60 * 60`, as a template.
  return value.lastIndexOf('${') === 0 && value.endsWith('}') ? dedent(unwrap(value)) : `"${value}"`;
}

/** Returns the text that a string stands for. In the JSON syntax, defaults and descriptions are no templates. */
function literalOf(file: ConfigFile, text: string): string {
  return isJson(file) ? text : text.replace(/([$%])\1\{/g, '$1{');
}

function isJson({ path }: ConfigFile): boolean {
  return path.endsWith('.json');
}

/** Returns the expression of a text like `${list(string)}`; any other text as it is. */
function unwrap(text: string): string {
  return text.startsWith('${') && text.endsWith('}') ? text.slice(2, -1) : text;
}

/** Removes the indentation of the block from an expression with several lines. */
function dedent(code: string): string {
  const indentation = /^[ \t]*/.exec(code.slice(code.lastIndexOf('\n') + 1))?.[0] ?? '';
  return code.replaceAll(`\n${indentation}`, '\n');
}

function optionalText(value: unknown): string | undefined {
  return typeof value === 'string' ? value : undefined;
}
