import { createReadStream } from 'node:fs';
import { rm } from 'node:fs/promises';
import { posix } from 'node:path';
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { GetObjectCommand, type GetObjectCommandInput, type S3 } from '@aws-sdk/client-s3';
import { Upload } from '@aws-sdk/lib-storage';
import { getSignedUrl } from '@aws-sdk/s3-request-presigner';
import { unlessLate } from '../common/async.ts';
import type { LarderError } from '../common/errors.ts';
import { getAddresses, hasKnownAddress } from '../common/lookup.ts';
import type { Metrics } from '../common/metrics.ts';
import { withinResponsive } from '../common/responsive-time.ts';
import { type Call, callWithRetries, isUnavailable, SILENCE_MS } from './bucket-calls.ts';
import { type BucketSettings, bucketError, createBucketClient, statusOf } from './bucket-client.ts';
import { updateText } from './file-lock.ts';
import type { ByteRange, Chunks, FileInfo, Files, OpenFile, TaggedText } from './files.ts';

/** How many requests in a row may fail while an archive is read. */
const MAX_ATTEMPTS = 3;
/** The deadline for a call, including its retries. Clients give up after 10 s. */
const CALL_MS = 7_000;
/** The deadline for an upload or a copy. */
const TRANSFER_MS = 1_800_000;
const PROBE_EVERY_MS = 500;
const SLOW_LOOKUP_MS = 500;
const LINK_SECONDS = 300;

/** Stores files in an S3 bucket. While the bucket is down, every method fails immediately. */
export class BucketFiles implements Files {
  private readonly s3: S3;
  /** The client for uploads and copies. It retries each part by itself. */
  private readonly transfers: S3;
  /** Set during an outage. Resolves to the error that explains the outage, or to undefined if the bucket is back. */
  private outage: Promise<LarderError | undefined> | undefined;
  /** The latest first lookup that was slow. The name may be that of the bucket, the proxy or a source of credentials. */
  private slowLookup: { readonly result: Promise<unknown> } | undefined;
  private isClosed = false;

  constructor(
    private readonly bucket: string,
    private readonly settings: BucketSettings,
    protected readonly metrics: Metrics,
  ) {
    const onConnect = (name: string): void => void this.watchLookup(name);
    this.s3 = createBucketClient(settings, 1, onConnect);
    this.transfers = createBucketClient(settings, 3, onConnect);
  }

  /** Stops checking whether the bucket is back, because these requests would keep a command from exiting. */
  close(): void {
    this.isClosed = true;
  }

  async size(path: string): Promise<number | undefined> {
    const head: Call<number | undefined> = (options) =>
      this.s3.headObject(this.at(path), options).then(
        ({ ContentLength }) => ContentLength,
        (error) => (statusOf(error) === 404 ? undefined : Promise.reject(error)), // a HEAD response has no error code
      );
    return this.ask('read', head);
  }

  async open(path: string): Promise<OpenFile | undefined> {
    const opened = await this.get(path);
    if (!opened) return undefined;
    const { size, body } = opened;
    const read = (range: ByteRange = { start: 0, end: size - 1 }) => this.read(path, opened, range);
    return { size, read, close: async () => void body.destroy() };
  }

  async link(path: string): Promise<string | undefined> {
    if (!this.settings.redirect || (await this.outage)) return undefined;
    const signing = getSignedUrl(this.s3, new GetObjectCommand(this.at(path)), { expiresIn: LINK_SECONDS });
    return signing.catch(() => undefined); // without credentials, `open` serves a local copy or reports the error
  }

  async readText(path: string): Promise<string | undefined> {
    return (await this.readTagged(path, undefined))?.text;
  }

  readTagged(path: string, known: TaggedText | undefined): Promise<TaggedText | undefined> {
    return this.ask('read', (options) => this.getText(path, known, options));
  }

  async listTags(directory: string): Promise<Map<string, string>> {
    const tags = new Map<string, string>();
    for await (const { path, tag = '' } of this.walk(directory, '/')) tags.set(path, normalizeTag(tag));
    return tags;
  }

