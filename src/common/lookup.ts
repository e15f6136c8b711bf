/**
 * Looks hostnames up with the system's resolver, so that /etc/hosts and search domains apply.
 *
 * Node.js runs only two such lookups at a time, and a name for which DNS is silent occupies a thread for ten seconds
 * or more. Two of those would delay every other name, and neither can be cancelled. So this process runs one lookup at a
 * time, and a name that has no result soon is also looked up by a child process that has many more threads.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { getDefaultResultOrder, type LookupAddress } from 'node:dns';
import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import { SingleFlight, Turns, unlessLate } from './async.ts';

const PROMPT_MS = 250;
/** The child process ends when it has had no lookup for this long. */
const IDLE_MS = 60_000;
/** The size of the child's thread pool. libuv uses at most half of it for lookups. */
const THREADS = 128;
const CHILD_PROGRAM = `
  process.on('disconnect', () => process.kill(process.pid));
  process.on('message', ({ key, name, options }) =>
    require('node:dns').lookup(name, options, (error, addresses) => process.send({ key, addresses, code: error?.code })));`;

type Result = { readonly key: string; readonly addresses: LookupAddress[]; readonly code?: string };

const lookups = new SingleFlight<LookupAddress[]>();
const turns = new Turns();
/** The lookups that wait for the child process, by key. */
const waiting = new Map<string, (result: Result) => void>();
let child: { readonly process: ChildProcess; readonly idle: NodeJS.Timeout } | undefined;

/** Returns all addresses of a name. @throws the errors of `dns.lookup`, such as ENOTFOUND */
export function lookUpName(name: string, family: 0 | 6 = 0): Promise<LookupAddress[]> {
  const options = { all: true, family } as const;
  if (isIP(name)) return lookup(name, options); // this needs no thread
  const key = `${family} ${name}`;
  return lookups.run(key, async () => {
    let isNeeded = true;
    const here = turns.run('lookup', async () => (isNeeded ? lookup(name, options) : []));
    try {
      return (await unlessLate(PROMPT_MS, here)) ?? (await Promise.race([here, lookUpInChild(key, name, options)]));
    } finally {
      isNeeded = false;
      waiting.delete(key);
    }
  });
}

/** Never settles if the child process fails, so that the caller gets the result of this process. */
function lookUpInChild(key: string, name: string, options: object): Promise<LookupAddress[]> {
  return new Promise((resolve, reject) => {
    waiting.set(key, ({ addresses, code }) =>
      code ? reject(Object.assign(new Error(`getaddrinfo ${code} ${name}`), { code })) : resolve(addresses),
    );
    try {
      if (!child?.process.connected) child = startChild();
      child.idle.refresh();
      child.process.send({ key, name, options });
    } catch {
      // The machine has no memory or file descriptors left for a process.
    }
  });
}

function startChild(): NonNullable<typeof child> {
  const started = spawn(process.execPath, [`--dns-result-order=${getDefaultResultOrder()}`, '-e', CHILD_PROGRAM], {
    env: { ...process.env, NODE_OPTIONS: '', UV_THREADPOOL_SIZE: `${THREADS}` },
    stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    windowsHide: true,
  });
  started.on('error', () => {}).on('message', (result: Result) => waiting.get(result.key)?.(result));
  started.unref();
  started.channel?.unref();
  return { process: started, idle: setTimeout(() => started.kill(), IDLE_MS).unref() };
}
