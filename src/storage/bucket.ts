import { createReadStream } from 'node:fs';
import { rm } from 'node:fs/promises';
import { posix } from 'node:path';
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { GetObjectCommand, type GetObjectCommandInput, type S3 } from '@aws-sdk/client-s3';
import { Upload } from '@aws-sdk/lib-storage';
import { getSignedUrl } from '@aws-sdk/s3-request-presigner';
import type { Config } from '../config.ts';
import type { LarderError } from '../errors.ts';
import { bucketError, createBucketClient, statusOf } from './bucket-client.ts';
import type { ByteRange, Chunks, FileInfo, Files, OpenFile } from './files.ts';
import { within } from './guard.ts';
import { updateText } from './lock.ts';
import { bucketRequests } from './metrics.ts';

/** How long the bucket may be silent, before an answer and within it. */
const SILENCE_MS = 2_000;
const MAX_ATTEMPTS = 3;
/** For a call with all its attempts: clients wait no longer than 10 s. */
const CALL_MS = 7_000;
/** For an upload or a copy. */
const TRANSFER_MS = 1_800_000;
const PROBE_EVERY_MS = 500;
const LINK_SECONDS = 300;

type Call<T> = (options: { requestTimeout: number; abortSignal: AbortSignal }) => Promise<T>;

/** Files in an S3 bucket. While it is down, every method fails at once. */
export class BucketFiles implements Files {
  private readonly s3: S3;
  /** Resolves to why the bucket is down, if it is. */
  private outage: Promise<LarderError | undefined> | undefined;

  constructor(
    private readonly bucket: string,
    private readonly settings: Config['s3'],
  ) {
    this.s3 = createBucketClient(settings);
  }

  async size(path: string): Promise<number | undefined> {
    return (await this.ask('read', (options) => this.s3.headObject(this.at(path), options)))?.ContentLength;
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
    return signing.catch(() => undefined); // without credentials, `open` serves a local copy or tells the reason
  }

  readText(path: string): Promise<string | undefined> {
    return this.ask('read', async (options) => {
      const { Body } = await this.s3.getObject(this.at(path), options);
      return text(readBody(Body as Readable));
    });
  }

  async writeText(path: string, text: string): Promise<void> {
    await this.ask('write', (options) => this.s3.putObject({ ...this.at(path), Body: Buffer.from(text) }, options));
  }

  async createText(path: string, text: string): Promise<string> {
    // Not with If-None-Match, which some servers refuse and others ignore.
    return (await this.readText(path)) ?? updateText(this, path, (known) => known ?? text);
  }

