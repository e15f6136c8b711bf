/** Checks the way from clients to this mirror: `publicUrl`, and the reverse proxy or load balancer behind it. */

import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { type IncomingMessage, request as requestInPlain } from 'node:http';
import { request } from 'node:https';
import { connect, isIP } from 'node:net';
import { join } from 'node:path';
import { connect as connectTls } from 'node:tls';
import * as z from 'zod';
import { atStep, isUnknownAuthority } from '../common/connection-errors.ts';
import { LarderError } from '../common/errors.ts';
import { parseDisposable } from '../common/json.ts';
import type { Config } from '../settings/schema.ts';
import type { Files } from '../storage/files.ts';
import type { Examination, Outcome } from '../upstream/doctor/examination.ts';
import { type Quotable, quote, unreachable } from '../upstream/failures.ts';
import type { Connections } from '../upstream/network/connections.ts';
import { hostOf } from '../upstream/network/proxy.ts';

const REQUEST_MS = 10_000;
const MAX_ANSWER_CHARACTERS = 64 * 1024;

/**
 * `doctor` writes a file with a random name into the store, and asks for that name at `publicUrl`. Only a replica with
 * the same store finds the file. The path is that of a download link.
 */
export const PROBE = {
  path: '/get/doctor',
  fileOf: (id: string): string => `state/doctor-${id}`,
  /**
   * The probe's link is refused like that of a blocked version, to see whether the reason in the status line arrives.
   */
  refusal: { status: 410, reason: 'the reason for doctor' },
};

const probeAnswer = z.discriminatedUnion('isThisMirror', [
  z.object({ isThisMirror: z.literal(false) }),
  z.object({
    isThisMirror: z.literal(true),
    link: z.url(),
    /** The peer that has sent X-Forwarded-For, unless `trustedProxies` names it. */
    untrustedProxy: z.string().optional(),
  }),
]);
export type ProbeAnswer = z.infer<typeof probeAnswer>;

/** How the request for a diagnosis has reached the server. */
export interface Arrival {
  /** Its Host header. */
  readonly host: string | undefined;
  /** The URL of the mirror at which the command has asked, if it says so. */
  readonly askedAt: string | undefined;
  readonly hasProxyHeaders: boolean;
}

interface Options {
  readonly config: Config;
  readonly files: Files;
  /** Returns connections that trust the mirror's own certificate. */
  readonly connections: () => Promise<Connections>;
  /** Undefined when `doctor` runs without a server. */
  readonly arrival: Arrival | undefined;
}

interface Answer extends Quotable {
  readonly statusMessage: string | undefined;
}

/** Asks the mirror at its public URL, follows the link that it gives, and reports what was seen on the way. */
export function ofPublicUrl(options: Options): Examination {
  const { config } = options;
  const { publicUrl } = config;
  if (!publicUrl) return { subject: 'publicUrl', steps: [['links', () => checkWithoutPublicUrl(options)]] };
  let seen: { probe: ProbeAnswer & { isThisMirror: true }; refusal?: Answer } | undefined;
  const checkAnswer = async (): Outcome => {
    const probe = await sendProbe(options, publicUrl);
    if ('notChecked' in probe) return probe;
    if (!probe.isThisMirror) {
      throw new LarderError('INVALID_REQUEST', `another Larder answers at ${publicUrl}: it has another store`, {
        hint: 'correct publicUrl, or where DNS and your proxy lead it; replicas need the same data directory or bucket',
      });
    }
    seen = { probe };
    return 'this mirror answers';
  };
  const unanswered = { notChecked: 'this mirror has not answered' };
  const checkLinks = async (): Outcome => {
    if (!seen) return unanswered;
    seen.refusal = await followLink(options, publicUrl, seen.probe.link);
    return `they begin with ${publicUrl} and lead to this mirror`;
  };
  const checkAddresses = async (): Outcome => {
    if (!seen) return unanswered;
    const { untrustedProxy: proxy } = seen.probe;
    if (!proxy) return 'X-Forwarded-For is absent, or comes from a proxy in trustedProxies';
    return { warning: `the audit log records the proxy ${proxy} in place of its clients; add it to trustedProxies` };
  };
  return {
    subject: publicUrl,
    steps: [
      ['answer', checkAnswer],
      ['links', checkLinks],
    ],
    targets: [
      ['reasons', async () => (seen?.refusal ? checkReasons(options, new URL(publicUrl), seen.refusal) : unanswered)],
      ...(config.log.audit ? [['client addresses', checkAddresses] as const] : []),
    ],
  };
}

/** Without `publicUrl`, links begin with the Host header, which a proxy may replace. */
async function checkWithoutPublicUrl({ config, arrival }: Options): Outcome {
  const hint = 'set publicUrl to the URL that clients use';
  const origin = URL.parse(`https://${arrival?.host ?? ''}`);
  const askedAt = URL.parse(arrival?.askedAt?.replace(/^http:/i, 'https:') ?? '');
  if (origin && askedAt && (origin.host !== askedAt.host || askedAt.pathname !== '/')) {
    const found = `a proxy is in front: links begin with ${origin.origin}, but this mirror was asked at ${askedAt.host}`;
    throw new LarderError('INVALID_REQUEST', found + askedAt.pathname.replace(/\/$/, ''), { hint });
  }
  if (config.tls.mode !== 'off' && !arrival?.hasProxyHeaders)
    return { notChecked: 'it is not set, so links begin with the name at which each client asks' };
  return { warning: `a proxy is in front, and links work only while it passes the Host header on; ${hint}` };
}

