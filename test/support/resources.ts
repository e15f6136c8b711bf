import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { type EventEmitter, once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inject, onTestFinished, TestRunner, test } from 'vitest';
import type { Program } from './programs.ts';

const releases: (() => unknown)[] = [];

/** Runs at the end of each test file. */
export async function releaseAll(): Promise<void> {
  for (const release of releases.splice(0).reverse()) await release();
}

/**
 * Releases something at the end of the test that runs now, or of the test file when none runs: what is started at the top of
 * a file or in `beforeAll` serves all its tests. The last one is released first.
 */
export function atEnd(release: () => unknown): void {
  if (TestRunner.getCurrentTest()) onTestFinished(async () => void (await release()));
  else releases.push(release);
}

/**
 * Returns whether the machine has these programs, and notes the missing ones for the end of the run. Call it while the
 * test file loads. @throws when one is missing and `CI` is set
 */
export function hasPrograms(...programs: Program[]): boolean {
  const missing = inject('missing').filter((name) => programs.includes(name));
  if (missing.length === 0) return true;
  if (process.env['CI']) throw new Error(`CI is set, so no test may be skipped; install ${missing.join(', ')}`);
  const { meta } = TestRunner.getCurrentSuite().file;
  meta.missing = [...new Set([...(meta.missing ?? []), ...missing])];
  return false;
}

/** Returns `test`, which skips when one of the programs is missing. */
export function testWith(...programs: Program[]) {
  return test.runIf(hasPrograms(...programs));
}

export function temporaryDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'larder-test-'));
  atEnd(() => rmSync(directory, { recursive: true, force: true, maxRetries: 3 }));
  return directory;
}

/**
 * Finds a port below those that the system gives to clients, and reserves it until the end of the test file. The
 * reservation is the UDP port of the same number, so no test in any process gets the port while its server is not running.
 */
export async function freePort(): Promise<number> {
  for (;;) {
    const port = 10_000 + Math.floor(Math.random() * 20_000);
    const reservation = createSocket('udp4').bind(port, '127.0.0.1').unref();
    if ((await isListening(reservation)) && (await isFree(port))) {
      releases.push(() => reservation.close());
      return port;
    }
    reservation.close();
  }
}

async function isFree(port: number): Promise<boolean> {
  const server = createServer().listen(port, '127.0.0.1');
  return isListening(server).finally(() => server.close());
}

function isListening(socket: EventEmitter): Promise<boolean> {
  return once(socket, 'listening').then(
    () => true,
    () => false,
  );
}

/** Starts a program that is killed at the end. `output` collects what it writes. */
export function start(command: string, args: string[], options: SpawnOptions = {}) {
  const child = spawn(command, args, { ...options, stdio: ['ignore', 'pipe', 'pipe'] }) as ChildProcess;
  if (child.pid) {
    const mark = join(inject('identity'), 'running', `${child.pid}`);
    writeFileSync(mark, '');
    child.once('exit', () => rmSync(mark, { force: true }));
  }
  const output: string[] = [];
  child.stdout?.setEncoding('utf8').on('data', (text) => output.push(text));
  child.stderr?.setEncoding('utf8').on('data', (text) => output.push(text));
  const exited = new Promise<number | null>((resolve, reject) => child.once('close', resolve).once('error', reject));
  exited.catch(() => {});
  atEnd(() => {
    child.kill('SIGKILL');
    return exited.catch(() => {});
  });
  return { child, exited, output: () => output.join(''), forgetOutput: () => void output.splice(0) };
}
