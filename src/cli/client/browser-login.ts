/** Gets a token through the browser, as `tofu login` does: an authorization code with PKCE, sent to a loopback port. */
import { spawn } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { createInterface } from 'node:readline';
import { within } from '../../common/async.ts';
import { LarderError } from '../../common/errors.ts';
import { createSecret } from '../../policy/identity/secrets.ts';
import { printError } from '../output/print.ts';
import type { Server } from './admin-client.ts';

/** How long to wait for the browser. The mirror's sign-in attempt expires after the same time. */
const WAIT_MS = 600_000;

/** @param url the mirror's `publicUrl` @throws TOKEN_REFUSED, and the server's errors */
export async function loginInBrowser(server: Server, url: string): Promise<{ token: string; expiresAt: string }> {
  const [state, verifier] = [createSecret(), createSecret()];
  const listener = createServer();
  await once(listener.listen(0, '127.0.0.1'), 'listening');
  const target = `http://127.0.0.1:${(listener.address() as AddressInfo).port}/login`;
  const query = new URLSearchParams({
    client_id: 'command',
    response_type: 'code',
    redirect_uri: target,
    state,
    code_challenge: hash('sha256', verifier, 'base64url'),
    code_challenge_method: 'S256',
  });
  const page = `${url}/login/authorize?${query}`;
  printError(['Sign in with your browser:', '', `  ${page}`, '']);
  printError(['If the browser is on another machine, it ends at an address that it cannot open. Paste that here.']);
  openBrowser(page);

  const lines = createInterface({ input: process.stdin });
  const arriving = new Promise<URLSearchParams>((resolve) => {
    const take = (address: string): boolean => {
      const answer = URL.parse(address.trim(), target)?.searchParams;
      const isAnswer = answer?.get('state') === state;
      if (isAnswer) resolve(answer);
      return isAnswer;
    };
    lines.on('line', (line) => take(line) || printError(['That is not the address at which this sign-in ends.']));
    listener.on('request', (req, res) => {
      const isAnswer = take(req.url ?? '');
      res.writeHead(isAnswer ? 200 : 404, { 'content-type': 'text/plain', connection: 'close' });
      res.end(isAnswer ? 'You can close this tab and go back to the terminal.\n' : '');
    });
  });
  const tooLate = () => new LarderError('TOKEN_REFUSED', 'nobody has signed in for 10 minutes', { hint: 'try again' });
  const answer = await within(WAIT_MS, arriving, tooLate).finally(() => {
    lines.close();
    listener.close();
    setTimeout(() => listener.closeAllConnections(), 200).unref(); // browsers open idle connections
  });
  // Check the issuer, or a server could redirect the browser to another mirror and receive that one's code (RFC 9207).
  if (answer.get('iss') !== url)
    throw new LarderError('TOKEN_REFUSED', `the browser has signed in at another mirror than ${url}`);

  const form = { grant_type: 'authorization_code', code: answer.get('code') ?? '', redirect_uri: target };
  const { body } = await server.send('/login/token', {
    method: 'POST',
    headers: { 'content-type': 'application/x-www-form-urlencoded' },
    body: `${new URLSearchParams({ ...form, code_verifier: verifier })}`,
  });
  const issued = (await body.json()) as { access_token: string; expires_in: number };
  return { token: issued.access_token, expiresAt: new Date(Date.now() + issued.expires_in * 1_000).toISOString() };
}

/** Ignores failures, because the address is printed as well. */
function openBrowser(url: string): void {
  const openers: Record<string, string[]> = { darwin: ['open'], win32: ['rundll32', 'url.dll,FileProtocolHandler'] };
  const { BROWSER } = process.env;
  const [program = 'xdg-open', ...args] = BROWSER ? [BROWSER] : (openers[process.platform] ?? []);
  spawn(program, [...args, url], { stdio: 'ignore', detached: true })
    .on('error', () => {})
    .unref();
}
