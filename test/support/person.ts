import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { MAIN } from './larder.ts';
import { atEnd, temporaryDirectory } from './resources.ts';

/** Somebody who runs commands in an empty home directory, with no variables of Larder. */
export function createPerson() {
  const home = temporaryDirectory();
  const begin = (args: string[], env = {}) => {
    const options = { cwd: home, env: { PATH: process.env['PATH'], HOME: home, BROWSER: 'true', ...env } };
    const child = spawn(process.execPath, [MAIN, ...args], options);
    atEnd(() => child.kill('SIGKILL'));
    const written = { stdout: '', stderr: '' };
    for (const name of ['stdout', 'stderr'] as const) child[name].on('data', (text) => (written[name] += text));
    const ended = once(child, 'close').then(([exitCode]) => ({ exitCode, ...written }));
    return { stdin: child.stdin, written, ended };
  };
  const run = (args: string[], { input = '', env = {} } = {}) => {
    const { stdin, ended } = begin(args, env);
    stdin.end(input);
    return ended;
  };
  return { home, logins: join(home, '.config/larder/logins.json'), begin, run };
}
