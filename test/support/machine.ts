import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { connect, type Server } from 'node:net';
import { basename, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { expect, inject, vi } from 'vitest';
import { unlessLate } from '../../src/common/async.ts';
import { ROOT } from './manual.ts';
import type { Program } from './programs.ts';
import { atEnd, hasPrograms, start, temporaryDirectory } from './resources.ts';

/** The address of the machine. Clients come from CLIENT_ADDRESS. */
export const MACHINE_ADDRESS = '10.0.0.1';
export const CLIENT_ADDRESS = '10.0.0.50';
/** Where the machine has what a clone of Larder has. */
export const CHECKOUT = '/root/larder';

/** How long a script may take in the network `outside`, where packages are installed. `npm pack` alone takes minutes. */
export const INSTALL_MS = 900_000;
/** How long any other script may take. */
const SCRIPT_MS = 120_000;

interface RunOptions {
  /** `office` is the network of the clients. `outside` is that of the tests, from which packages can be installed. */
  network?: 'machine' | 'office' | 'outside';
  env?: Record<string, string>;
  cwd?: string;
}

/** Tells whether a machine can be started, and has these programs. */
export function canStartMachine(...programs: Program[]): boolean {
  const isRoot = process.getuid?.() === 0;
  const message = 'the tests that start a machine need root';
  if (!isRoot && process.env['CI']) throw new Error(message);
  if (!isRoot) console.warn(`${message}; they are skipped`);
  const needed = [...programs, 'ip', 'nginx', 'systemd-analyze', 'curl', 'openssl'];
  return hasPrograms(...needed) && isRoot;
}

/**
 * Starts a throwaway copy of this machine until the end of the test or the test file, with a systemd, users and a network of its own. The
 * manual's commands run there as they are written. It trusts the CA of the tests.
 */
export async function startMachine(): Promise<Machine> {
  const directory = temporaryDirectory();
  const group = createControlGroup(basename(directory));
  const namespaces = '--mount --pid --net --uts --ipc --cgroup --fork --kill-child';
  const script = `echo $$ >"$1/cgroup.procs" && exec unshare ${namespaces} sh "$2" "$3"`;
  const { child, output } = start('sh', [
    '-c',
    script,
    'sh',
    group,
    join(import.meta.dirname, 'machine.sh'),
    directory,
  ]);
  await vi.waitFor(() => expect(output()).toContain('ready'), 20_000);
  const machine = new Machine(readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, 'utf8').trim());

  const authority = `\n${readFileSync(join(inject('identity'), 'ca.pem'))}\n`;
  for (const file of ['/etc/ssl/certs/ca-certificates.crt', '/usr/local/share/ca-certificates/tests.crt'])
    machine.append(file, authority);
  machine.append('/etc/hosts', `\n${MACHINE_ADDRESS} larder.corp.example\n`);
  const others = ['.git', 'node_modules', 'dist', 'data', 'release'].map((name) => join(ROOT, name));
  cpSync(ROOT, machine.path(CHECKOUT), { recursive: true, filter: (path) => !others.includes(path) });
  await vi.waitFor(() => machine.run('systemctl start systemd-journald'), { timeout: 20_000, interval: 200 });
  return machine;
}

/** Creates a control group below our own, which a machine's systemd or a container engine may manage. */
export function createControlGroup(name: string): string {
  const [, hierarchy = ''] = /^\S+ (\S+) cgroup2 /m.exec(readFileSync('/proc/mounts', 'utf8')) ?? [];
  const [, own = ''] = /^0::(.*)/m.exec(readFileSync('/proc/self/cgroup', 'utf8')) ?? [];
  const group = join(hierarchy, own, name);
  mkdirSync(group);
  const remove = (path: string) => {
    for (const entry of readdirSync(path, { withFileTypes: true }))
      if (entry.isDirectory()) remove(join(path, entry.name));
    rmdirSync(path);
  };
  atEnd(() => vi.waitFor(() => remove(group), 20_000)); // when its last process has ended
  return group;
}

