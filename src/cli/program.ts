import { type Command, CommanderError, Option } from 'commander';
import type { Environment } from '../common/environment.ts';
import { explain, ProblemList } from '../common/errors.ts';
import { allowCommand } from './allow.ts';
import { blockCommand, unblockCommand } from './block.ts';
import { Program } from './command.ts';
import { completionCommand } from './completion.ts';
import { doctorCommand } from './doctor.ts';
import { upgradeCommands } from './earlier-flags.ts';
import { exportCommand } from './export.ts';
import { describeFileError } from './file-errors.ts';
import { gapsCommand } from './gaps.ts';
import { answerGuess, SETUP_LINE } from './guesses.ts';
import { hashCommand } from './hash.ts';
import { HELP_LAYOUT, section } from './help.ts';
import { importCommand } from './import.ts';
import { jobsCommand } from './jobs.ts';
import { rotateLinksCommand } from './links.ts';
import { lockCommand } from './lock.ts';
import { loginCommand, logoutCommand } from './login.ts';
import { pinCommand, unpinCommand } from './pins.ts';
import { printError } from './print.ts';
import { publishCommand } from './publish.ts';
import { refreshCommand } from './refresh.ts';
import { resumeCommand } from './resume.ts';
import { sealCommand, unsealCommand } from './seal.ts';
import { serveCommand } from './serve.ts';
import { statusCommand } from './status.ts';
import { listCommand, purgeCommand, verifyCommand } from './store.ts';
import { createTokenCommand, revokeTokenCommand, tokensCommand } from './tokens.ts';
import { usageCommand } from './usage.ts';
import { versionCommand } from './version.ts';
import { warmCommand } from './warm.ts';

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
