import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { constants, getPriority, setPriority } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { LarderError } from '../../common/errors.ts';
import { NICE_INCREMENT } from '../../common/priority.ts';
import { CONFIG_DIRECTORY } from '../../installation.ts';
import { storageError } from '../../storage/files.ts';

/** Longer than any git command that makes progress should take. */
export const LONGEST_GIT_MS = 3_600_000;
const MAX_OUTPUT_BYTES = 64e6;
/** What git says when another process has locked a ref or has just changed it. */
const REF_IS_BUSY = /cannot lock ref|\.lock': File exists/;
const PAUSES_FOR_BUSY_REF_MS = [50, 200, 800];

/** No prompts, and none of the machine's settings or credentials. */
const ENVIRONMENT = {
  LC_ALL: 'C',
  HOME: '/dev/null', // or curl reads .netrc
  GIT_ALLOW_PROTOCOL: 'https:ssh',
  GIT_TERMINAL_PROMPT: '0',
  GIT_CONFIG_NOSYSTEM: '1',
  GIT_CONFIG_GLOBAL: join(CONFIG_DIRECTORY, 'git/config'),
  XDG_CONFIG_HOME: CONFIG_DIRECTORY, // the same file, for git 2.31
  GIT_ATTR_NOSYSTEM: '1',
};

interface RunOptions {
  readonly env?: NodeJS.ProcessEnv;
  readonly input?: string | Buffer | AsyncIterable<Uint8Array>;
  readonly signal?: AbortSignal;
  /** Is called with the standard error so far, whenever git has traced the status line of a response. */
  readonly onResponse?: (stderr: string) => void;
}

/** A failed git command. Its standard error may contain local paths, so it goes only to the log. */
export class GitError extends LarderError {
  readonly #stderr: string;

  constructor(stderr: string) {
    super('STORAGE', 'git cannot read the mirror of the repository', {
      hint: 'see the log; an operator can remove a damaged mirror',
      cause: new Error(stderr.slice(0, 300)),
    });
    this.#stderr = stderr;
  }

  get stderr(): string {
    return this.#stderr;
  }
}

/**
 * Runs git in a bare repository and yields what it writes. Git and its helpers end when the caller stops reading.
 * @throws GitError, STORAGE, and what the input throws
 */
export async function* streamGit(
  directory: string,
  args: readonly string[],
  { env, input = '', signal, onResponse }: RunOptions = {},
): AsyncGenerator<Buffer, void> {
  // Without --bare, git would mistake an enclosing repository for this one if this one is damaged.
  const child = spawn('git', ['--bare', ...args], {
    cwd: directory,
    env: { PATH: process.env['PATH'], ...ENVIRONMENT, ...env },
    detached: true, // in a process group of its own
  });
  const ended = new Promise((resolve) => child.once('error', resolve).once('close', resolve));
  const { pid } = child;
  if (!pid) throw explainFailedStart(directory, (await ended) as NodeJS.ErrnoException);
  setPriority(pid, Math.min(getPriority() + NICE_INCREMENT, constants.priority.PRIORITY_LOW));
  let stderr = '';
  child.stderr.setEncoding('utf8').on('data', (text) => {
    stderr = (stderr + text).slice(-100_000);
    if (text.includes('Recv header: HTTP/')) onResponse?.(stderr);
  });
  const written = pipeline(Readable.from(input), child.stdin).catch((error) => error);
  const kill = (): void => {
    try {
      if (child.exitCode === null) process.kill(-pid, 'SIGKILL');
    } catch {} // it has just ended
  };
  const timer = setTimeout(kill, LONGEST_GIT_MS);
  signal?.addEventListener('abort', kill);
  if (signal?.aborted) kill();
  try {
    yield* child.stdout;
    const [status, inputError] = await Promise.all([ended, written]);
    if (inputError && isStream(input) && status === 0) throw inputError; // git treats a failed input as complete
    if (/^(?:fatal|error): .*(?:No space left|quota exceeded)/m.test(stderr)) throw storageError({ code: 'ENOSPC' });
    if (status !== 0) throw new GitError(status === null ? 'it takes too long' : stderr);
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener('abort', kill);
    kill();
  }
}

/** Node.js says ENOENT both for a missing git and for a missing directory. Only the latter is a fault of the repository. */
function explainFailedStart(directory: string, cause: NodeJS.ErrnoException): LarderError {
  if (!existsSync(directory)) return new GitError(`${cause}`);
  const hint = cause.code === 'ENOENT' ? 'install git on the PATH of the mirror' : undefined;
  return new LarderError('STORAGE', `git cannot be started: ${cause.message}`, { hint, cause });
}

/**
 * Runs git in a bare repository and returns what it writes, without the last line break. Replicas with a common data
 * directory share their clones, so a command is run again when another process has locked one of its refs.
 * @throws as `streamGit`
 */
export async function runGit(directory: string, args: readonly string[], options: RunOptions = {}): Promise<string> {
  for (const pauseMs of isStream(options.input ?? '') ? [] : PAUSES_FOR_BUSY_REF_MS) {
    try {
      return await readOutput(directory, args, options);
    } catch (error) {
      if (!(error instanceof GitError && REF_IS_BUSY.test(error.stderr))) throw error;
      await delay(pauseMs);
    }
  }
  return readOutput(directory, args, options);
}

function isStream(input: NonNullable<RunOptions['input']>): boolean {
  return typeof input !== 'string' && !Buffer.isBuffer(input);
}

async function readOutput(directory: string, args: readonly string[], options: RunOptions): Promise<string> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of streamGit(directory, args, options)) {
    bytes += chunk.length;
    if (bytes > MAX_OUTPUT_BYTES)
      throw new LarderError('UPSTREAM_INVALID', `git ${args[0]} lists more than ${MAX_OUTPUT_BYTES / 1e6} MB of names`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString().replace(/\n$/, '');
}

/** Returns the object that each name stands for; undefined for those that the repository lacks. */
export async function findObjects(directory: string, names: readonly string[]): Promise<(string | undefined)[]> {
  if (names.length === 0) return [];
  const found = await runGit(directory, ['cat-file', '--batch-check'], { input: names.join('\n') });
  return found.split('\n').map((line) => /^(\w+) \w+ \d+$/.exec(line)?.[1]);
}
