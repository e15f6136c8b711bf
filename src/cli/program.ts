import { type Command, CommanderError, Option } from 'commander';
import type { Environment } from '../common/environment.ts';
import { explain, ProblemList } from '../common/errors.ts';
import { upgradeCommands } from './arguments/earlier-flags.ts';
import { answerGuess, SETUP_LINE } from './arguments/guesses.ts';
import { Program } from './command.ts';
import { allowCommand } from './commands/allow.ts';
import { blockCommand, unblockCommand } from './commands/block.ts';
import { completionCommand } from './commands/completion.ts';
import { doctorCommand } from './commands/doctor.ts';
import { exportCommand } from './commands/export.ts';
import { gapsCommand } from './commands/gaps.ts';
import { hashCommand } from './commands/hash.ts';
import { importCommand } from './commands/import.ts';
import { jobsCommand } from './commands/jobs.ts';
import { rotateLinksCommand } from './commands/links.ts';
import { lockCommand } from './commands/lock.ts';
import { loginCommand, logoutCommand } from './commands/login.ts';
import { pinCommand, unpinCommand } from './commands/pins.ts';
import { publishCommand } from './commands/publish.ts';
import { refreshCommand } from './commands/refresh.ts';
import { resumeCommand } from './commands/resume.ts';
import { sealCommand, unsealCommand } from './commands/seal.ts';
import { serveCommand } from './commands/serve.ts';
import { statusCommand } from './commands/status.ts';
import { listCommand, purgeCommand, verifyCommand } from './commands/store.ts';
import { createTokenCommand, revokeTokenCommand, tokensCommand } from './commands/tokens.ts';
import { usageCommand } from './commands/usage.ts';
import { versionCommand } from './commands/version.ts';
import { warmCommand } from './commands/warm.ts';
import { describeFileError } from './output/file-errors.ts';
import { HELP_LAYOUT, section } from './output/help.ts';
import { printError } from './output/print.ts';

/** The commands by their headings, in the order of the help. */
const GROUPS: Readonly<Record<string, readonly Command[]>> = {
  'Run a mirror:': [serveCommand, statusCommand, doctorCommand, resumeCommand],
  'Fill the cache:': [warmCommand, jobsCommand, gapsCommand, refreshCommand, publishCommand],
  'Manage the cache:': [listCommand, usageCommand, pinCommand, unpinCommand, purgeCommand, verifyCommand],
  'Control which versions clients get:': [blockCommand, unblockCommand, allowCommand],
  'Work without the internet:': [sealCommand, unsealCommand, exportCommand, importCommand],
  'Manage access:': [
    loginCommand,
    logoutCommand,
    tokensCommand,
    createTokenCommand,
    revokeTokenCommand,
    rotateLinksCommand,
  ],
  'Other commands:': [lockCommand, hashCommand, completionCommand, versionCommand],
};

const FIRST_STEPS = [
  'larder serve                 Start a mirror. It prints its URL and the next line.',
  `${SETUP_LINE}  Connect OpenTofu and Terraform on this machine.`,
  'larder login URL             Sign in to a running mirror, for all other commands.',
  'larder warm .                Cache what the project in this directory needs.',
];

const LEARN_MORE = [
  'Run larder COMMAND --help for the options and examples of a command.',
  "For the manual, open your mirror's address in a browser and choose Manual.",
];

export function createProgram(environment: Environment): Command {
  const program = new Program(environment)
    .description('A caching pull-through mirror for OpenTofu and Terraform.')
    .usage('<command> [options]')
    .version(environment.version, '-V, --version', 'print the version of Larder')
    .helpOption('-h, --help', 'show this help')
    .configureHelp(HELP_LAYOUT)
    .configureOutput({ outputError: (error, write) => write(answerGuess(error, process.argv.slice(2))) })
    .addHelpText('after', section('First steps:', FIRST_STEPS))
    .addHelpText('after', section('Learn more:', LEARN_MORE))
    .exitOverride();
  for (const [heading, commands] of Object.entries(GROUPS)) {
    program.commandsGroup(heading);
    for (const command of commands) program.addCommand(command.copyInheritedSettings(program));
  }
  program.helpCommand('help [command]', 'Show the help of a command.');
  // These commands list by default, and take --list because block, allow and pin do.
  for (const command of [jobsCommand, tokensCommand]) command.addOption(new Option('--list').hideHelp());
  upgradeCommands(program);
  return program;
}

/**
 * Runs a command line. Returns false when the command has failed, after printing why. A command whose answer is no sets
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
  if (error.path && error.syscall) return [`larder: ${error.path}: ${describeFileError(error.code)}`];
  // An error without a code is a fault of the program, whose report needs the stack.
  const frames = error.code
    ? []
    : (error.stack
        ?.split(error.message)
        .at(-1)
        ?.match(/^ +at .*/gm) ?? []);
  return [`larder: ${explain(error)}`, ...frames];
}
