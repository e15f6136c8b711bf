/** Generates docs/commands.md from the descriptions that `--help` shows. */

import type { Command, Option } from 'commander';
import { sharedOptions } from '../../src/cli/command.ts';
import { PATTERNS, SHARED_OPTIONS, Subcommand } from '../../src/cli/output/help.ts';

export function writeCommandsPage(program: Command): string {
  const help = program.createHelp();
  const commands = help.visibleCommands(program).filter((command) => command instanceof Subcommand);
  const groups = help.groupItems(commands, commands, (command) => command.helpGroup().replace(/:$/, ''));
  const describeOption = (option: Option): string => item(option.flags, help.optionDescription(option));

  const itemsOf = (command: Command): string[] => {
    const args = command.registeredArguments.filter(({ description }) => description && description !== PATTERNS);
    const options = command.options.filter((option) => !option.hidden && option.helpGroupHeading !== SHARED_OPTIONS);
    return [...args.map((arg) => item(arg.name(), arg.description)), ...options.map(describeOption)];
  };

  /** If an earlier command has all items of a long list, refers to that command instead of repeating them. */
  const listItems = (command: Command): string[] => {
    const items = itemsOf(command);
    const first = commands.find((other) => items.every((each) => itemsOf(other).includes(each)));
    if (items.length < 3 || !first || first === command) return items;
    const others = itemsOf(first).filter((each) => !items.includes(each));
    const except = others.length > 0 ? `, except ${others.map((each) => /`.*?`/.exec(each)?.[0]).join(', ')}` : '';
    return [`It takes the arguments and options of ${link(first)}${except}.`];
  };

  const describe = (command: Subcommand): string[] => {
    const { examples, exitsWith1, role } = command.about;
    const usage = [command.name(), command.usage().replace('[options]', '').trim()].join(' ').trim();
    const facts = [
      ...command.aliases().map((alias) => `Also \`larder ${alias}\`.`),
      ...(role && role !== 'admin' ? [`The role \`${role}\` is enough.`] : []),
      ...(exitsWith1 ? [`Exit code 1: ${exitsWith1}.`] : []),
    ];
    const example = examples.join() === `larder ${command.name()}` ? [] : ['```sh', ...examples, '```'];
    return [
      `### ${command.name()}`,
      `\`larder ${usage}\`: ${prose([command.description(), ...facts].join(' '))}`,
      [...example, ...listItems(command)].join('\n'),
    ].filter(Boolean);
  };

  const link = (command: Command): string => `[\`${command.name()}\`](#${command.name()})`;
  const local = commands.filter(({ about }) => !about.role).map((command) => `\`${command.name()}\``);
  const blocks = [
    '# Commands',
    'Generated from `larder --help` by `npm run docs`.',
    Array.from(groups, ([heading, members]) => `- ${heading}: ${members.map(link).join(', ')}`).join('\n'),
    '## Shared options',
    `All commands take these options, except ${new Intl.ListFormat('en-GB').format(local)}.`,
    sharedOptions('admin, unless the command below names another role').map(describeOption).join('\n'),
    `A pattern is ${prose(PATTERNS)}.`,
    'The exit code is 0 for success and 2 if the command could not run. Each command below says when it is 1.',
    ...[...groups].flatMap(([heading, members]) => [`## ${heading}`, ...members.flatMap(describe)]),
  ];
  return `${blocks.join('\n\n')}\n`;
}

function item(term: string, description: string): string {
  return `- \`${term}\`: ${prose(description)}`;
}

/** Sets quoted values, flags, variables and wildcards as code. */
function prose(text: string): string {
  return text.replace(/(?<![\w`])(?:(['"]).+?\1|--[a-z\d-]+|LARDER_\w+|\*)(?![\w`])/g, '`$&`');
}
