/** Notices a version outside the quotes of its pattern, which the mirror would read as a hostname. */

import type { Command } from 'commander';
import { LarderError } from '../../common/errors.ts';
import { shellWord } from '../../common/text.ts';
import { printError } from '../output/print.ts';

/** A version, or the start of constraints. An IP address has four parts. */
const VERSION = /^(?:[<>=!~]|v?\d+(?:\.\d+)?$|v?\d+\.\d+\.\d+(?:$|[-+]))/;

/** These would act on all versions. The other commands only warn, because scripts rely on their exit codes. */
const REFUSING_COMMANDS = ['block', 'unblock', 'allow', 'purge'];

/** Warns of a version that follows a pattern as an argument of its own. @throws INVALID_ADDRESS */
export function checkQuotes(command: Command): void {
  const start = command.registeredArguments.findIndex((argument) => argument.name() === 'patterns');
  const patterns = start < 0 ? [] : command.args.slice(start);
  const index = patterns.findIndex((text) => VERSION.test(text));
  if (index < 1) return;
  const end = patterns.findIndex((text, at) => at > index && !VERSION.test(text));
  const meant = patterns.slice(index - 1, end < 0 ? undefined : end).join(' ');
  const message = `an address and its version are one argument, so put them in quotes: ${shellWord(meant)}`;
  if (REFUSING_COMMANDS.includes(command.name())) throw new LarderError('INVALID_ADDRESS', message);
  printError([`larder: warning: ${message}; without them, all versions of the address match`]);
}
