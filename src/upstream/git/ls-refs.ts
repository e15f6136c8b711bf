/**
 * Lists the refs of a repository with one request over a connection that stays open. `git ls-remote` needs a process, a
 * handshake and two requests, and receives the refs of all pull requests, too.
 * @see https://git-scm.com/docs/protocol-v2#_ls_refs
 */
import { hasCode } from '../../common/errors.ts';
import type { UpstreamClient } from '../http-client.ts';
import type { Connection } from './connection.ts';

const FLUSH = '0000';
const DELIMITER = '0001';
const LENGTH_DIGITS = 4;
const HEADERS = {
  accept: 'application/x-git-upload-pack-result',
  'content-type': 'application/x-git-upload-pack-request',
  'git-protocol': 'version=2',
};
const REF = /^([0-9a-f]{40}) (HEAD|refs\/[^\0- ]+)((?: [^\0- ]+)*)\n?$/;

/**
 * Returns HEAD and the refs with the given prefixes, in the format of `git ls-remote --symref`. Returns undefined for
 * anything but a complete list, such as a redirect, an error or an older protocol. The caller then runs git.
 * @throws SEALED; UPSTREAM_UNREACHABLE during a pause
 */
export async function requestRefs(
  client: UpstreamClient,
  { target, authorization, upstream }: Connection,
  prefixes: readonly string[],
  signal: AbortSignal,
): Promise<string | undefined> {
  if (target.protocol !== 'https:' || client.leftToGit.has(target.href)) return undefined;
  const url = new URL(`${target.href.replace(/\/$/, '')}/git-upload-pack`);
  const options = ['symrefs', 'peel', ...['HEAD', ...prefixes].map((prefix) => `ref-prefix ${prefix}`)];
  const body = [toPacket('command=ls-refs'), DELIMITER, ...options.map(toPacket), FLUSH].join('');
  try {
    const answer = await client.sendOnce(upstream, url, { headers: HEADERS, authorization, body, signal });
    const listed = answer && readRefs(answer.body, prefixes);
    if (listed) return listed;
  } catch (error) {
    if (!hasCode(error, 'UPSTREAM_UNREACHABLE', 'UPSTREAM_REFUSED', 'UPSTREAM_INVALID') || error.retryAfter)
      throw error;
  }
  client.leftToGit.set(target.href, true);
}

/** Converts an `ls-refs` response to the format of `git ls-remote --symref`. Returns undefined if it is incomplete. */
export function readRefs(answer: Buffer, prefixes: readonly string[]): string | undefined {
  const packets = readPackets(answer);
  if (!packets) return undefined;
  const lines: string[] = [];
  for (const packet of packets) {
    const [, object, name, attributes = ''] = REF.exec(packet) ?? [];
    if (!name) return undefined;
    // A host may send refs that were not requested.
    if (name !== 'HEAD' && !prefixes.some((prefix) => name.startsWith(prefix))) continue;
    const [, target] = / symref-target:([^ ]+)/.exec(attributes) ?? [];
    const [, peeled] = / peeled:([0-9a-f]{40})/.exec(attributes) ?? [];
    if (target) lines.push(`ref: ${target}\t${name}`);
    lines.push(`${object}\t${name}`);
    if (peeled) lines.push(`${peeled}\t${name}^{}`);
  }
  return lines.join('\n');
}

function toPacket(line: string): string {
  const length = LENGTH_DIGITS + Buffer.byteLength(line) + 1;
  return `${length.toString(16).padStart(LENGTH_DIGITS, '0')}${line}\n`;
}

/** Returns the texts of the packets before the flush packet; undefined unless the response ends with a flush packet. */
function readPackets(answer: Buffer): string[] | undefined {
  const packets: string[] = [];
  for (let start = 0; start < answer.length; ) {
    const digits = answer.toString('latin1', start, start + LENGTH_DIGITS);
    if (digits === FLUSH) return start + LENGTH_DIGITS === answer.length ? packets : undefined;
    const length = /^[0-9a-f]{4}$/.test(digits) ? Number.parseInt(digits, 16) : 0;
    if (length <= LENGTH_DIGITS) return undefined;
    packets.push(answer.toString('utf8', start + LENGTH_DIGITS, start + length));
    start += length;
  }
}
