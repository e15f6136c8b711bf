/** Runs Larder and its commands in the test's own process, which is several times cheaper than starting the program. */

import { readFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { join } from 'node:path';
import { Writable } from 'node:stream';
import { vi } from 'vitest';
import type { App } from '../../src/app/app.ts';
import { createProgram, runProgram } from '../../src/cli/program.ts';
import { prepareServer } from '../../src/cli/server/run-server.ts';
import { Turns } from '../../src/common/async.ts';
import type { CreateThreads, Environment } from '../../src/common/environment.ts';
import { remember } from '../../src/common/remember.ts';
import { TIMING, type Timing } from '../../src/common/timing.ts';
import { Network } from '../../src/upstream/network/network.ts';
import { startThreads } from '../../src/workers.ts';
import { type CommandResult, Larder, type LarderOptions } from './larder.ts';
import { PROGRAM_DIRECTORY } from './parts.ts';
import { atEnd, freePort } from './resources.ts';

const { version } = JSON.parse(readFileSync(join(import.meta.dirname, '../../package.json'), 'utf8'));

/**
 * Probes and retries come sooner than in the program. `slowMs` and `incompleteMs` decide what a client gets, and a busy
 * machine must not change that. So a host is not slow before it counts as silent, and `incompleteMs` stays. A test that
 * has to outlast them passes shorter ones.
 */
const QUICK: Timing = {
  ...TIMING,
  slowMs: TIMING.silentMs,
  listingMs: 1_000,
  countsMs: 500,
  probeMs: 300,
  retryMs: 10,
  newTokenMs: 100,
  warmPausesMs: [100, 300],
};

/**
 * For a Larder that has to notice what another one, or the test, changes in its store. Polling is most of what an idle
 * Larder costs, so the others poll as rarely as the program does. A Larder that is given a `data` directory always gets these.
 */
const QUICK_POLLS: Partial<Timing> = { statePollMs: 250, changesPollMs: 200 };

// Git parses all trusted CAs at each start, which costs more than the rest of a small fetch. No stand-in has a
// certificate from a public CA, so one of them stands for all. The tests of the built program have the whole list.
const otherPublicAuthorities = new Set(new Network({}).authorities().slice(1));
Network.prototype.gitAuthorities = function (ca) {
  return this.authorities(ca).filter((pem) => !otherPublicAuthorities.has(pem));
};

// Larder lowers the priority of git and of its worker threads. Beside other test files they would then get too little of
// the processor to meet their deadlines. clients/git-priority.test.ts checks the priority.
os.setPriority = () => {};
syncBuiltinESMExports();

const pools = new Map<unknown, ReturnType<CreateThreads>>();

/** Gives all Larders of this process the same worker threads. They end when they are idle, or with the process. */
const createThreads: CreateThreads = (options) => {
  const pool = remember(pools, options?.maxThreads, () => startThreads({ ...options, niceIncrement: 0 }));
  return { run: (task, runOptions) => pool.run(task, runOptions), destroy: async () => {} };
};

const INSTALLATION = { version, programDirectory: PROGRAM_DIRECTORY, createThreads };

interface InProcessOptions extends LarderOptions {
  readonly timing?: Partial<Timing>;
}

/** Starts a Larder until the end of the test or the test file. Resolves when it is ready. */
export async function startInProcess(options: InProcessOptions): Promise<InProcessLarder> {
  const larder = new InProcessLarder(options.port ?? (await freePort()), options);
  await larder.start();
  return larder;
}

/** Starts a Larder with `QUICK_POLLS`, because others are going to use its store. */
export function startReplica(options: InProcessOptions): Promise<InProcessLarder> {
  return startInProcess({ ...options, timing: { ...QUICK_POLLS, ...options.timing } });
}

export class InProcessLarder extends Larder {
  private readonly environment: Environment;
  private app: App | undefined;
  private log = '';
  /** A TLS handshake costs more than most requests do. */
  protected override readonly agent = new Agent({ keepAlive: true });

  constructor(port: number, options: InProcessOptions) {
    super(port, options);
    const log = collect((text) => {
      this.log += text;
    });
    const timing = { ...QUICK, ...(options.config?.['data'] !== undefined && QUICK_POLLS), ...options.timing };
    this.environment = { ...INSTALLATION, variables: this.env, log, timing };
    atEnd(() => this.kill());
  }

  /** Rejects with the error that would end the program. */
  async start(): Promise<void> {
    const { app, listen } = await prepareServer(this.configFile, this.environment);
    this.app = app;
    const welcome = await listen(true); // as on a terminal
    this.log += `${welcome}\n`;
    this.trustOwnAuthority();
  }

  /** Lets requests finish, as after SIGTERM. */
  async stop(): Promise<void> {
    const { app } = this;
    this.app = undefined;
    await app?.close();
    this.agent.destroy();
  }

  /** Cuts all connections first. It still writes what it has pending, so a test of a crash needs the built program. */
  async kill(): Promise<void> {
    this.app?.server.closeAllConnections();
    await this.stop();
  }

  output(): string {
    return this.log;
  }

  protected run(args: string[], env: NodeJS.ProcessEnv): Promise<CommandResult> {
    return runCommand(args, env);
  }
}

let commandOutput = '';
const writeOutput = (text: string): void => {
  commandOutput += text;
};
const turns = new Turns();

/** Its subcommands exist once in a process, so all tests share it. */
export const program = createProgram({
  ...INSTALLATION,
  get variables() {
    return process.env;
  },
  log: collect(writeOutput),
  timing: { ...QUICK, ...QUICK_POLLS },
});

/**
 * Runs `larder ARGS`. A command owns the variables, the console and the exit code of its process, so commands run one at
 * a time.
 * @param env all of its environment variables
 */
export function runCommand(args: string[], env: NodeJS.ProcessEnv = {}): Promise<CommandResult> {
  return turns.run('command', async () => {
    const before = { env: { ...process.env }, argv: process.argv, exitCode: process.exitCode };
    const spies = (['log', 'error'] as const).map((name) =>
      vi.spyOn(console, name).mockImplementation((line) => writeOutput(`${line}\n`)),
    );
    for (const command of [program, ...program.commands])
      command.configureOutput({ writeOut: writeOutput, writeErr: writeOutput });
    commandOutput = '';
    replaceVariables({ PATH: process.env['PATH'], TMPDIR: process.env['TMPDIR'], ...env });
    Object.assign(process, { argv: ['node', 'larder', ...args], exitCode: 0 });
    try {
      const hasSucceeded = await runProgram(program, process.argv);
      return { exitCode: hasSucceeded ? Number(process.exitCode) : 2, output: commandOutput };
    } finally {
      replaceVariables(before.env);
      Object.assign(process, { argv: before.argv, exitCode: before.exitCode });
      for (const spy of spies) spy.mockRestore();
    }
  });
}

function replaceVariables(variables: NodeJS.ProcessEnv): void {
  for (const name of Object.keys(process.env)) if (variables[name] === undefined) delete process.env[name];
  for (const [name, value] of Object.entries(variables)) if (value !== undefined) process.env[name] = value;
}

function collect(onText: (text: string) => void): Writable {
  return new Writable({
    write(chunk, _encoding, done) {
      onText(`${chunk}`);
      done();
    },
  });
}
