/** What `--help` shows. The completion scripts and docs/commands.md are made from the same descriptions. */

import { Command, Help, type HelpConfiguration } from 'commander';

/** Describes a command to its users. */
export interface About {
  /** One sentence. The list of commands shows only this. */
  readonly summary: string;
  readonly details?: string;
  /** The description of each argument, by its name. */
  readonly arguments?: Readonly<Record<string, string>>;
  /** Whole command lines. A test runs each of them. */
  readonly examples: readonly string[];
  /** When the command exits with 1, such as `something is missing`. Without it, the command never does. */
  readonly exitsWith1?: string;
  /** The role that a token needs for this command. */
  readonly role?: 'read' | 'warm' | 'refresh' | 'publish' | 'admin';
}

/** The heading of the options that all commands have which work on a mirror or a store. */
export const SHARED_OPTIONS = 'Shared options:';

export const PATTERNS = "an address with optional * and version constraints, such as 'hashicorp/aws < 5.0'";

/** A command of `larder`. */
export class Subcommand extends Command {
  /** @param usage its name and its arguments, such as `ls [patterns...]` */
  constructor(
    usage: string,
    readonly about: About,
  ) {
    const [name, ...args] = usage.split(' ');
    super(name);
    const { summary, details, examples, exitsWith1 } = about;
    for (const arg of args) this.argument(arg, about.arguments?.[arg.replace(/\W/g, '')]);
    this.summary(summary).description(details ? `${summary} ${details}` : summary);
    const exitCodes = ['0  success', ...(exitsWith1 ? [`1  ${exitsWith1}`] : []), '2  the command could not run'];
    this.addHelpText('after', section(examples.length > 1 ? 'Examples:' : 'Example:', examples));
    this.addHelpText('after', section('Exit codes:', exitCodes));
  }
}

export function section(heading: string, lines: readonly string[]): string {
  return ['', heading, ...lines.map((line) => `  ${line}`)].join('\n');
}

export const HELP_LAYOUT: HelpConfiguration = {
  subcommandTerm: (command) => [command.name(), ...command.aliases()].join(', '),
  /** Puts the shared options last, although they are added first. */
  groupItems(all, visible, getGroup) {
    const groups = [...Help.prototype.groupItems(all, visible, getGroup)];
    return new Map(groups.sort(([a], [b]) => Number(a === SHARED_OPTIONS) - Number(b === SHARED_OPTIONS)));
  },
};