/** Returns what a Larder says at the public URL, or why its silence proves nothing. */
async function sendProbe(options: Options, publicUrl: string): Promise<ProbeAnswer | { notChecked: string }> {
  const { config, files, arrival } = options;
  const id = randomUUID();
  const url = new URL(`${publicUrl}${PROBE.path}/${id}`);
  // If `state/` is missing, no server has run yet. It is not created, because `doctor` may run as another user than the
  // server.
  const hasStore = config.s3.bucket !== null || existsSync(join(config.data, 'state'));
  try {
    if (hasStore) await files.writeText(PROBE.fileOf(id), id);
  } catch {
    return { notChecked: 'the store cannot be written; see the check "write"' };
  }
  try {
    const answer = await get(options, url);
    const probe = parseDisposable(probeAnswer, answer.text);
    if (probe) return probe;
    const path = new URL(publicUrl).pathname;
    const fix = path === '/' ? 'pass all paths on' : `pass all paths on, without ${path} at their start`;
    throw wrongAnswer(answer, `correct publicUrl, or have your proxy ${fix}; a Larder before 0.4 answers so, too`);
  } catch (error) {
    const { message, connection } = error as LarderError;
    if (!arrival && !(await isListening(config.listen)))
      return { notChecked: `no server runs here on port ${config.listen.port}; start it, and run doctor again` };
    if (!connection) throw error;
    if (isUnknownAuthority(connection.reason))
      return { notChecked: `${message}; name the CA of its certificate in SSL_CERT_FILE to have it checked` };
    if (connection.isAtProxy) return { notChecked: `${message}; add ${url.hostname} to NO_PROXY to have it checked` };
    const hint = 'check publicUrl, its DNS name and certificate, listen.host, and that this machine may connect to it';
    throw new LarderError('UPSTREAM_UNREACHABLE', message, { hint });
  } finally {
    if (hasStore) await files.remove(PROBE.fileOf(id)).catch(() => {});
  }
}

async function followLink(options: Options, publicUrl: string, link: string): Promise<Answer> {
  const url = new URL(link);
  if (!link.startsWith(`${publicUrl}/`)) {
    throw new LarderError('INVALID_REQUEST', `links begin with ${link.split(PROBE.path)[0]}, not with ${publicUrl}`, {
      hint: 'restart the server with this configuration, and give all replicas the same publicUrl',
    });
  }
  const answer = await get(options, url);
  if (answer.statusCode === PROBE.refusal.status) return answer;
  throw wrongAnswer(answer, 'have your proxy pass on long paths below /get/, and each status as it is');
}

/**
 * Checks that the reason of a failure reaches users. The CLIs show only the status line, and they use HTTP/2 where a
 * proxy offers it, whose status has no reason phrase.
 */
async function checkReasons(options: Options, url: URL, { statusMessage }: Answer): Outcome {
  const loss = 'so the CLIs show no reason for a failure, and only the log and the web UI have it';
  if (url.protocol === 'https:' && (await offersHttp2(await options.connections(), url)))
    return { warning: `${url.host} offers HTTP/2, ${loss}; turn HTTP/2 off at the proxy in front` };
  if (statusMessage === PROBE.refusal.reason) return 'the CLIs can show why a request has failed';
  return { warning: `the proxy in front replaces the reason in the status line, ${loss}` };
}

async function offersHttp2(connections: Connections, url: URL): Promise<boolean> {
  const host = hostOf(url);
  const socket = await connections.open(url);
  try {
    const names = { host, ...(!isIP(host) && { servername: host }) };
    const secured = connectTls({ socket, ...names, ALPNProtocols: ['h2', 'http/1.1'], ...connections.trust() });
    secured.on('error', () => {});
    await once(secured, 'secureConnect', { signal: AbortSignal.timeout(REQUEST_MS) });
    return secured.alpnProtocol === 'h2';
  } catch (error) {
    throw unreachable(connections.network, url, atStep('handshake', error));
  } finally {
    socket.destroy();
  }
}

/** Follows no redirect. @throws UPSTREAM_UNREACHABLE */
async function get(options: Options, url: URL): Promise<Answer> {
  const connections = await options.connections();
  const { network } = connections;
  const agent = connections.agentFor(url);
  const send = url.protocol === 'https:' ? request : requestInPlain;
  try {
    const sent = send(url, { agent, signal: AbortSignal.timeout(REQUEST_MS) }).on('error', () => {});
    const [response] = (await once(sent.end(), 'response')) as [IncomingMessage];
    let text = '';
    for await (const chunk of response) {
      text += chunk;
      if (text.length > MAX_ANSWER_CHARACTERS) break;
    }
    const { statusCode = 0, statusMessage, headers } = response;
    return { network, url, statusCode, statusMessage, headers, text, authorization: undefined };
  } catch (error) {
    throw unreachable(network, url, atStep('request', error));
  }
}

function wrongAnswer(answer: Answer, hint: string): LarderError {
  const message = `${answer.url.host} answered ${answer.statusCode} in place of this mirror${quote(answer)}`;
  return new LarderError('UPSTREAM_INVALID', message, { hint });
}

async function isListening({ host, port }: Config['listen']): Promise<boolean> {
  if (port === 0) return false;
  const socket = connect(port, { '0.0.0.0': '127.0.0.1', '::': '::1' }[host] ?? host);
  return once(socket, 'connect', { signal: AbortSignal.timeout(REQUEST_MS) })
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.destroy());
}