  async writeText(path: string, text: string): Promise<void> {
    await this.ask('write', (options) => this.s3.putObject({ ...this.at(path), Body: Buffer.from(text) }, options));
  }

  async createText(path: string, text: string): Promise<string> {
    // This uses a lock instead of If-None-Match, which some S3 servers reject and others ignore.
    return (await this.readText(path)) ?? updateText(this, path, (known) => known ?? text);
  }

  async add(localFile: string, path: string): Promise<void> {
    const send: Call<unknown> = ({ abortSignal }) => {
      const params = { ...this.at(path), Body: createReadStream(localFile) };
      const upload = new Upload({ client: this.transfers, queueSize: 2, params });
      abortSignal.addEventListener('abort', () => void upload.abort());
      return upload.done().finally(() => params.Body.destroy());
    };
    await this.ask('write', send, TRANSFER_MS).finally(() => rm(localFile, { force: true }));
  }

  async list(directory: string): Promise<string[]> {
    const names: string[] = [];
    for await (const { path } of this.walk(directory, '/')) names.push(posix.basename(path));
    return names;
  }

  /** @param delimiter pass `/` to skip subdirectories */
  async *walk(directory: string, delimiter?: string): AsyncGenerator<FileInfo, void> {
    const where = { Bucket: this.bucket, Prefix: this.keyOf(directory, '/'), Delimiter: delimiter };
    const root = this.keyOf('/');
    let next: string | undefined;
    do {
      const page = await this.ask('read', (options) =>
        this.s3.listObjectsV2({ ...where, ContinuationToken: next }, options),
      );
      for (const { Key = '', Size = 0, LastModified, ETag } of page.Contents ?? []) {
        if (Key.endsWith('/')) continue; // an empty folder, created in a web console
        yield { path: Key.slice(root.length), size: Size, modifiedAt: LastModified?.getTime() ?? 0, tag: ETag };
      }
      next = page.NextContinuationToken;
    } while (next);
  }

  async move(path: string, newPath: string): Promise<void> {
    const source = `${this.bucket}/${this.keyOf(path)}`.split('/').map(encodeURIComponent).join('/');
    const copy: Call<object | undefined> = (options) =>
      this.transfers.copyObject({ ...this.at(newPath), CopySource: source }, options).catch(unlessAbsent);
    if (await this.ask('write', copy, TRANSFER_MS)) await this.remove(path);
  }

  async remove(path: string): Promise<void> {
    await this.ask('write', (options) => this.s3.deleteObject(this.at(path), options).catch(unlessAbsent));
  }

  /** Reads a byte range. If the connection closes or stalls, a new request continues where it stopped. */
  private async *read(path: string, opened: Opened, { start, end }: ByteRange): Chunks {
    let position = start;
    let error: unknown = new Error('the file was removed');
    for (let attempts = 0; position <= end; attempts += 1) {
      if (attempts === MAX_ATTEMPTS) throw bucketError(this.bucket, error);
      const isFirst = position === 0 && !opened.body.readableDidRead && !opened.body.destroyed;
      const part = { Range: `bytes=${position}-${end}`, IfMatch: opened.tag };
      const rest = isFirst ? undefined : await this.get(path, part);
      const body = rest?.body ?? opened.body; // the first response has the whole file, even if it was removed since
      let skip = rest ? 0 : position;
      try {
        for await (const chunk of readBody(body)) {
          const wanted = chunk.subarray(skip, skip + end + 1 - position);
          skip = Math.max(0, skip - chunk.length);
          if (wanted.length === 0) continue;
          position += wanted.length;
          attempts = 0;
          yield wanted;
          if (position > end) return;
        }
      } catch (cause) {
        error = cause;
      }
    }
  }

  /** Starts to read a file. Resolves to undefined if the file does not exist or does not match `IfMatch`. */
  private async get(
    path: string,
    part?: Pick<GetObjectCommandInput, 'Range' | 'IfMatch'>,
  ): Promise<Opened | undefined> {
    const answer = await this.ask('read', (options) =>
      this.s3.getObject({ ...this.at(path), ...part }, options).catch(unlessAbsent),
    );
    if (!answer) return undefined;
    const body = answer.Body as Readable;
    body.on('error', () => {}); // the code that reads the body gets the error too
    return { body, size: answer.ContentLength ?? 0, tag: answer.ETag };
  }

