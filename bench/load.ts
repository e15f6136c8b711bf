import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { start, temporaryDirectory } from '../test/support/resources.ts';

const SECONDS = 2;

export interface Request {
  readonly path: string;
  readonly headers?: Record<string, string>;
}

/** Each server has the first core, and the client the second. */
export function pin(pid: number | undefined, cores = '0'): void {
  execFileSync('taskset', ['--all-tasks', '--cpu-list', '--pid', cores, `${pid}`], { stdio: 'ignore' });
}

/** Sends the requests in turn, again and again. Returns the responses or mebibytes per second. */
export async function load(
  url: string,
  requests: readonly Request[],
  connections = 32,
  unit: 'responses' | 'MiB' = 'responses',
): Promise<number> {
  const texts = requests.map(({ path, headers }) => {
    const lines = Object.entries({ host: new URL(url).host, ...headers }).map((header) => header.join(': '));
    return JSON.stringify([`GET ${path} HTTP/1.1`, ...lines, '', ''].join('\r\n'));
  });
  const script = join(temporaryDirectory(), 'requests.lua');
  writeFileSync(script, `all = {${texts}}\nn = 0\nfunction request() n = n % #all + 1 return all[n] end\n`);
  const options = ['-t', '1', '-c', `${connections}`, '-d', `${SECONDS}`, '--timeout', '60', '-s', script];
  const { exited, output } = start('taskset', ['-c', '1', 'wrk', ...options, url]);
  expect(await exited, output()).toBe(0);
  expect(output()).not.toMatch(/Non-2xx|Socket errors/);
  const [, rate = '', prefix = ''] = /Transfer\/sec: +([\d.]+)([MG])B/.exec(output()) ?? [];
  if (unit === 'MiB') return Number(rate) * (prefix === 'G' ? 1024 : 1);
  return Number(/Requests\/sec: +([\d.]+)/.exec(output())?.[1]);
}
