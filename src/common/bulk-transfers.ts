import type { Writable } from 'node:stream';

/** How many chunks all transfers together write in one turn of the event loop. That takes a few milliseconds. */
const CHUNKS_PER_TURN = 8;
/** How many turns in a row may go to new connections. Without a limit, a stream of them would stop all transfers. */
const MAX_SKIPPED_TURNS = 16;
/** A transfer holds each chunk twice, plain and encrypted. So only this many transfers use chunks of the full size. */
const MAX_WITH_LARGE_CHUNKS = 32;
/** 1,000 transfers then fit into 512 MiB. Still smaller chunks would cost throughput. */
const SMALL_CHUNK_BYTES = 96 * 1024;
const DISCONNECTED = 'the client has disconnected';

/**
 * Sends large response bodies so that small requests go first.
 *
 * Node.js accepts one connection in each turn of the event loop, and a request needs several more turns. If hundreds of
 * downloads each wrote a chunk in every turn, a new client would wait longer than its timeout. So the transfers queue up
 * for each write, first come first served. A transfer whose client has not read the last chunk is not in the queue.
 */
export class BulkTransfers {
  private readonly queue: (() => void)[] = [];
  /** The downloads from upstreams that wait for a turn which is not skipped. */
  private readonly arriving: (() => void)[] = [];
  private running = 0;
  private writesInTurn = 0;
  private skippedTurns = 0;
  private hasAccepted = false;
  private isTurnScheduled = false;

  /** The size in which a transfer that begins now should read its file, or undefined for the usual size. */
  get chunkBytes(): number | undefined {
    return this.running > MAX_WITH_LARGE_CHUNKS ? SMALL_CHUNK_BYTES : undefined;
  }

  /** Call this for each accepted connection. More may be waiting, so the transfers skip a turn. */
  noteConnection(): void {
    this.hasAccepted = true;
    this.scheduleTurn();
  }

  /**
   * Writes a body, without ending the response. A chunk is sent completely before the next one is requested, so `chunks`
   * may reuse its buffer. The first chunk skips the queue, because it is the whole body of a small response.
   * @throws what `chunks` throws, and an error if the client disconnects
   */
  async send(chunks: AsyncIterable<Uint8Array>, response: Writable): Promise<void> {
    if (response.destroyed) throw new Error(DISCONNECTED); // reading `chunks` may start a git process
    let isFirst = true;
    this.running += 1;
    try {
      for await (const chunk of chunks) {
        if (!isFirst) await this.waitForTurn();
        isFirst = false;
        await write(response, chunk);
      }
    } finally {
      this.running -= 1;
    }
  }

  /**
   * Pauses a download from an upstream while new connections are accepted. It does not queue up with the clients, because
   * they may all be waiting for its bytes.
   */
  async yieldToConnections(): Promise<void> {
    if (this.skippedTurns > 0) await new Promise<void>((resolve) => this.arriving.push(resolve));
  }

  private waitForTurn(): Promise<void> {
    return new Promise((resolve) => {
      this.queue.push(resolve);
      this.release();
    });
  }

  /** Lets the first transfers of the queue write, as far as this turn has room. */
  private release(): void {
    if (this.queue.length === 0) return;
    this.scheduleTurn();
    const released = this.queue.splice(0, CHUNKS_PER_TURN - this.writesInTurn);
    this.writesInTurn += released.length;
    for (const resolve of released) resolve();
  }

  private scheduleTurn(): void {
    if (this.isTurnScheduled) return;
    this.isTurnScheduled = true;
    setImmediate(() => this.beginTurn());
  }

  private beginTurn(): void {
    const isSkipped = this.hasAccepted && this.skippedTurns < MAX_SKIPPED_TURNS;
    this.skippedTurns = isSkipped ? this.skippedTurns + 1 : 0;
    this.writesInTurn = isSkipped ? CHUNKS_PER_TURN : 0;
    this.hasAccepted = false;
    this.isTurnScheduled = false;
    if (isSkipped) this.scheduleTurn();
    else for (const resolve of this.arriving.splice(0)) resolve();
    this.release();
  }
}

/** Resolves when the chunk has been sent and its memory may be used again. */
function write(response: Writable, chunk: Uint8Array): Promise<void> {
  return new Promise((resolve, reject) => {
    // Node.js never calls back if the socket is already destroyed and the response does not know that yet.
    const onClose = (): void => reject(new Error(DISCONNECTED));
    response.once('close', onClose).write(chunk, (error) => {
      response.off('close', onClose);
      if (error) reject(error);
      else resolve();
    });
  });
}
