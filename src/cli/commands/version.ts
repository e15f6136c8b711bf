import type { Command } from 'commander';
import type { Program } from '../command.ts';
import { Subcommand } from '../output/help.ts';
import { print } from '../output/print.ts';

export const versionCommand = new Subcommand('version', {
  summary: 'Print the version of this program.',
  examples: ['larder version'],
}).action((_options, command: Command) => print([(command.parent as Program).environment.version]));
