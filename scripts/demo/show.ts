/** Prints the steps of the demo, and sends its requests. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { Agent, request } from 'node:https';
import { posix } from 'node:path';
import { styleText } from 'node:util';
import { DEADLINE_MS } from './programs.ts';
import type { Stage } from './stage.ts';

/** The global agent may use the user's proxy. */
const agent = new Agent({ keepAlive: true });

const hasColors = process.stdout.isTTY && process.stdout.hasColors();
const style = (name: 'bold' | 'cyan' | 'dim', text: string): string => (hasColors ? styleText(name, text) : text);
const indent = (text: string, spaces: number): string => text.replace(/^(?=.)/gm, ' '.repeat(spaces));

export function heading(text: string): void {
  console.log(`\n${style('bold', text)}`);
}

/** Prints a paragraph of explanation. */
export function say(text: string): void {
  console.log(`\n${indent(text, 3)}`);
}

/** Prints a request, a command or the name of a file, with its result or content below it. */
export function show(action: string, ...results: string[]): void {
  console.log(`\n${indent(style('cyan', action), 5)}\n${indent(results.join('\n'), 7)}`);
}

export function formatSize(bytes: number): string {
  if (bytes < 1e3) return `${bytes} B`;
  return bytes < 1e6 ? `${(bytes / 1e3).toFixed(1)} kB` : `${(bytes / 1e6).toFixed(1)} MB`;
}

/** @param start from `performance.now()` */
export function formatTimeSince(start: number): string {
  return `${Math.round(performance.now() - start)} ms`;
}

export interface Response {
  readonly body: Buffer;
  /** The status, the header `Cache-Status`, the size and the time, in one line. */
  readonly summary: string;
}

/** Sends a GET request to Larder, or a POST request if there is a document. @throws unless it succeeds */
export async function send({ url, ca, adminToken }: Stage, path: string, document?: object): Promise<Response> {
  const start = performance.now();
  const sent = request(url + path, {
    method: document ? 'POST' : 'GET',
    headers: path.startsWith('/admin/')
      ? { authorization: `Bearer ${adminToken}`, 'content-type': 'application/json' }
      : {},
    ca: readFileSync(ca),
    agent,
    signal: AbortSignal.timeout(DEADLINE_MS),
  });
  const [response] = await once(sent.end(JSON.stringify(document)), 'response');
  const body = Buffer.concat(await response.toArray());
  const status = `${response.statusCode} ${response.statusMessage}`;
  if (response.statusCode >= 300) throw new Error(`Larder responded to ${path} with ${status}: ${body}`);
  const cache = response.headers['cache-status'];
  const parts = [status, cache && `Cache-Status: ${cache}`, formatSize(body.length), formatTimeSince(start)];
  return { body, summary: parts.filter(Boolean).join('   ') };
}

/** Returns lines for the requests that the registry has received, from the one with this index on. */
function listRegistryRequests({ registry }: Stage, from: number): string[] {
  const lines = registry.requests.slice(from).map(({ host, path, authorization }) => {
    const shown = path.includes('/terraform-provider-') ? `/.../${posix.basename(path)}` : path;
    return `Larder requested ${host}${shown}${authorization ? ' with the token' : ''}`;
  });
  return (lines.length > 0 ? lines : ['Larder sent no request to the registry']).map((line) => style('dim', line));
}

/** Sends a GET request, and prints it with its response and with what Larder has requested from the registry. */
export async function showGet(stage: Stage, path: string): Promise<Buffer> {
  const from = stage.registry.requests.length;
  const { body, summary } = await send(stage, path);
  const text = path.endsWith('.zip') ? [] : [`${body}`];
  show(`GET ${path}`, ...listRegistryRequests(stage, from), summary, ...text);
  return body;
}