  async add(localFile: string, path: string): Promise<void> {
    const send: Call<unknown> = ({ abortSignal }) => {
      const params = { ...this.at(path), Body: createReadStream(localFile) };
      const upload = new Upload({ client: this.s3, queueSize: 2, params });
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

  /** @param delimiter `/` leaves out directories */
  async *walk(directory: string, delimiter?: string): AsyncGenerator<FileInfo, void> {
    const where = { Bucket: this.bucket, Prefix: this.keyOf(directory, '/'), Delimiter: delimiter };
    const root = this.keyOf('/');
    let next: string | undefined;
    do {
      // A full page may take longer than other answers.
      const page = await this.ask('read', ({ abortSignal }) =>
        this.s3.listObjectsV2({ ...where, ContinuationToken: next }, { abortSignal }),
      );
      for (const { Key = '', Size = 0, LastModified, ETag } of page?.Contents ?? []) {
        if (Key.endsWith('/')) continue; // a folder that a console has made
        yield { path: Key.slice(root.length), size: Size, modifiedAt: LastModified?.getTime() ?? 0, tag: ETag };
      }
      next = page?.NextContinuationToken;
    } while (next);
  }

  async move(path: string, newPath: string): Promise<void> {
    const source = `${this.bucket}/${this.keyOf(path)}`.split('/').map(encodeURIComponent).join('/');
    const copy: Call<object> = ({ abortSignal }) =>
      this.s3.copyObject({ ...this.at(newPath), CopySource: source }, { abortSignal });
    if (await this.ask('write', copy, TRANSFER_MS)) await this.remove(path);
  }

  async remove(path: string): Promise<void> {
    await this.ask('write', (options) => this.s3.deleteObject(this.at(path), options));
  }

  /** Goes on with another request when the connection ends or stalls. */
  private async *read(path: string, opened: Opened, { start, end }: ByteRange): Chunks {
    let position = start;
    let error: unknown = new Error('the file was removed');
    for (let attempts = 0; position <= end; attempts += 1) {
      if (attempts === MAX_ATTEMPTS) throw bucketError(this.bucket, error);
      const isFirst = position === 0 && !opened.body.readableDidRead && !opened.body.destroyed;
      const part = { Range: `bytes=${position}-${end}`, IfMatch: opened.tag };
      const rest = isFirst ? undefined : await this.get(path, part);
      const body = rest?.body ?? opened.body; // which has everything, also when the file was removed meanwhile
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

  /** Begins to read a file. Resolves to undefined when there is none, or another one than `IfMatch` says. */
  private async get(
    path: string,
    part?: Pick<GetObjectCommandInput, 'Range' | 'IfMatch'>,
  ): Promise<Opened | undefined> {
    const answer = await this.ask('read', (options) => this.s3.getObject({ ...this.at(path), ...part }, options));
    if (!answer) return undefined;
    const body = answer.Body as Readable;
    body.on('error', () => {}); // whoever reads it gets the error, too
    return { body, size: answer.ContentLength ?? 0, tag: answer.ETag };
  }

  /** Makes a call unless the bucket is down, and counts it. @throws STORAGE */
  private async ask<T>(operation: 'read' | 'write', call: Call<T>, ms = CALL_MS): Promise<T | undefined> {
    try {
      const outage = await this.outage;
      if (outage) throw outage;
      const answer = await callWithin(ms, call);
      bucketRequests.inc({ operation, outcome: 'ok' });
      return answer;
    } catch (cause) {
      bucketRequests.inc({ operation, outcome: 'error' });
      const error = bucketError(this.bucket, cause);
      // One failure is no outage: other calls wait a moment for the first probe.
      if (isUnavailable(cause)) this.outage ??= Promise.race([this.probe(), delay(PROBE_EVERY_MS, error)]);
      throw error;
    }
  }

  /** Ends the outage as soon as the bucket answers. */
  private async probe(): Promise<undefined> {
    const head: Call<unknown> = (options) => this.s3.headObject(this.at('state/probe'), options);
    while (await callWithin(SILENCE_MS, head).then(() => false, isUnavailable)) {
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
  /** All of the file. */
  readonly body: Readable;
  readonly size: number;
  /** Changes with the file. */
  readonly tag: string | undefined;
}

/** Resolves to undefined when there is no such file, or when a condition does not hold. */
async function callWithin<T>(ms: number, call: Call<T>): Promise<T | undefined> {
  const stop = new AbortController();
  try {
    // The timeout of the SDK ends with the headers.
    const answer = call({ requestTimeout: SILENCE_MS, abortSignal: stop.signal });
    return await within(ms, answer, () => new Error(`no answer within ${ms / 1_000} s`));
  } catch (error) {
    if (['NoSuchKey', 'NotFound', 'PreconditionFailed'].includes((error as Error).name)) return undefined;
    stop.abort();
    throw error;
  }
}

/** Throws when the bucket stalls. The time that the reader takes does not count. */
async function* readBody(body: Readable): Chunks {
  const chunks = body[Symbol.asyncIterator]();
  const stalled = (): Error => new Error(`its answer stalled for ${SILENCE_MS / 1_000} s`);
  try {
    for (;;) {
      const { done, value } = await within(SILENCE_MS, chunks.next(), stalled);
      if (done) return;
      yield value;
    }
  } finally {
    body.destroy();
  }
}

function isUnavailable(error: unknown): boolean {
  const status = statusOf(error);
  return status === undefined || status >= 500;
}
