import { bulkhead } from 'cockatiel';

/** How many git processes work for clients at the same time. Further clients wait. */
const MAX_WORKING = 32;
/** The limit that includes the processes of slow clients. These need memory, but hardly any CPU time. */
const MAX_PROCESSES = 256;
/** A process no longer counts as working once its output has waited this long in total to be sent. */
const SLOW_CLIENT_MS = 1_000;

type Output = AsyncIterable<Uint8Array>;

/** Limits the git processes that serve clients, so that clients which read slowly do not hold up the others. */
export class ProcessLimit {
  private readonly working = bulkhead(MAX_WORKING, Number.POSITIVE_INFINITY);
  private readonly all = bulkhead(MAX_PROCESSES, Number.POSITIVE_INFINITY);

  /** Calls `send` when there is room for another process. @param output starts its process when it is first read */
  run(output: Output, send: (output: Output) => Promise<void>): Promise<void> {
    return this.all.execute(async () => {
      const release = await this.waitForSlot();
      await send(watchReader(output, release)).finally(release);
    });
  }

  /** Resolves to the function that frees the slot. It is safe to call more than once. */
  private waitForSlot(): Promise<() => void> {
    return new Promise((resolve) => void this.working.execute(() => new Promise<void>((release) => resolve(release))));
  }
}

/** Passes the output on, and calls `onSlow` when the reader has kept it waiting for `SLOW_CLIENT_MS`. */
async function* watchReader(output: Output, onSlow: () => void): Output {
  let remainingMs = SLOW_CLIENT_MS;
  for await (const chunk of output) {
    const deadline = performance.now() + remainingMs;
    const timer = setTimeout(onSlow, remainingMs).unref();
    yield chunk;
    clearTimeout(timer);
    remainingMs = Math.max(0, deadline - performance.now());
  }
}
