import { type Command, CommanderError } from 'commander';
import type { Environment } from '../environment.ts';
import { explain, ProblemList } from '../errors.ts';
import { allowCommand } from './allow.ts';
import { blockCommand } from './block.ts';
import { Program } from './command.ts';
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
import { printError } from './print.ts';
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

export function createProgram(environment: Environment): Command {
  const program = new Program(environment)
    .description('A caching pull-through mirror for OpenTofu and Terraform.')
    .version(environment.version)
    .exitOverride();
  for (const command of COMMANDS) program.addCommand(command.copyInheritedSettings(program));
  upgradeCommands(program);
  return program;
}

/**
 * Runs a command line. Returns false when the command has failed, after printing why. A command that has bad news sets
 * `process.exitCode` instead.
 */
export async function runProgram(program: Command, argv: readonly string[]): Promise<boolean> {
  try {
    await program.parseAsync(argv);
    return true;
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0; // commander has printed the help or the error
    printError(describe(error as NodeJS.ErrnoException));
    return false;
  }
}

function describe(error: NodeJS.ErrnoException): string[] {
  if (error instanceof ProblemList) return [`larder: ${error.title}`, ...error.problems.map((line) => `  ${line}`)];
  // An error without a code is a fault of the program, whose report needs the stack.
  const frames = error.code
    ? []
    : (error.stack
        ?.split(error.message)
        .at(-1)
        ?.match(/^ +at .*/gm) ?? []);
  return [`larder: ${explain(error)}`, ...frames];
}
