import { type Command, Option } from 'commander';
import type { Program } from './command.ts';
import { Subcommand } from './help.ts';

export const serveCommand = new Subcommand('serve', {
  summary: 'Run the mirror.',
  details: 'It needs no configuration file to start.',
  examples: ['larder serve --config larder.yaml'],
})
  .addOption(new Option('-c, --config <file>', 'the configuration file, in YAML').env('LARDER_CONFIG'))
  .action(async ({ config }: { config?: string }, command: Command) => {
    const { runServer } = await import('./run-server.ts'); // commands with --server start without the mirror's code
    await runServer(config, (command.parent as Program).environment);
  });
