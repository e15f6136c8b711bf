import { hash } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { relative, resolve } from 'node:path';
import { type App, createApp } from '../../app/app.ts';
import type { Environment } from '../../common/environment.ts';
import { LarderError } from '../../common/errors.ts';
import { createLogger } from '../../common/logger.ts';
import { sampleEventLoop } from '../../common/responsive-time.ts';
import { setupLine } from '../../connect/lines.ts';
import { type Connection, hasPort } from '../../connect/snippets.ts';
import { connectionTo } from '../../http/web-ui.ts';
import { archivesInFiles, listProviderWarnings } from '../../kinds/providers/own/warnings.ts';
import { ADMIN_TOKEN_FILE } from '../../policy/identity/clients.ts';
import type { Config } from '../../settings/schema.ts';
import { summarize } from '../../settings/summary.ts';
import { recordLocalServer } from '../client/local-server.ts';
import { loadConfig } from './load-config.ts';

/** How many connections may wait to be accepted. Beyond Node.js's default of 511, clients would lose seconds to retries. */
const BACKLOG = 4_096;

/** Starts the mirror, which runs until a signal stops it. */
export async function runServer(file: string | undefined, environment: Environment): Promise<void> {
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {}); // a log file on a full disk
  sampleEventLoop();
  const { app, listen } = await prepareServer(file, environment);
  app.overload.start(app.background);
  let isStopping = false;
  const stop = () => {
    if (isStopping) process.exit(1); // whoever asks twice does not want to wait for downloads
    isStopping = true;
    void app.close().then(() => process.exit());
  };
  process.on('SIGTERM', stop).on('SIGINT', stop);
  // Scripts send it after they renew a certificate or rotate the audit log. Both are noticed without it.
  if (!process.stderr.isTTY) process.on('SIGHUP', () => {});
  console.log(await listen(process.stdout.isTTY));
}

/** Loads the configuration and opens the store. `listen` then begins to serve, and resolves to the welcome message. */
export async function prepareServer(
  file: string | undefined,
  environment: Environment,
): Promise<{ app: App; listen(isTerminal: boolean): Promise<string> }> {
  const warnings: string[] = [];
  const config = loadConfig(file, environment.variables, (message) => warnings.push(message));
  const logger = createLogger(config.log, environment.log);
  for (const message of warnings) logger.warn(message);
  const app = await createApp(config, logger, environment);
  await app.stateStore.allowWitness();
  const ofProviders = await listProviderWarnings(config, app.rules.ownNamespaces.providers, archivesInFiles(app.files));
  for (const message of ofProviders) logger.warn(message);
  if (app.redis) void app.stateStore.compareWith(app.redis);
  const listen = async (isTerminal: boolean): Promise<string> => {
    const { port, host } = config.listen;
    await once(app.server.listen(port, host, BACKLOG), 'listening').catch(({ code }) => {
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
    if (config.tls.mode === 'selfsigned') await recordLocalServer(config.data, bound.port);
    return welcome({ ...config, listen: bound }, environment.variables, app.adminToken, isTerminal);
  };
  return { app, listen };
}

/**
 * Says where the mirror is, what it runs with, and what to paste to use it.
 * @param isTerminal only a terminal gets a new admin token, because any other output is a log
 */
function welcome(config: Config, variables: NodeJS.ProcessEnv, own: App['adminToken'], isTerminal: boolean): string {
  const { port } = config.listen;
  const isAddressUnknown = config.publicUrl === null && config.tls.mode === 'off';
  const url = config.publicUrl ?? (isAddressUnknown ? 'https://YOUR-PROXY' : `https://localhost:${port}`);
  const proxy = isAddressUnknown
    ? `Port ${port} speaks plain HTTP. YOUR-PROXY stands for the proxy that terminates TLS; put its address into publicUrl.\n`
    : '';
  const isTokenShown = own?.isNew && isTerminal;
  const place = own && !isTokenShown ? `${locateAdminToken(config, own.isStored)}\n` : '';
  const caFile = relative('.', resolve(config.data, 'tls/ca.pem'));
  const authority = config.tls.mode === 'selfsigned' && readFileSync(caFile);
  const connection = {
    ...connectionTo(url, config),
    authoritySha256: authority ? hash('sha256', authority) : undefined,
  };
  const tokenNote = connection.needsToken
    ? '\nIt needs a token, which larder create-token prints. A terminal asks for it; elsewhere, export LARDER_TOKEN first.'
    : '';
  // In a container, the data directory is elsewhere, and its path means nothing to those who read this.
  const isLocal = authority && config.publicUrl === null && caFile === 'data/tls/ca.pem';
  const line = isLocal
    ? `curl -fsS --cacert ${caFile} ${url}/setup.sh | sh\n`
    : setupLine(connection, process.platform === 'darwin' ? 'macOS' : 'Linux');
  return `Larder is ready. Open ${url}${isTokenShown ? `/#token=${own.token}` : ''}
${proxy}${place}
${summarize(config, variables).join('\n')}

${describeNetworkMirror(connection, isLocal ? caFile : `${url}/ca.pem`)}
To get modules too, run the set-up script ${isLocal ? 'in this directory' : 'on each machine'} instead. The web UI has the lines for other systems and for CI jobs.${tokenNote}

${line}`;
}

/** @param ca the file or URL of Larder's own CA, if it has one */
function describeNetworkMirror({ url, registries, needsToken, hasOwnAuthority }: Connection, ca: string): string {
  const trust = hasOwnAuthority ? `trust the CA in ${ca}, and ` : '';
  const credentials = needsToken ? `  credentials "${new URL(url).host}" { token = "YOUR TOKEN" }\n` : '';
  const ports = registries.some(hasPort)
    ? `\nA registry with a port needs the longer block that ${url}/providers/ shows.\n`
    : '';
  return `To use it as a network mirror, ${trust}put this into ~/.tofurc or ~/.terraformrc:

  provider_installation {
    network_mirror { url = "${url}/providers/" }
  }
${credentials}${ports}`;
}

function locateAdminToken({ s3, data }: Config, isStored: boolean): string {
  if (!isStored) return 'The admin token cannot be read from the store. To sign in meanwhile, set LARDER_ADMIN_TOKEN.';
  const { path } = ADMIN_TOKEN_FILE;
  return `The admin token is in ${s3.bucket ? `the bucket ${s3.bucket}, in ${path}` : resolve(data, path)}.`;
}
