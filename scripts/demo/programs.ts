/** Starts the programs of the demo, apart from the user's settings, and stops them all at the end. */
import { type ChildProcess, spawn } from 'node:child_process';
import { setTimeout as delay } from 'node:timers/promises';

/** How long the demo waits for anything. */
export const DEADLINE_MS = 60_000;

export interface Program {
  /** Resolves to the exit code, or to null if the program was killed or is not installed. */
  readonly exited: Promise<number | null>;
  isRunning(): boolean;
  output(): string;
}

const running = new Map<ChildProcess, Program['exited']>();
let isStopping = false;

/**
 * Starts a program with `directory` as its home. Of the user's variables it gets only PATH, so it sees none of their
 * proxies, tokens and configuration files.
 */
export function startProgram(command: string, args: string[], directory: string, variables = {}): Program {
  if (isStopping) throw new Error('the demo is stopping');
  const env = { PATH: process.env['PATH'], HOME: directory, TMPDIR: directory, ...variables };
  const child = spawn(command, args, { cwd: directory, env, stdio: ['ignore', 'pipe', 'pipe'] });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => {
      output += text;
    });
  }
  const exited = new Promise<number | null>((resolve) => child.on('close', resolve).on('error', () => resolve(null)));
  running.set(child, exited);
  void exited.then(() => running.delete(child));
  return { exited, isRunning: () => running.has(child), output: () => output };
}

/** Runs a program to its end, and returns its output. @throws if it fails, or is not installed */
export async function runProgram(...parameters: Parameters<typeof startProgram>): Promise<string> {
  const [command, [subcommand]] = parameters;
  const program = startProgram(...parameters);
  await waitUntil(`${command} ${subcommand} to end`, () => !program.isRunning());
  if ((await program.exited) !== 0) throw new Error(`${command} ${subcommand} failed:\n${program.output()}`);
  return program.output();
}

/** Waits until a server prints `text`. Returns false if it ends instead, or is not installed. */
export async function waitForStart(server: Program, text: string): Promise<boolean> {
  await waitUntil(`the message "${text}"`, () => server.output().includes(text) || !server.isRunning());
  return server.isRunning();
}

export async function waitUntil(what: string, isDone: () => boolean | Promise<boolean>): Promise<void> {
  const deadline = performance.now() + DEADLINE_MS;
  while (!(await isDone())) {
    if (performance.now() > deadline) throw new Error(`waited ${DEADLINE_MS / 1000} s for ${what}`);
    await delay(50);
  }
}

/** Kills the programs, whose data is removed anyway. */
export async function stopPrograms(): Promise<void> {
  isStopping = true;
  for (const child of running.keys()) child.kill('SIGKILL');
  // A wrapper may leave a child that holds its output open.
  await Promise.race([Promise.all(running.values()), delay(2_000)]);
}
