import { resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { Writable } from 'node:stream';
import { type Command, Option } from 'commander';
import type { User } from '../../admin/browse.ts';
import { explain, hasCode, LarderError } from '../../common/errors.ts';
import { formatTime } from '../../common/text.ts';
import { Server } from '../client/admin-client.ts';
import { loginInBrowser } from '../client/browser-login.ts';
import { canonicalServer, findLogin, loginsFile, removeLogin, saveLogin } from '../client/logins.ts';
import { hasStore } from '../client/target.ts';
import { Subcommand } from '../output/help.ts';
import { print, printError, printPrompt } from '../output/print.ts';

const WHERE_TO_GET_A_TOKEN =
  "an operator can create a token for you with larder create-token; the operator's own is LARDER_ADMIN_TOKEN, or the one that larder serve printed at its first start";

interface LoginOptions {
  readonly withToken?: true;
  readonly ca?: string;
}

export const loginCommand: Command = new Subcommand('login [url]', {
  summary: 'Sign in to a mirror.',
  details:
    'Afterwards, the other commands need neither --server nor --token. But --config, LARDER_DATA or a store in ./data takes precedence.',
  arguments: { url: 'the address of the mirror; by default LARDER_SERVER, or your last login' },
  examples: ['larder login https://larder.corp.example'],
})
  .option('--with-token', 'read a token from standard input instead of signing in with a browser')
  .addOption(new Option('--ca <file>', "a CA certificate to trust, such as the mirror's ca.pem").env('LARDER_CA'))
  .action(logIn);

export const logoutCommand: Command = new Subcommand('logout [url]', {
  summary: 'Sign out of a mirror.',
  details: 'This deletes the saved token, and revokes it if you signed in with a browser.',
  arguments: { url: 'the address of the mirror; by default LARDER_SERVER, or your last login' },
  examples: ['larder logout'],
  exitsWith1: 'the token was deleted here, but could not be revoked',
}).action(logOut);

async function logIn(argument: string | undefined, options: LoginOptions): Promise<void> {
  const named = readServer(argument);
  const earlier = await findLogin(named);
  const url = named ?? earlier?.server;
  if (!url) {
    const hint = 'run larder login https://larder.corp.example';
    throw new LarderError('INVALID_REQUEST', 'the address of the mirror is missing', { hint });
  }
  const ca = options.ca ? resolve(options.ca) : earlier?.ca;
  const { token, expiresAt } = options.withToken ? await askForToken(url) : await getToken(url, ca);
  const server = new Server(url, { token, source: 'input' }, ca);
  const { name, isAdmin } = await server.json<User>('/admin/whoami');
  await saveLogin({ server: url, token, ca });

  const until = expiresAt ? ` until ${formatTime(expiresAt)}` : '';
  print([`signed in to ${url} as ${name}, ${isAdmin ? 'with' : 'without'} the role admin${until}`]);
  print([`the token is in ${loginsFile()}`]);
  const { LARDER_TOKEN, LARDER_SERVER } = process.env;
  if (LARDER_TOKEN) printError(['larder: LARDER_TOKEN is set, and commands use it instead; unset it']);
  if (LARDER_SERVER && URL.parse(LARDER_SERVER)?.href.replace(/\/+$/, '') !== url)
    printError(['larder: LARDER_SERVER names another mirror, and commands use that mirror; unset it']);
  const variable = ['LARDER_CONFIG', 'LARDER_DATA'].find((name) => process.env[name]);
  const store = variable ? `the store that ${variable} names` : hasStore('data') && `the store in ${resolve('data')}`;
  if (store && !LARDER_SERVER) printError([`larder: commands work on ${store}, unless you add --server ${url}`]);
}

async function logOut(argument: string | undefined): Promise<void> {
  const url = readServer(argument);
  const login = await findLogin(url);
  if (!login) return print([`you are not signed in${url ? ` to ${url}` : ''}`]);
  await removeLogin(login);
  print([`signed out of ${login.server}`]);
  try {
    await new Server(login.server, { token: login.token, source: 'login' }, login.ca).json('/admin/sign-out', 'POST');
  } catch (error) {
    if (!hasCode(error, 'TOKEN_REFUSED', 'UNAUTHENTICATED')) {
      printError([`larder: the token is forgotten, but not revoked: ${explain(error)}`]);
      process.exitCode = 1;
    }
  }
  const next = await findLogin();
  if (next) printError([`larder: commands now use ${next.server}, where you are still signed in`]);
}

/** Reads the mirror that the user names. A hostname is enough, as for `tofu login`. */
function readServer(text = process.env['LARDER_SERVER']): string | undefined {
  if (!text) return undefined;
  const isHostname = /^(?:localhost|[a-z0-9-]+[.:][a-z0-9.:-]+)(?:[:/]|$)/i.test(text);
  return canonicalServer(isHostname ? `https://${text}` : text);
}

/** Signs in with the browser where the mirror offers that, and asks for a token elsewhere. */
async function getToken(url: string, ca: string | undefined): Promise<{ token: string; expiresAt?: string }> {
  const server = new Server(url, undefined, ca);
  const connection = await server.json<{ url: string; hasLogin: boolean }>('/connect.json');
  if (!connection.hasLogin) return askForToken(url);
  const publicUrl = canonicalServer(connection.url);
  if (publicUrl === url) return loginInBrowser(server, connection.url);
  throw new LarderError('INVALID_REQUEST', `${url} signs people in under its publicUrl only`, {
    hint: `run larder login ${publicUrl}, or add --with-token`,
  });
}

/** Reads a line from standard input. A terminal does not show it. */
async function askForToken(url: string): Promise<{ token: string; expiresAt?: string }> {
  const { isTTY: terminal = false } = process.stdin;
  const hidden = new Writable({ write: (_chunk, _encoding, done) => done() });
  const lines = createInterface({ input: process.stdin, output: hidden, terminal });
  if (terminal) printError([`larder: ${WHERE_TO_GET_A_TOKEN}`]);
  if (terminal) printPrompt(`Token for ${url}: `);
  const { value: line = '' } = await lines[Symbol.asyncIterator]().next();
  lines.close();
  if (terminal) printError(['']);
  const token = line.trim();
  if (/^[!-~]+$/.test(token)) return { token };
  throw new LarderError('INVALID_REQUEST', token ? 'that is not a token' : 'no token was given', {
    hint: `paste it alone, or send it to standard input: larder login URL < FILE${terminal ? '' : `; ${WHERE_TO_GET_A_TOKEN}`}`,
  });
}
