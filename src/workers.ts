import { setFlagsFromString } from 'node:v8';
import { type BulkheadPolicy, bulkhead } from 'cockatiel';
import { Piscina } from 'piscina';
import type { CreateThreads } from './common/environment.ts';
import { type ErrorCode, LarderError } from './common/errors.ts';
import type { Metrics } from './common/metrics.ts';
import { NICE_INCREMENT } from './common/priority.ts';
import type * as tasks from './worker.ts';

type Tasks = typeof tasks;

export interface TaskOptions {
  /** Ends a task that runs. One that waits ends when its turn comes, without running. */
  readonly signal?: AbortSignal | undefined;
  /** Marks work that no `init` waits for. It has threads of its own, so clients never queue behind it. */
  readonly background?: boolean;
  /** How long the task may run, in milliseconds. The wait for a thread does not count. */
  readonly timeoutMs?: number;
}

interface Pool {
  readonly threads: ReturnType<CreateThreads>;
  /** Piscina has a queue too, but does not tell when a task leaves it. */
  readonly queue: BulkheadPolicy;
  readonly timeoutMs: number;
  /** For input that is past a limit. */
  readonly code: ErrorCode;
}

const WASM_PAGES_PER_MIB = 16;

export const startThreads: CreateThreads = (options) => {
  const threads = new Piscina(options);
  threads.on('error', () => {}); // of a thread without a task, which is replaced
  return threads;
};

/** Runs the functions of `worker.ts` in other threads, each with a deadline and a memory limit. */
export class Workers {
  private readonly foreground: Pool;
  private readonly background: Pool;

  /** @param memoryMiB the limit for a thread's JavaScript heap, and again for its WebAssembly memory */
  constructor(
    private readonly filename: string,
    private readonly metrics: Metrics,
    private readonly createThreads = startThreads,
    private readonly memoryMiB = 512,
  ) {
    this.foreground = this.createPool(4, 600_000, 'UPSTREAM_INVALID');
    this.background = this.createPool(2, 20_000, 'INVALID_REQUEST');
  }

  /**
   * Runs a task. A task refuses input that is past a limit of its own with a RangeError.
   * @throws UPSTREAM_INVALID past a limit (INVALID_REQUEST in the background), the reason of the signal, or a copy
   * of what the task throws
   */
  async run<Name extends keyof Tasks>(
    name: Name,
    input: Parameters<Tasks[Name]>[0],
    { signal, background = false, timeoutMs }: TaskOptions = {},
  ): Promise<Awaited<ReturnType<Tasks[Name]>>> {
    // `resourceLimits` does not cover WebAssembly, in which the HCL parser runs. This is not set at the start, because
    // V8 rejects the cached bytecode of Node.js's own modules once a flag has changed.
    setFlagsFromString(`--wasm-max-mem-pages=${this.memoryMiB * WASM_PAGES_PER_MIB}`);
    const pool = background ? this.background : this.foreground;
    const limitMs = timeoutMs ?? pool.timeoutMs;
    this.metrics.waitingTasks[name]?.inc();
    return pool.queue.execute(async () => {
      this.metrics.waitingTasks[name]?.dec();
      signal?.throwIfAborted();
      const ending = new AbortController();
      const end = (): void => ending.abort();
      const timer = setTimeout(end, limitMs);
      signal?.addEventListener('abort', end);
      try {
        return await pool.threads.run(input, { name, signal: ending.signal });
      } catch (error) {
        signal?.throwIfAborted();
        if (ending.signal.aborted) throw new LarderError(pool.code, `it takes more than ${limitMs / 1_000} s`);
        throw this.translate(error as NodeJS.ErrnoException, pool.code);
      } finally {
        clearTimeout(timer);
        signal?.removeEventListener('abort', end);
      }
    });
  }

  async close(): Promise<void> {
    await Promise.all([this.foreground.threads.destroy(), this.background.threads.destroy()]);
  }

  private createPool(maxThreads: number, timeoutMs: number, code: ErrorCode): Pool {
    const threads = this.createThreads({
      filename: this.filename,
      minThreads: 0,
      maxThreads,
      idleTimeout: 60_000,
      niceIncrement: NICE_INCREMENT,
      // With a larger young generation, tens of megabytes of used chunks wait for the garbage collector in each thread.
      resourceLimits: { maxOldGenerationSizeMb: this.memoryMiB, maxYoungGenerationSizeMb: 6 },
    });
    return { threads, queue: bulkhead(maxThreads, Number.POSITIVE_INFINITY), timeoutMs, code };
  }

  private translate(error: NodeJS.ErrnoException, code: ErrorCode): Error {
    if (error.name === 'RangeError') return new LarderError(code, error.message);
    if (error.code === 'ERR_WORKER_OUT_OF_MEMORY' || error.message.startsWith('worker exited'))
      return new LarderError(code, `it takes more than ${this.memoryMiB} MiB of memory, or is nested too deeply`);
    return error;
  }
}
