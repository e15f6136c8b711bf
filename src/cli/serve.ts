import { Command, Option } from 'commander';
import type { Program } from './command.ts';

export const serveCommand = new Command('serve')
  .description('run the mirror')
  .addOption(new Option('-c, --config <file>', 'the configuration file, in YAML').env('LARDER_CONFIG'))
  .action(async ({ config }: { config?: string }, command: Command) => {
    const { runServer } = await import('./run-server.ts'); // commands with --server start without the mirror's code
    await runServer(config, (command.parent as Program).environment);
  });
