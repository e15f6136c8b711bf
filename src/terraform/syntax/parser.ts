import { hash } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { LarderError } from '../../common/errors.ts';
import { remember } from '../../common/remember.ts';
import type { Expression } from '../evaluate/expression.ts';
import { kindOf } from '../file-kinds.ts';
import type { ConfigFile } from '../input.ts';
import type { WarmList } from '../warm-list.ts';
import { OVERRIDE } from './blocks.ts';
import type { ParsedFile } from './parse.ts';

type TaskOptions = { readonly signal: AbortSignal | undefined; readonly background: true };

/** Runs the functions that parse in other threads. */
export interface Workers {
  run(name: 'readWarmList', file: ConfigFile, options: TaskOptions): Promise<WarmList>;
  run(name: 'parseFile', file: ConfigFile, options: TaskOptions): Promise<ParsedFile>;
  run(name: 'parseTemplate', text: string, options: TaskOptions): Promise<Expression[] | undefined>;
}

const MAX_BYTES = 512 * 2 ** 20;
/** How long a request may occupy the main thread before other clients are served. */
const TURN_MS = 10;

/** Parses the files of one request in worker threads, each text once, and keeps the request within its limits. */
export class Parser {
  private readonly byFile = new WeakMap<ConfigFile, Promise<ParsedFile>>();
  private readonly byContent = new Map<string, Promise<ParsedFile>>();
  private readonly templates = new Map<string, Promise<Expression[] | undefined>>();
  private bytes = 0;
  private turnStartedAt = performance.now();

  constructor(
    private readonly workers: Workers,
    private readonly signal?: AbortSignal,
  ) {}

  /** @throws SyntaxError, whose line `lineOf` tells; INVALID_REQUEST past a limit */
  parseFile(file: ConfigFile): Promise<ParsedFile> {
    const { path, text, error } = file;
    if (error !== undefined) return Promise.reject(new LarderError('INVALID_REQUEST', error));
    return remember(this.byFile, file, () => {
      const role = kindOf(path) === 'test' ? path : [kindOf(path), path.endsWith('.json'), OVERRIDE.test(path)];
      const parse = () => this.workers.run('parseFile', file, { signal: this.signal, background: true });
      return remember(this.byContent, `${role} ${hash('sha256', text)}`, parse);
    });
  }

  /** Returns the parts of a template; undefined when the text is none. */
  parseTemplate(text: string): Promise<Expression[] | undefined> {
    const parse = () => this.workers.run('parseTemplate', text, { signal: this.signal, background: true });
    return remember(this.templates, text, parse);
  }

  /** Counts bytes that were unpacked or computed. @throws INVALID_REQUEST past the limit, or as `pause` */
  async spend(bytes: number): Promise<void> {
    this.bytes += bytes;
    if (this.bytes > MAX_BYTES) {
      throw new LarderError('INVALID_REQUEST', 'the modules and values of the request are over the limit of 512 MiB', {
        hint: 'check fewer directories at a time',
      });
    }
    await this.pause();
  }

  /** Yields to other requests once this one has run for `TURN_MS`. @throws the reason of the signal */
  async pause(): Promise<void> {
    this.signal?.throwIfAborted();
    if (performance.now() - this.turnStartedAt < TURN_MS) return;
    await nextTurn();
    this.turnStartedAt = performance.now();
  }
}