/** Listens on an address in a network namespace, and relays each connection to a port of the tests' 127.0.0.1. */
export async function relayFromNetwork(namespace: string, address: string, port: number, target: number) {
  // A socket stays in the network where it was opened, also when another process takes it over.
  const open = `const server = net.createServer().listen(${port}, '${address}', () => process.send('', server, process.exit))`;
  const opener = spawn('nsenter', [`--net=${namespace}`, process.execPath, '-e', open], {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  });
  const [, server] = (await once(opener, 'message')) as [string, Server];
  server.on('connection', (client) => {
    pipeline(client, connect(target, '127.0.0.1'), client).catch(() => client.destroy());
  });
  atEnd(() => server.close());
}

export class Machine {
  constructor(private readonly pid: string) {}

  /** Returns where the tests find a file of the machine. Its path must have no absolute link, which would lead out. */
  path(path: string): string {
    return join(`/proc/${this.pid}/root`, path);
  }

  read(path: string): string {
    return execFileSync('nsenter', [...this.enter('machine'), 'cat', path], { encoding: 'utf8' });
  }

  write(path: string, text: string, { append = false } = {}): void {
    const script = `mkdir -p "\${1%/*}" && cat ${append ? '>>' : '>'}"$1"`;
    execFileSync('nsenter', [...this.enter('machine'), 'sh', '-c', script, 'sh', path], { input: text });
  }

  append(path: string, text: string): void {
    this.write(path, text, { append: true });
  }

  /** Starts a shell script as root, which ends at its first failure. */
  start(script: string, { network = 'machine', env, cwd = CHECKOUT }: RunOptions = {}) {
    const usual = { PATH: process.env['PATH'], HOME: '/root', CHECKPOINT_DISABLE: '1', NO_COLOR: '1' };
    const trust = { SSL_CERT_FILE: '/etc/ssl/certs/ca-certificates.crt' };
    // npm has these packages in its cache, so a slow registry need not delay the test.
    const outside = { ...process.env, npm_config_prefer_offline: 'true' };
    const shell = ['bash', '-e', '-o', 'pipefail', '-c', `cd ${cwd}\n${script}`];
    const started = start('nsenter', [...this.enter(network), ...shell], {
      env: { ...(network === 'outside' ? outside : trust), ...usual, ...env },
      detached: true,
    });
    // nsenter passes no signal on, so its whole group is ended.
    const { child } = started;
    atEnd(
      () => child.pid && child.exitCode === null && child.signalCode === null && process.kill(-child.pid, 'SIGKILL'),
    );
    const limitMs = network === 'outside' ? INSTALL_MS : SCRIPT_MS;
    /** Returns what the script has printed. Rejects when it fails or hangs. */
    const finish = async (): Promise<string> => {
      const exitCode = await unlessLate(limitMs, started.exited);
      if (exitCode === undefined)
        throw new Error(
          `${script}\nstill runs after ${limitMs / 1_000} s:\n${started.output()}\n${this.readJournal()}`,
        );
      if (exitCode !== 0) throw new Error(`${script}\nhas exited with ${exitCode}:\n${started.output()}`);
      return started.output();
    };
    return { ...started, finish };
  }

  /** Runs a shell script as root, and returns what it prints. Rejects when it fails or hangs. */
  run(script: string, options?: RunOptions): Promise<string> {
    return this.start(script, options).finish();
  }

  /** Returns a program for the tests that starts one in the office, such as a browser. */
  programInOffice(program: string): string {
    const path = join(temporaryDirectory(), basename(program));
    writeFileSync(path, `#!/bin/sh\nexec nsenter ${this.enter('office').join(' ')} ${program} "$@"\n`, { mode: 0o755 });
    return path;
  }

  /** Lets a server of the tests, which listens on a port of 127.0.0.1, stand in the office as `NAME:PORT`. */
  async addServer(name: string, address: string, port: number, target: number): Promise<void> {
    this.append('/etc/hosts', `${address} ${name}\n`);
    await this.run(`ip -n office address add ${address}/24 dev eth0`);
    await relayFromNetwork(this.path('/run/netns/office'), address, port, target);
  }

  private readJournal(): string {
    const command = ['journalctl', '--no-pager', '--lines', '20'];
    return execFileSync('nsenter', [...this.enter('machine'), ...command], { encoding: 'utf8' });
  }

  private enter(network: NonNullable<RunOptions['network']>): string[] {
    const networks = { machine: ['--net'], office: [`--net=${this.path('/run/netns/office')}`], outside: [] };
    return ['--target', this.pid, '--mount', '--pid', '--uts', '--ipc', ...networks[network]];
  }
}
