/** What `block` and `allow` share: both list their rules when they get no pattern. */

import { Option } from 'commander';
import { LarderError } from '../../common/errors.ts';

interface RuleOptions {
  readonly list?: true;
  readonly reason?: string;
  readonly remove?: true;
}

export function listOption(description: string): Option {
  return new Option('--list', `${description}; the default without patterns`);
}

/** @throws INVALID_REQUEST if patterns are missing, or if `--list` has some: a listing must never change a rule */
export function requirePatterns(patterns: readonly string[], { list, reason, remove }: RuleOptions): void {
  if (list && patterns.length > 0) throw new LarderError('INVALID_REQUEST', '--list takes no pattern');
  if (patterns.length === 0 && (remove || reason))
    throw new LarderError('INVALID_REQUEST', '--reason and --remove need a pattern');
}
