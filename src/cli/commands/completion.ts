/** Writes completion scripts from commander's description of the commands. They do not start Larder for each Tab. */

import type { Command } from 'commander';
import { quoteForSh } from '../../common/text.ts';
import { Subcommand } from '../output/help.ts';
import { print } from '../output/print.ts';

/** What can be completed for an argument, or for the value of an option: file names, or a list of words. */
type Values = 'files' | readonly string[];

interface Flag {
  /** Such as `-c` and `--config`. */
  readonly names: readonly string[];
  readonly description: string;
  /** Undefined if it takes no value. */
  readonly values: Values | undefined;
}

interface Entry {
  /** The name and the aliases. */
  readonly names: readonly string[];
  readonly summary: string;
  readonly flags: readonly Flag[];
  readonly values: Values;
}

/** Arguments and values with these names are paths. */
const PATH_NAME = /\b(?:files?|paths?|directory|manifest)\b/;

const WRITERS = { bash: writeBash, zsh: writeZsh, fish: writeFish };

export const completionCommand = new Subcommand('completion <shell>', {
  summary: 'Print a completion script for bash, zsh or fish.',
  details: 'Put the line for your shell into ~/.bashrc, ~/.zshrc (after compinit) or ~/.config/fish/config.fish.',
  arguments: { shell: 'your shell' },
  examples: ['eval "$(larder completion bash)"', 'eval "$(larder completion zsh)"', 'larder completion fish | source'],
}).action((shell: keyof typeof WRITERS, _options, command: Command) =>
  print(WRITERS[shell](listEntries(command.parent as Command))),
);
completionCommand.registeredArguments[0]?.choices(Object.keys(WRITERS));

function listEntries(program: Command): Entry[] {
  const help = program.createHelp();
  const commands = help.visibleCommands(program);
  const valuesOf = (name: string, choices: string[] = []): Values => (PATH_NAME.test(name) ? 'files' : choices);
  return commands.map((command) => {
    const [first] = command.registeredArguments;
    const choices = command.name() === 'help' ? commands.map((other) => other.name()) : first?.argChoices;
    return {
      names: [command.name(), ...command.aliases()],
      summary: help.subcommandDescription(command),
      flags: help.visibleOptions(command).map(({ short, long, flags, description, required, argChoices }) => ({
        names: [short, long].filter((name) => name !== undefined),
        description,
        values: required ? valuesOf(flags.slice(flags.indexOf('<')), argChoices) : undefined,
      })),
      values: valuesOf(first?.name() ?? '', choices),
    };
  });
}

/** Also runs in bash 3.2, which macOS has. */
function writeBash(entries: readonly Entry[]): string[] {
  const offer = (values: Values): string => (values === 'files' ? 'files=1' : `words='${values.join(' ')}'`);
  const writeEntry = ({ names, flags, values }: Entry): string[] => [
    `    ${names.join('|')})`,
    '      case $previous:$current in',
    ...flags.flatMap((flag) => (flag.values ? `        ${flag.names.join(':*|')}:*) ${offer(flag.values)} ;;` : [])),
    `        *:-*) ${offer(flags.flatMap((flag) => flag.names))} ;;`,
    `        *) ${offer(values)} ;;`,
    '      esac ;;',
  ];
  return [
    '_larder() {',
    '  local current=$2 previous=$3 words= files= IFS=" "',
    '  if [ "$COMP_CWORD" = 1 ]; then',
    `    ${offer([...entries.flatMap(({ names }) => names), '--help', '--version'])}`,
    `  else case \${COMP_WORDS[1]} in`,
    ...entries.flatMap(writeEntry),
    '  esac; fi',
    '  set -- $words',
    "  IFS=$'\\n'",
    '  if [ "$files" ]; then COMPREPLY=($(compgen -f -- "$current"))',
    '  else COMPREPLY=($(compgen -W "$*" -- "$current")); fi',
    '}',
    'complete -o filenames -F _larder larder',
  ];
}

function writeZsh(entries: readonly Entry[]): string[] {
  const offer = (values: Values): string =>
    values === 'files' ? '_files' : values.length > 0 ? `(${values.join(' ')})` : ' ';
  const writeFlag = ({ names, description, values }: Flag): string[] =>
    names.map(
      (name) => `*${name}[${description.replace(/[[\]:\\]/g, '\\$&')}]${values ? `:value:${offer(values)}` : ''}`,
    );
  const writeEntry = ({ names, flags, values }: Entry): string => {
    // An argument with nothing to offer would keep zsh from offering the options.
    const specs = [...flags.flatMap(writeFlag), ...(values.length > 0 ? [`*:argument:${offer(values)}`] : [])];
    return `    ${names.join('|')}) _arguments ${specs.map(quoteForSh).join(' ')} ;;`;
  };
  return [
    '#compdef larder',
    '_larder() {',
    '  local -a subcommands=(',
    ...entries.flatMap(({ names, summary }) => names.map((name) => `    ${quoteForSh(`${name}:${summary}`)}`)),
    '  )',
    '  if (( CURRENT == 2 )); then _describe command subcommands; return; fi',
    '  shift words; (( CURRENT-- ))',
    '  case $words[1] in',
    ...entries.map(writeEntry),
    '  esac',
    '}',
    '# As the file _larder in $fpath, this script is itself the completion function.',
    'if [[ $funcstack[1] == _larder ]]; then _larder "$@"; else compdef _larder larder; fi',
  ];
}

function writeFish(entries: readonly Entry[]): string[] {
  const quote = (text: string): string => `'${text.replace(/['\\]/g, '\\$&')}'`;
  const offer = (values: Values): string => (values === 'files' ? '-F' : `-f -a ${quote(values.join(' '))}`);
  const writeEntry = ({ names, summary, flags, values }: Entry): string[] => {
    const inCommand = `complete -c larder -n '__larder_is ${names.join(' ')}'`;
    const writeFlag = (flag: Flag): string => {
      const spellings = flag.names.map((name) => name.replace(/^--?/, (dashes) => (dashes === '--' ? '-l ' : '-s ')));
      const value = flag.values ? ` -r ${offer(flag.values)}` : '';
      return `${inCommand} ${spellings.join(' ')}${value} -d ${quote(flag.description)}`;
    };
    return [
      `complete -c larder -n __fish_use_subcommand -f -a ${quote(names.join(' '))} -d ${quote(summary)}`,
      `${inCommand} ${offer(values)}`,
      ...flags.map(writeFlag),
    ];
  };
  return [
    'function __larder_is',
    '  set -l words (commandline -opc)',
    '  contains -- "$words[2]" $argv',
    'end',
    ...entries.flatMap(writeEntry),
  ];
}
