import { hash } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { resolve } from 'node:path';
import { type App, createApp } from '../app.ts';
import { setupLine } from '../connect/lines.ts';
import type { Environment } from '../environment.ts';
import { LarderError } from '../errors.ts';
import { connectionTo } from '../http/application.ts';
import { createLogger } from '../logger.ts';
import { ADMIN_TOKEN_FILE } from '../policy/clients.ts';
import type { Config } from '../settings/schema.ts';
import { summarize } from '../settings/summary.ts';
import { loadConfig } from './load-config.ts';

/** Starts the mirror, which runs until a signal stops it. */
export async function runServer(file: string | undefined, environment: Environment): Promise<void> {
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {}); // a log file on a full disk
  const { app, listen } = await prepareServer(file, environment);
  let isStopping = false;
  const stop = () => {
    if (isStopping) process.exit(1); // whoever asks twice does not want to wait for downloads
    isStopping = true;
    void app.close().then(() => process.exit());
  };
  process.on('SIGTERM', stop).on('SIGINT', stop);
  // Scripts send it after they renew a certificate or rotate the audit log. Both are noticed without it.
  if (!process.stderr.isTTY) process.on('SIGHUP', () => {});
  console.log(await listen());
}

/** Loads the configuration and opens the store. `listen` then begins to serve, and resolves to the welcome message. */
export async function prepareServer(
  file: string | undefined,
  environment: Environment,
): Promise<{ app: App; listen(): Promise<string> }> {
  const warnings: string[] = [];
  const config = loadConfig(file, environment.variables, (message) => warnings.push(message));
  const logger = createLogger(config.log, environment.log);
  for (const message of warnings) logger.warn(message);
  const app = await createApp(config, logger, environment);
  await app.store.allowWitness();
  const announcement = app.store.announceIfNew();
  if (announcement) logger.warn(announcement);
  const listen = async (): Promise<string> => {
    const { port, host } = config.listen;
    await once(app.server.listen(port, host), 'listening').catch(({ code }) => {
      const isPortFault = code === 'EADDRINUSE' || code === 'EACCES';
      const hint = isPortFault
        ? 'set listen.port or PORT to another port'
        : 'set listen.host to an address of this machine, or to 0.0.0.0';
      throw new LarderError('INVALID_REQUEST', `cannot listen on ${host}:${port}: ${code}`, { hint });
    });
    app.jobs.takeOver(app.background);
    app.schedules.start(config.warm.schedules);
    app.refreshAhead();
    const bound = { ...config.listen, port: (app.server.address() as AddressInfo).port };
    return welcome({ ...config, listen: bound }, environment.variables, app.adminToken);
  };
  return { app, listen };
}

/** Says where the mirror is, what it runs with, and what to paste to use it. */
function welcome(config: Config, variables: NodeJS.ProcessEnv, own: App['adminToken']): string {
  const { port } = config.listen;
  const isAddressUnknown = config.publicUrl === null && config.tls.mode === 'off';
  const url = config.publicUrl ?? (isAddressUnknown ? 'https://YOUR-PROXY' : `https://localhost:${port}`);
  const proxy = isAddressUnknown
    ? `Port ${port} speaks plain HTTP. YOUR-PROXY stands for the proxy that terminates TLS; put its address into publicUrl.\n`
    : '';
  const place = own && !own.isNew ? `The token for operators is in the store, in ${ADMIN_TOKEN_FILE.path}.\n` : '';
  const authority = config.tls.mode === 'selfsigned' && readFileSync(resolve(config.data, 'tls/ca.pem'));
  const connection = {
    ...connectionTo(url, config),
    authoritySha256: authority ? hash('sha256', authority) : undefined,
  };
  const tokenNote = connection.needsToken
    ? '\nIt needs a token, which larder create-token prints. A terminal asks for it; elsewhere, export LARDER_TOKEN first.'
    : '';
  return `Larder is ready. Open ${url}${own?.isNew ? `/#token=${own.token}` : ''}
${proxy}${place}
${summarize(config, variables).join('\n')}

This connects OpenTofu and Terraform on a machine; the page has the line for Windows and for CI jobs.${tokenNote}

${setupLine(connection, process.platform === 'darwin' ? 'macOS' : 'Linux')}`;
}
