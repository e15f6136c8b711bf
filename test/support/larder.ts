import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { type IncomingMessage, request as requestInPlain } from 'node:http';
import { type Agent, request } from 'node:https';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { createSecureContext } from 'node:tls';
import { expect, inject, vi } from 'vitest';
import type { Registry } from './registry.ts';
import { freePort, start, temporaryDirectory } from './resources.ts';

export const LARDER_ADMIN_TOKEN = 'secret-of-operators';

type Tree = { [key: string]: unknown };

export interface LarderOptions {
  /** Where all upstreams are. */
  registry: Registry;
  /** Merged over the settings of the tests. */
  config?: Tree;
  env?: Record<string, string>;
  /** For settings that have to name it. */
  port?: number;
}

interface BuiltOptions extends LarderOptions {
  /** Another build of the server. */
  main?: string;
}

export interface CommandResult {
  exitCode: number | null;
  output: string;
}

interface RequestOptions {
  method?: string;
  headers?: Record<string, string>;
  body?: string | Buffer;
  /** To use a connection again. */
  agent?: Agent | false;
}

/** A Larder as its clients and operators see it: the built program, or one in the test's process (`in-process.ts`). */
export abstract class Larder {
  /** `localhost:PORT`. */
  readonly host: string;
  readonly url: string;
  /** The directory of the store. */
  readonly data = join(temporaryDirectory(), 'data');
  private readonly ca = join(inject('identity'), 'ca.pem');
  private trust = createSecureContext({ ca: readFileSync(this.ca) });
  readonly configFile = join(this.data, '../config.yaml');
  /** For requests over HTTPS that name none. `false` opens a connection for each. */
  protected readonly agent: Agent | false = false;
  protected readonly env: Record<string, string | undefined>;

  constructor(port: number, { registry, config = {}, env }: LarderOptions) {
    this.host = `localhost:${port}`;
    this.url = `${(config['tls'] as Tree)?.['mode'] === 'off' ? 'http' : 'https'}://${this.host}`;
    const { ca } = this;
    const defaults = {
      listen: { host: '127.0.0.1', port },
      tls: { mode: 'files', cert: join(ca, '../server.pem'), key: join(ca, '../server.key') },
      data: this.data,
      upstreams: {
        hosts: {
          'registry.terraform.io': { ca },
          'registry.opentofu.org': { ca },
          'registry.example.test': { ca },
          [registry.host]: { ca, privateNetwork: true },
        },
      },
    };
    writeFileSync(this.configFile, JSON.stringify(merge(defaults, config)));
    this.env = {
      PATH: process.env['PATH'],
      HOME: join(this.data, '..'),
      HTTPS_PROXY: registry.proxy,
      LARDER_ADMIN_TOKEN,
      ...env,
    };
  }

  /** Starts it again on the same port and data. */
  abstract start(): Promise<void>;
  abstract stop(): Promise<unknown>;
  abstract kill(): Promise<void>;
  /** All that it has written since its first start. */
  abstract output(): string;
  protected abstract run(args: string[], env: NodeJS.ProcessEnv): Promise<CommandResult>;

  /** Trusts the CA of `tls.mode: selfsigned` too, once it exists. */
  protected trustOwnAuthority(): void {
    const own = join(this.data, 'tls/ca.pem');
    if (existsSync(own)) this.trust = createSecureContext({ ca: [readFileSync(own), readFileSync(this.ca)] });
  }

  async restart(): Promise<void> {
    await this.stop();
    await this.start();
  }

  /** Resolves when so many archives and packages are stored, which is a moment after clients have them. */
  async stored(count: number): Promise<void> {
    const listHashes = () =>
      readdirSync(this.data, { recursive: true }).filter((path) => /\.(?:h1|sha256)$/.test(`${path}`));
    await vi.waitFor(() => expect(listHashes()).toHaveLength(count), 30_000);
  }

  /**
   * Runs a command such as `ls`. `output` is without the lines that name the server or the store, which
   * commands.test.ts checks, and without the progress of a job, which jobs-command.test.ts checks.
   * @param server which it asks; empty when it shall work by itself on the same data
   */
  async command(args: string[], server = this.url, changes = {}) {
    const options = { LARDER_SERVER: server, LARDER_TOKEN: LARDER_ADMIN_TOKEN, LARDER_CONFIG: this.configFile };
    const env = { ...this.env, ...options, SSL_CERT_FILE: this.ca, ...changes };
    const { exitCode, output } = await this.run(args, env);
    return {
      exitCode,
      output: output.replace(/^(?:larder: (?:changed|working on) the|\[\d+\/(?:\d+|\?)\]) .*\n/gm, ''),
    };
  }

