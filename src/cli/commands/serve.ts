import { existsSync } from 'node:fs';
import { type Command, Option } from 'commander';
import type { Program } from '../command.ts';
import { Subcommand } from '../output/help.ts';
import { printError } from '../output/print.ts';

export const serveCommand = new Subcommand('serve', {
  summary: 'Run the mirror.',
  details: 'It needs no configuration file to start.',
  examples: ['larder serve --config larder.yaml', 'larder serve --check --config larder.yaml'],
  exitsWith1: '--check found a mistake',
})
  .addOption(new Option('-c, --config <file>', 'the configuration file, in YAML').env('LARDER_CONFIG'))
  .option('--check', 'check the configuration and exit; writes nothing, and works without the secrets')
  .action(async ({ config, check }: { config?: string; check?: true }, command: Command) => {
    const { environment } = command.parent as Program;
    const unread = config ? undefined : ['larder.yaml', 'larder.yml'].find((name) => existsSync(name));
    if (unread) printError([`larder: warning: ./${unread} is not read; to use it, add --config ${unread}`]);
    // Both are loaded late, so that commands with --server start without the mirror's code.
    if (check) {
      const { checkConfig } = await import('../server/check-config.ts');
      if (!(await checkConfig(config, environment))) process.exitCode = 1;
    } else {
      const { runServer } = await import('../server/run-server.ts');
      await runServer(config, environment);
    }
  });
