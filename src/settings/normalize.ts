import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import * as z from 'zod';
import { parseHostname } from '../address/address.ts';
import { isTree, type Tree } from '../terraform/yaml.ts';
import { findFileProblem } from './named-files.ts';
import { explainPlaceholder } from './placeholders.ts';
import { schema } from './schema.ts';

type Shape = z.core.JSONSchema.BaseSchema;
export type Report = (path: readonly PropertyKey[], message: string) => void;

interface Context {
  /** Of the settings file. */
  readonly directory: string;
  readonly env: NodeJS.ProcessEnv;
  readonly fail: Report;
  readonly warn: Report;
}

/**
 * Brings settings as people write them into the form that the schema expects: inserts variables, converts their text,
 * fills keys that have no value, and resolves paths.
 */
export function normalize(settings: Tree, context: Context): Tree {
  const shape = z.toJSONSchema(schema, { io: 'input', unrepresentable: 'any' });
  return normalizeMap(settings, [shape], [], context);
}

/** @param shapes what the schema allows at this path */
function normalizeValue(value: unknown, shapes: Shape[], path: PropertyKey[], context: Context): unknown {
  if (value === undefined) {
    if (allows(shapes, 'null')) return null;
    if (allows(shapes, 'array')) return [];
    return allows(shapes, 'object') ? {} : null;
  }
  if (shapes.length === 0) return value; // the schema will report it
  if (typeof value === 'string') return normalizeText(value, shapes, path, context);
  if (isTree(value)) return normalizeMap(value, shapes, path, context);
  if (!Array.isArray(value)) return value;
  const itemShapes = shapes.flatMap(({ items }) => alternatives(items));
  return value.map((item, index) => normalizeValue(item, itemShapes, [...path, index], context));
}

function normalizeMap(map: Tree, shapes: Shape[], path: PropertyKey[], context: Context): Tree {
  const hasHostKeys = shapes.some(({ propertyNames }) => isTree(propertyNames) && propertyNames.format === 'hostname');
  const names = new Set<string>();
  const entries = Object.entries(map).map(([key, value]) => {
    const name = hasHostKeys ? canonicalHostname(key) : key;
    if (names.has(name)) context.warn([...path, key], `${name} occurs in two spellings; only the last counts`);
    names.add(name);
    const inner = shapes.flatMap((shape) => alternatives(shape.properties?.[key] ?? shape.additionalProperties));
    // A section cannot be removed, so null leaves it as it is.
    const isSection = allows(inner, 'object') && shapes.some(({ required }) => required?.includes(key));
    return [name, normalizeValue(value === null && isSection ? undefined : value, inner, [...path, key], context)];
  });
  return Object.fromEntries(entries);
}

function normalizeText(written: string, shapes: Shape[], path: PropertyKey[], context: Context): unknown {
  const isPath = shapes.some(({ format }) => format === 'path');
  const placeholder = isPath ? undefined : explainPlaceholder(String(path.at(-1)), written);
  if (placeholder) context.fail(path, placeholder);
  else if (/\$\$|\$\{(?!\w+\})/.test(written))
    context.warn(path, `only \${NAME} is replaced; any other $ stays as written`);
  const text = written.replace(/\$\{(\w+)\}/g, (_, name) => {
    if (context.env[name] === undefined) context.fail(path, `the environment variable ${name} is not set`);
    return context.env[name] ?? '';
  });
  if (text !== '' && isPath) return resolvePath(text, path, context);
  if ((allows(shapes, 'integer') || allows(shapes, 'number')) && /^\d+(?:\.\d+)?$/.test(text.trim()))
    return Number(text);
  if (allows(shapes, 'boolean') && /^(?:true|false)$/i.test(text)) return text.toLowerCase() === 'true';
  return text;
}

/** Looks in the working directory, then beside the settings file. */
function resolvePath(text: string, path: PropertyKey[], { directory, warn }: Context): string {
  const [found, other] = [...new Set([resolve(text), resolve(directory, text)])].filter(existsSync);
  if (other) warn(path, `${found} is used, but ${other} exists too; write an absolute path`);
  const problem = found && findFileProblem(String(path.at(-1)), found);
  if (problem) warn(path, `${found} ${problem}`);
  return found ?? text;
}

/** Returns a text that is no hostname as it is. */
export function canonicalHostname(text: string): string {
  try {
    return parseHostname(text);
  } catch {
    return text;
  }
}

function alternatives(shape: unknown): Shape[] {
  if (!isTree(shape)) return [];
  const { anyOf = [], oneOf = [] } = shape as Shape;
  return [shape as Shape, ...[...anyOf, ...oneOf].flatMap(alternatives)];
}

function allows(shapes: Shape[], type: string): boolean {
  return shapes.some((shape) => [shape.type].flat().some((allowed) => allowed === type));
}
