/** The schema as plain data (JSON Schema), which tells what a setting allows before its value is validated. */

import * as z from 'zod';
import { isTree } from '../terraform/syntax/yaml.ts';
import { schema } from './schema.ts';

export type Shape = z.core.JSONSchema.BaseSchema;

/** In the path of a setting, these stand for any key of a map and for any item of a list. */
export const ANY_KEY = '*';
export const ANY_ITEM = '[]';

let root: Shape | undefined;

/** Returns the alternatives that the schema allows at a path. There are none for an unknown setting. */
export function shapesAt(path: readonly PropertyKey[]): Shape[] {
  root ??= z.toJSONSchema(schema, { io: 'input', unrepresentable: 'any' });
  return path.reduce((shapes: Shape[], key) => shapes.flatMap((shape) => alternatives(childOf(shape, key))), [root]);
}

function childOf({ items, properties = {}, additionalProperties }: Shape, key: PropertyKey): unknown {
  if (typeof key === 'number' || key === ANY_ITEM) return items;
  return Object.hasOwn(properties, key) ? properties[String(key)] : additionalProperties;
}

function alternatives(shape: unknown): Shape[] {
  if (!isTree(shape)) return [];
  const { anyOf = [], oneOf = [] } = shape as Shape;
  return [shape as Shape, ...[...anyOf, ...oneOf].flatMap(alternatives)];
}

export function allows(shapes: readonly Shape[], type: string): boolean {
  return shapes.some((shape) => [shape.type].flat().some((allowed) => allowed === type));
}

/** Lists the names of the settings directly under a path. */
export function listNames(path: readonly PropertyKey[]): string[] {
  return [...new Set(shapesAt(path).flatMap(({ properties = {} }) => Object.keys(properties)))];
}

/** Lists the paths of all sections and settings under a path. */
export function listSettings(path: readonly string[] = []): string[][] {
  const named = listNames(path).map((name) => [...path, name]);
  const unnamed = [ANY_KEY, ANY_ITEM].map((key) => [...path, key]).filter((inner) => shapesAt(inner).length > 0);
  return [...named.flatMap((inner) => [inner, ...listSettings(inner)]), ...unnamed.flatMap(listSettings)];
}

/** Writes a path from `listSettings` as the manual does, such as `upstreams.hosts.HOST.ca` or `access.tokens[].name`. */
export function formatSetting(path: readonly string[]): string {
  const anyKey = path[1] === 'namespaces' ? 'NAME' : 'HOST';
  return path.join('.').replaceAll(`.${ANY_ITEM}`, ANY_ITEM).replaceAll(ANY_KEY, anyKey);
}