  /** Requests a path and reads the whole answer. Rejects when it breaks off. */
  async get(path: string, options: RequestOptions = {}) {
    const response = await this.open(path, options);
    const chunks: Buffer[] = [];
    for await (const chunk of response) chunks.push(chunk);
    const body = Buffer.concat(chunks);
    const { statusCode: status = 0, headers } = response;
    return { status, headers, body, json: () => JSON.parse(body.toString()) };
  }

  /** Calls the admin API, such as `PUT /seal`. Returns its answer. */
  async admin(method: string, path: string, document?: unknown) {
    const authorization = `Bearer ${LARDER_ADMIN_TOKEN}`;
    const body = JSON.stringify(document ?? {});
    const headers = {
      authorization,
      'content-type': 'application/json',
      'content-length': `${Buffer.byteLength(body)}`,
    };
    const answer = await this.get(`/admin${path}`, { method, headers, body });
    if (answer.status >= 300) throw new Error(`${method} ${path}: ${answer.status} ${answer.body}`);
    return answer.json();
  }

  /** Requests a path and resolves as soon as the answer begins. */
  async open(
    path: string,
    { method = 'GET', headers = {}, body, agent }: RequestOptions = {},
  ): Promise<IncomingMessage> {
    const signal = AbortSignal.timeout(60_000);
    const isSecure = this.url.startsWith('https:');
    const send = isSecure ? request : requestInPlain;
    agent ??= isSecure && this.agent;
    const sent = send(this.url + path, { method, headers, secureContext: this.trust, agent, signal });
    sent.end(body);
    const [response] = await once(sent, 'response');
    return response;
  }
}

/** Starts the built server, as its users do, until the end of the test or the test file. Resolves when it is ready. */
export async function startLarder(options: BuiltOptions): Promise<BuiltLarder> {
  const larder = new BuiltLarder(options.port ?? (await freePort()), options);
  await larder.start();
  return larder;
}

export const MAIN = join(import.meta.dirname, '../../dist/main.js');

export class BuiltLarder extends Larder {
  private readonly main: string;
  private process: ReturnType<typeof start> | undefined;
  private earlierOutput = '';

  constructor(port: number, options: BuiltOptions) {
    super(port, options);
    this.main = options.main ?? MAIN;
  }

  get pid(): number {
    return this.process?.child.pid ?? 0;
  }

  async start(): Promise<void> {
    this.earlierOutput = this.output();
    const started = start(process.execPath, [this.main, 'serve', '--config', this.configFile], { env: this.env });
    this.process = started;
    const deadline = Date.now() + 45_000;
    while (!(await this.get('/healthz').catch(() => undefined))) {
      if (started.child.exitCode !== null || Date.now() > deadline) throw new Error(`no start:\n${this.output()}`);
      await delay(50);
      this.trustOwnAuthority();
    }
  }

  /** Asks it to stop. Resolves to its exit code. */
  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<number | null> {
    this.process?.child.kill(signal);
    return (await this.process?.exited) ?? null;
  }

  async kill(): Promise<void> {
    await this.stop('SIGKILL');
  }

  output(): string {
    return this.earlierOutput + (this.process?.output() ?? '');
  }

  /** For a long run, whose log would otherwise fill the memory of the test. */
  forgetOutput(): void {
    this.earlierOutput = '';
    this.process?.forgetOutput();
  }

  /** Resident memory in bytes: now, and the most since the start. */
  memory(): { now: number; peak: number } {
    const text = readFileSync(`/proc/${this.pid}/status`, 'utf8');
    const read = (name: string) => Number(new RegExp(`${name}:\\s+(\\d+)`).exec(text)?.[1]) * 1024;
    return { now: read('VmRSS'), peak: read('VmHWM') };
  }

  protected async run(args: string[], env: NodeJS.ProcessEnv): Promise<CommandResult> {
    const { exited, output } = start(process.execPath, [MAIN, ...args], { env });
    return { exitCode: await exited, output: output() };
  }
}

function merge(base: Tree, over: Tree): Tree {
  const isTree = (value: unknown): value is Tree => value?.constructor === Object;
  const merged = Object.entries(over).map(([key, value]) => {
    const below = base[key];
    return [key, isTree(below) && isTree(value) ? merge(below, value) : value];
  });
  return { ...base, ...Object.fromEntries(merged) };
}
