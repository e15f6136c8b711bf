import { Command } from 'commander';
import { allowCommand } from './allow.ts';
import { blockCommand } from './block.ts';
import { doctorCommand } from './doctor.ts';
import { upgradeCommands } from './earlier-flags.ts';
import { exportCommand } from './export.ts';
import { gapsCommand } from './gaps.ts';
import { hashCommand } from './hash.ts';
import { importCommand } from './import.ts';
import { rotateLinksCommand } from './links.ts';
import { lockCommand } from './lock.ts';
import { loginCommand, logoutCommand } from './login.ts';
import { pinCommand, unpinCommand } from './pins.ts';
import { refreshCommand } from './refresh.ts';
import { sealCommand } from './seal.ts';
import { serveCommand } from './serve.ts';
import { statusCommand } from './status.ts';
import { listCommand, purgeCommand, verifyCommand } from './store.ts';
import { createTokenCommand, revokeTokenCommand, tokensCommand } from './tokens.ts';
import { usageCommand } from './usage.ts';
import { warmCommand } from './warm.ts';

/** In the order of the help. */
const COMMANDS: readonly Command[] = [
  serveCommand,
  loginCommand,
  logoutCommand,
  warmCommand,
  gapsCommand,
  lockCommand,
  hashCommand,
  refreshCommand,
  sealCommand,
  exportCommand,
  importCommand,
  listCommand,
  usageCommand,
  blockCommand,
  allowCommand,
  pinCommand,
  unpinCommand,
  purgeCommand,
  verifyCommand,
  statusCommand,
  doctorCommand,
  tokensCommand,
  createTokenCommand,
  revokeTokenCommand,
  rotateLinksCommand,
];

export function createProgram(version: string): Command {
  const program = new Command('larder')
    .description('A caching pull-through mirror for OpenTofu and Terraform.')
    .version(version)
    .exitOverride(({ exitCode }) => process.exit(exitCode && 2));
  for (const command of COMMANDS) program.addCommand(command.copyInheritedSettings(program));
  upgradeCommands(program);
  return program;
}
