#!/usr/bin/env node
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { join, resolve } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { Command } from 'commander';
import { type App, createApp } from './app.ts';
import { commands } from './cli/commands.ts';
import type { Config } from './config.ts';
import { explain, LarderError } from './errors.ts';
import { connectionTo } from './http/application.ts';
import { createLogger } from './logger.ts';
import { ADMIN_TOKEN_FILE } from './policy/clients.ts';
import { loadConfig } from './settings/load.ts';
import { hostBlocks } from './ui/snippets.ts';

// With a larger young generation, tens of megabytes of used chunks wait for the garbage collector in each thread.
setFlagsFromString('--semi-space-growth-factor=1');

const { version } = JSON.parse(readFileSync(join(import.meta.dirname, '../package.json'), 'utf8'));
const program = new Command('larder')
  .description('A caching pull-through mirror for OpenTofu and Terraform.')
  .version(version)
  .exitOverride(({ exitCode }) => process.exit(exitCode && 2));

program
  .command('serve')
  .description('run the mirror')
  .option('--config <file>', 'YAML file with the settings that differ from the defaults', process.env['LARDER_CONFIG'])
  .action(async ({ config: file }: { config?: string }) => {
    const config = loadConfig(file, process.env);
    const logger = createLogger(config.log);
    const app = await createApp(config, version, logger);
    let isStopping = false;
    const stop = () => {
      if (isStopping) process.exit(1); // whoever asks twice does not want to wait for downloads
      isStopping = true;
      void app.close().then(() => process.exit());
    };
    process.on('SIGTERM', stop).on('SIGINT', stop);
    const { port, host } = config.listen;
    await once(app.server.listen(port, host), 'listening').catch(({ code }) => {
      const hint = 'set listen.port or PORT to another port';
      throw new LarderError('INVALID_REQUEST', `cannot listen on ${host}:${port}: ${code}`, { hint });
    });
    app.jobs.takeOver();
    console.log(welcome(config, (app.server.address() as AddressInfo).port, app.adminToken));
  });

for (const command of commands) program.addCommand(command.copyInheritedSettings(program));

/** Says where the mirror is, and what to paste to use it. */
function welcome(config: Config, port: number, own: App['adminToken']): string {
  const url = config.publicUrl ?? `https://localhost:${port}`;
  const place = own && !own.isNew ? `The token for operators is in the store, in ${ADMIN_TOKEN_FILE}.\n` : '';
  const trust = `\nTrust the certificate; the page says how on other systems:\n\nexport SSL_CERT_FILE=${resolve(config.data, 'tls/ca.pem')}\n`;
  return `Larder is ready. Open ${url}${own?.isNew ? `/#token=${own.token}` : ''}
${place}
Put this into ~/.tofurc or ~/.terraformrc:

${hostBlocks(connectionTo(url, config))}${config.tls.mode === 'selfsigned' ? trust : ''}`;
}

try {
  await program.parseAsync();
} catch (error) {
  if (!(error as { code?: string }).code) throw error;
  console.error(`larder: ${explain(error)}`); // such as a data directory that cannot be written
  process.exit(2); // also while a bucket is asked again
}
