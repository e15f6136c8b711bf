import { Command } from 'commander';
import { upgradeCommands } from '../upgrade/commands.ts';
import { commands } from './commands.ts';
import { serveCommand } from './serve.ts';

export function createProgram(version: string): Command {
  const program = new Command('larder')
    .description('A caching pull-through mirror for OpenTofu and Terraform.')
    .version(version)
    .exitOverride(({ exitCode }) => process.exit(exitCode && 2));
  for (const command of [serveCommand, ...commands]) program.addCommand(command.copyInheritedSettings(program));
  upgradeCommands(program);
  return program;
}
