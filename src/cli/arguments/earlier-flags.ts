import { type Command, Option } from 'commander';
import { isVersion } from '../../address/version.ts';
import { NO_WORKERS } from '../../settings/earlier-names.ts';

/** Adds the spellings of 0.1 to the commands. The help does not show them. */
export function upgradeCommands(program: Command): void {
  program.enablePositionalOptions(); // or `ls --version` prints the version of Larder
  const extend = (name: string, flags: string, translate: (command: Command) => void = () => {}): void => {
    const command = program.commands.find((one) => one.name() === name);
    command?.addOption(new Option(flags).hideHelp()).hook('preAction', translate);
  };

  extend('serve', '--workers <count>', (command) => {
    const count = command.getOptionValue('workers') ?? process.env['LARDER_WORKERS'];
    if (count && count !== '1') console.error(`larder: --workers or LARDER_WORKERS ${NO_WORKERS}`);
  });
  extend('verify', '--heal'); // the default today
  extend('export', '--terraform', (command) => {
    if (command.getOptionValue('terraform')) command.setOptionValue('client', 'terraform');
  });
  extend('export', '--link', (command) => {
    if (command.getOptionValue('link')) console.error('larder: --link has no effect; the files are copied');
  });
  extend('ls', '--version <version>', joinVersion);
  extend('purge', '-y, --yes', (command) => {
    const isOld = joinVersion(command) || command.getOptionValue('yes');
    if (isOld) command.setOptionValue('pinned', command.getOptionValue('pinned') ?? false); // 0.1 kept what is pinned
  });
}

/** Turns `ADDRESS VERSION` and `--version VERSION` into one pattern. Returns whether there was a version. */
function joinVersion(command: Command): boolean {
  const [address = '*', ...others] = command.args;
  const hasArgument = others.length === 1 && isVersion(others[0] ?? '');
  const version = hasArgument ? others.pop() : command.getOptionValue('version');
  if (version === undefined) return false;
  command.args = [address, ...others].map((pattern) => `${pattern} ${version}`);
  return true;
}