  private async getText(
    path: string,
    known: TaggedText | undefined,
    options: Parameters<Call<unknown>>[0],
  ): Promise<TaggedText | undefined> {
    try {
      const { Body, ETag } = await this.s3.getObject({ ...this.at(path), IfNoneMatch: known?.tag }, options);
      return { text: await text(readBody(Body as Readable)), tag: ETag && normalizeTag(ETag) };
    } catch (error) {
      return known && statusOf(error) === 304 ? known : unlessAbsent(error);
    }
  }

  /** Sends a request unless the bucket is down, and counts it in the metrics. @throws STORAGE */
  private async ask<T>(operation: 'read' | 'write', call: Call<T>, ms = CALL_MS): Promise<T> {
    try {
      const outage = await this.outage;
      if (outage) throw outage;
      const answer = await this.send(call, ms);
      this.metrics.bucketRequests.inc({ operation, outcome: 'ok' });
      return answer;
    } catch (cause) {
      this.metrics.bucketRequests.inc({ operation, outcome: 'error' });
      const error = bucketError(this.bucket, cause);
      // A single failure may not be an outage, so other calls wait briefly for the result of the first probe.
      if (isUnavailable(cause)) this.outage ??= Promise.race([this.probe(), delay(PROBE_EVERY_MS, error)]);
      throw error;
    }
  }

  /**
   * Sends a request with retries. The first lookup of a name can use up its timeouts, so a request that has failed
   * during such a lookup waits for the result and starts over.
   */
  private async send<T>(call: Call<T>, ms: number): Promise<T> {
    for (;;) {
      const earlier = this.slowLookup;
      try {
        return await callWithRetries(call, ms, ms === TRANSFER_MS);
      } catch (error) {
        if (this.slowLookup === earlier || !isUnavailable(error)) throw error;
        await this.slowLookup?.result;
      }
    }
  }

  private async watchLookup(name: string): Promise<void> {
    if (hasKnownAddress(name)) return;
    const result = getAddresses(name);
    const hasEnded = await unlessLate(SLOW_LOOKUP_MS, Promise.allSettled([result]));
    if (!hasEnded) this.slowLookup = { result };
  }

  /** Polls the bucket, and ends the outage as soon as the bucket responds. */
  private async probe(): Promise<undefined> {
    const get: Call<unknown> = (options) => this.getText('state/probe', undefined, options);
    while (!this.isClosed && (await callWithRetries(get, SILENCE_MS).then(() => false, isUnavailable))) {
      await delay(PROBE_EVERY_MS, undefined, { ref: false });
    }
    this.outage = undefined;
  }

  private at(path: string): { Bucket: string; Key: string } {
    return { Bucket: this.bucket, Key: this.keyOf(path) };
  }

  private keyOf(...path: string[]): string {
    return posix.join('/', this.settings.prefix, ...path).slice(1);
  }
}

interface Opened {
  /** The whole file. */
  readonly body: Readable;
  readonly size: number;
  /** The ETag, which changes when the file changes. */
  readonly tag: string | undefined;
}

/** Rethrows an error, unless the bucket itself reports that the file does not exist or does not match `If-Match`. */
function unlessAbsent(error: unknown): undefined {
  if (!['NoSuchKey', 'PreconditionFailed'].includes((error as Error).name)) throw error;
}

/** Makes ETags comparable. Some servers omit the quotes in listings, and a compressing proxy marks ETags as weak. */
function normalizeTag(tag: string): string {
  return `"${tag.replace(/^W\/|"/g, '')}"`;
}

/** Reads a response body, and throws if the bucket stalls. A slow reader does not cause a timeout. */
async function* readBody(body: Readable): Chunks {
  const chunks = body[Symbol.asyncIterator]();
  const stalled = (): Error => new Error(`its answer stalled for ${SILENCE_MS / 1_000} s`);
  try {
    for (;;) {
      const { done, value } = await withinResponsive(SILENCE_MS, chunks.next(), stalled);
      if (done) return;
      yield value;
    }
  } finally {
    body.destroy();
  }
}
