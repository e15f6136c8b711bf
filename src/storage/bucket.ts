import { createReadStream } from 'node:fs';
import { rm } from 'node:fs/promises';
import { posix } from 'node:path';
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { type GetObjectCommandInput, S3 } from '@aws-sdk/client-s3';
import { Upload } from '@aws-sdk/lib-storage';
import type { Config } from '../config.ts';
import { LarderError } from '../errors.ts';
import type { ByteRange, Chunks, FileInfo, Files, OpenFile } from './files.ts';
import { updateText } from './lock.ts';

/** For requests with little to send, each of which is tried three times: clients wait no longer than 10 s. */
const QUICK = { requestTimeout: 2_000 };
/** For everything else, such as a part of an upload. Also how long a connection may be silent. */
const SLOW_MS = 60_000;
const MAX_ATTEMPTS = 4;

/** Files in an S3 bucket. */
export class BucketFiles implements Files {
  private readonly s3: S3;
  private readonly prefix: string;

  /** The SDK finds the credentials by itself. */
  constructor(
    private readonly bucket: string,
    { prefix, endpoint, region }: Config['s3'],
  ) {
    this.prefix = prefix;
    this.s3 = new S3({
      ...(endpoint && { endpoint, forcePathStyle: true, region: 'us-east-1' }), // most servers ignore the region
      ...(region && { region }),
      requestChecksumCalculation: 'WHEN_REQUIRED', // others than Amazon may not know them
      responseChecksumValidation: 'WHEN_REQUIRED',
      requestHandler: {
        connectionTimeout: 1_500,
        requestTimeout: SLOW_MS,
        throwOnRequestTimeout: true,
        socketTimeout: SLOW_MS,
        httpAgent: { maxSockets: Number.POSITIVE_INFINITY }, // each client that reads an archive has one
        httpsAgent: { maxSockets: Number.POSITIVE_INFINITY },
      },
    });
  }

  async size(path: string): Promise<number | undefined> {
    return (await this.ask(this.s3.headObject(this.at(path), QUICK)))?.ContentLength;
  }

  async open(path: string): Promise<OpenFile | undefined> {
    const opened = await this.get(path);
    if (!opened) return undefined;
    const { size, body } = opened;
    const read = (range: ByteRange = { start: 0, end: size - 1 }) => this.read(path, opened, range);
    return { size, read, close: async () => void body.destroy() };
  }

  async readText(path: string): Promise<string | undefined> {
    const opened = await this.get(path);
    return opened && this.ask(text(opened.body));
  }

  async writeText(path: string, text: string): Promise<void> {
    await this.ask(this.s3.putObject({ ...this.at(path), Body: Buffer.from(text) }, QUICK));
  }

  async createText(path: string, text: string): Promise<string> {
    // Not with If-None-Match, which some servers refuse and others ignore.
    return (await this.readText(path)) ?? updateText(this, path, (known) => known ?? text);
  }

  async add(localFile: string, path: string): Promise<void> {
    const params = { ...this.at(path), Body: createReadStream(localFile) };
    const upload = new Upload({ client: this.s3, queueSize: 2, params });
    await this.ask(upload.done()).finally(() => rm(localFile, { force: true }));
  }

  async list(directory: string): Promise<string[]> {
    const names: string[] = [];
    for await (const { path } of this.walk(directory, '/')) names.push(posix.basename(path));
    return names;
  }

  /** @param delimiter `/` leaves out directories */
  async *walk(directory: string, delimiter?: string): AsyncGenerator<FileInfo, void> {
    const where = { Bucket: this.bucket, Prefix: this.keyOf(directory, '/'), Delimiter: delimiter };
    let next: string | undefined;
    do {
      const page = await this.ask(this.s3.listObjectsV2({ ...where, ContinuationToken: next }, QUICK));
      for (const { Key = '', Size = 0, LastModified } of page?.Contents ?? []) {
        yield { path: Key.slice(this.keyOf('/').length), size: Size, modifiedAt: LastModified?.getTime() ?? 0 };
      }
      next = page?.NextContinuationToken;
    } while (next);
  }

  async move(path: string, newPath: string): Promise<void> {
    const source = `${this.bucket}/${this.keyOf(path)}`.split('/').map(encodeURIComponent).join('/');
    const copied = await this.ask(this.s3.copyObject({ ...this.at(newPath), CopySource: source }));
    if (copied) await this.remove(path);
  }

  async remove(path: string): Promise<void> {
    await this.ask(this.s3.deleteObject(this.at(path), QUICK));
  }

  /** Goes on with another request when the connection ends. */
  private async *read(path: string, opened: Opened, { start, end }: ByteRange): Chunks {
    let position = start;
    let error: unknown = { code: 'the file was removed' };
    for (let attempts = 0; position <= end; attempts += 1) {
      if (attempts === MAX_ATTEMPTS) throw this.explain(error);
      const isFirst = position === 0 && !opened.body.readableDidRead;
      const part = { Range: `bytes=${position}-${end}`, IfMatch: opened.tag };
      const rest = isFirst ? undefined : await this.get(path, part);
      const body = rest?.body ?? opened.body; // which has everything, also when the file was removed meanwhile
      let skip = rest ? 0 : position;
      try {
        for await (const chunk of body) {
          const wanted: Uint8Array = chunk.subarray(skip, skip + end + 1 - position);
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
    const answer = await this.ask(this.s3.getObject({ ...this.at(path), ...part }, QUICK));
    if (!answer) return undefined;
    const body = answer.Body as Readable;
    body.on('error', () => {}); // whoever reads it gets the error, too
    return { body, size: answer.ContentLength ?? 0, tag: answer.ETag };
  }

  /** Resolves to undefined when there is no such file, or when a condition does not hold. @throws STORAGE */
  private async ask<T>(answer: Promise<T>): Promise<T | undefined> {
    try {
      return await answer;
    } catch (error) {
      if (['NoSuchKey', 'NotFound', 'PreconditionFailed'].includes((error as Error).name)) return undefined;
      throw this.explain(error);
    }
  }

  private explain(cause: unknown): LarderError {
    const { code, name } = (cause ?? {}) as { code?: string; name?: string };
    const hint = 'check s3 in the configuration, and the credentials for it';
    return new LarderError('STORAGE', `the bucket ${this.bucket} failed: ${code ?? name}`, { cause, hint });
  }

  private at(path: string): { Bucket: string; Key: string } {
    return { Bucket: this.bucket, Key: this.keyOf(path) };
  }

  private keyOf(...path: string[]): string {
    return posix.join('/', this.prefix, ...path).slice(1);
  }
}

interface Opened {
  /** All of the file. */
  readonly body: Readable;
  readonly size: number;
  /** Changes with the file. */
  readonly tag: string | undefined;
}
