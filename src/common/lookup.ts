/**
 * Looks hostnames up with the system's resolver, so that /etc/hosts and search domains apply.
 *
 * Node.js runs only two such lookups at a time, and a name for which DNS is silent occupies a thread for ten seconds
 * or more. Two of those would delay every other name, and neither can be cancelled. So this process runs one lookup at a
 * time, and a name that has no result soon is also looked up by a child process that has many more threads.
 *
 * Each new connection asks DNS again. While DNS is slow or down, it uses the last known addresses of its name.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { getDefaultResultOrder, type LookupAddress } from 'node:dns';
import { lookup } from 'node:dns/promises';
import { isIP, type LookupFunction } from 'node:net';
import { LRUCache } from 'lru-cache';
import { Turns, unlessLate } from './async.ts';
import { remember } from './remember.ts';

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

interface Lookup {
  /** The response of DNS, however long it takes. The system's resolver has its own deadline. */
  readonly current: Promise<LookupAddress[]>;
  /** The same, or the last known addresses if DNS is slow or down. */
  readonly prompt: Promise<LookupAddress[]>;
}

const running = new Map<string, Lookup>();
const lastKnown = new LRUCache<string, LookupAddress[]>({ max: 1_000 });
const turns = new Turns();
/** The lookups that wait for the child process, by key. */
const waiting = new Map<string, (result: Result) => void>();
let child: { readonly process: ChildProcess; readonly idle: NodeJS.Timeout } | undefined;

/** Returns the addresses that a name has now. @throws the errors of `dns.lookup`, such as ENOTFOUND */
export function lookUpName(name: string, family: 0 | 6 = 0): Promise<LookupAddress[]> {
  return joinLookup(name, family).current;
}

/** Returns the addresses to connect to. Only the first call for a name waits for slow DNS. @throws as `lookUpName` */
export function getAddresses(name: string): Promise<LookupAddress[]> {
  return joinLookup(name).prompt;
}

/** Whether `getAddresses` returns promptly, whatever DNS does. */
export function hasKnownAddress(name: string): boolean {
  return isIP(name) > 0 || lastKnown.has(keyOf(name, 0));
}

/** Connects to the result of `getAddresses`. If that fails and DNS then reports new addresses, connects to those. */
export async function connectByName<T>(name: string, connect: (addresses: LookupAddress[]) => Promise<T>): Promise<T> {
  const { current, prompt } = joinLookup(name);
  const tried = await prompt;
  try {
    return await connect(tried);
  } catch (error) {
    const addresses = await current.catch(() => tried);
    if (addresses.every(({ address }) => tried.some((each) => each.address === address))) throw error;
    return connect(addresses);
  }
}

/** `getAddresses` as the option `lookup` of a socket, for libraries that open their own connections. */
export const socketLookup: LookupFunction = (name, { all }, done): void => {
  getAddresses(name).then(
    (addresses) => (all ? done(null, addresses) : done(null, addresses[0]?.address ?? '', addresses[0]?.family)),
    (error) => done(error, []),
  );
};

/** Returns the running lookup of a name, and starts one if there is none. */
function joinLookup(name: string, family: 0 | 6 = 0): Lookup {
  const key = keyOf(name, family);
  return remember(running, key, () => {
    const current = askResolver(key, name, family);
    current.then(
      (addresses) => {
        running.delete(key);
        lastKnown.set(key, addresses);
      },
      (error: NodeJS.ErrnoException) => {
        running.delete(key);
        if (error.code === 'ENOTFOUND') lastKnown.delete(key); // DNS has responded that the name is gone
      },
    );
    const prompt = unlessLate(PROMPT_MS, current)
      .catch(() => undefined)
      .then((addresses) => addresses ?? lastKnown.get(key) ?? current);
    prompt.catch(() => {}); // a caller may wait only for `current`
    return { current, prompt };
  });
}

function keyOf(name: string, family: 0 | 6): string {
  return `${family} ${name}`;
}

async function askResolver(key: string, name: string, family: 0 | 6): Promise<LookupAddress[]> {
  const options = { all: true, family } as const;
  if (isIP(name)) return lookup(name, options); // this needs no thread
  let isNeeded = true;
  const here = turns.run('lookup', async () => (isNeeded ? lookup(name, options) : []));
  try {
    return (await unlessLate(PROMPT_MS, here)) ?? (await Promise.race([here, lookUpInChild(key, name, options)]));
  } finally {
    isNeeded = false;
    waiting.delete(key);
  }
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
