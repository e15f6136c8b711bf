/** Puts the schema's findings into words that name the fix. No message quotes the value, which may be a secret. */

import type * as z from 'zod';
import { isTree } from '../terraform/syntax/yaml.ts';
import type { Report } from './normalize.ts';
import { listNames } from './shapes.ts';
import { explainUnknown, findSimilar } from './unknown-settings.ts';

type RawIssue = z.core.$ZodRawIssue;

const TYPES: Record<string, string> = {
  boolean: 'true or false',
  int: 'a whole number',
  number: 'a number',
};

/** Returns the message for a finding for which the schema has no message of its own. */
export function explainIssue(issue: RawIssue): string | undefined {
  switch (issue.code) {
    case 'invalid_type':
      return explainType(issue.expected, issue.input, issue.path ?? []);
    case 'invalid_value':
      return explainChoice(issue.input, issue.values);
    case 'invalid_union': {
      const { discriminator, input, options } = issue;
      if (!discriminator || !isTree(input) || !Array.isArray(options)) return undefined;
      return explainChoice(input[discriminator], options);
    }
    case 'invalid_format':
      return issue.format === 'url' ? 'write a complete URL that begins with https://' : undefined;
    case 'too_small':
      return issue.origin === 'string'
        ? 'is empty; give it a value, or remove the line'
        : `must be at least ${issue.minimum}`;
    case 'too_big':
      return `must be at most ${issue.maximum}${issue.origin === 'string' ? ' characters long' : ''}`;
    default:
      return undefined;
  }
}

function explainType(expected: string, input: unknown, path: readonly PropertyKey[]): string {
  if (input === undefined) return 'is missing; add it';
  if (input === null) return 'has no value; give it one, or remove the line';
  if (expected === 'array')
    return isTree(input) ? 'must be a list; begin each entry with "- "' : 'must be a list, such as [a, b]';
  if (expected === 'string' && isTree(input) && Object.keys(input)[0]?.startsWith('{'))
    return `this is a template that nothing has filled in; write the value, or \${NAME} for an environment variable`;
  if (expected === 'string')
    return Array.isArray(input) ? 'must be a single value, not a list' : 'must be text; put the value in quotes';
  if (expected !== 'object' && expected !== 'record') return `must be ${TYPES[expected] ?? expected}`;

  if (Array.isArray(input))
    return 'must be a map, not a list; write each entry as "NAME: ..." without a dash or brackets';
  const names = listNames(path);
  const looksLikeSetting = typeof input === 'string' && /^[a-z]\w*(?:=| =|:(?!\/\/))/i.test(input);
  if (looksLikeSetting && names.some((name) => input.startsWith(name)))
    return 'must be a map; write each setting under it as "NAME: VALUE", with a space after the colon';
  if (names.length === 0) return 'must be a map; write each entry as "NAME: {}" on an indented line';
  if (input === true) return 'must be a map; write {} to use the defaults';
  return `must be a map; put the value under one of ${names.join(', ')}`;
}

function explainChoice(input: unknown, values: readonly unknown[]): string {
  const similar = typeof input === 'string' ? findSimilar(input, values.map(String)) : undefined;
  return `must be one of ${values.join(', ')}${similar ? `; did you mean ${similar}?` : ''}`;
}

export function reportIssue(issue: z.core.$ZodIssue, fail: Report): void {
  if (issue.code === 'unrecognized_keys') {
    for (const key of issue.keys) fail([...issue.path, key], explainUnknown(issue.path, key));
  } else {
    fail(issue.path, (issue.code === 'invalid_key' && issue.issues[0]?.message) || issue.message);
  }
}
