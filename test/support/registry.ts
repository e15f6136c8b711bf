import { createCipheriv, createHash } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer as createProxy, type IncomingMessage, type ServerResponse } from 'node:http';
import { createServer } from 'node:https';
import { connect, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';
import { Header } from 'tar';
import { inject } from 'vitest';
import { remember } from '../../src/common/remember.ts';
import { atEnd, freePort } from './resources.ts';
import { zip } from './zip.ts';

/** Part of `METHOD HOST/PATH?QUERY`, such as `.zip`, or an expression for it. */
export type Match = string | RegExp;

/**
 * Answers a request itself, or calls `next`, which goes on and sends what `change` makes of the body.
 * @param change what an earlier handler has passed to `next`
 */
export type Handler = (
  req: IncomingMessage,
  res: ServerResponse,
  next: (change?: Change) => void,
  change?: Change,
) => unknown;
export type Change = (body: Buffer, res: ServerResponse) => Iterable<Buffer> | AsyncIterable<Buffer>;

export interface LoggedRequest {
  readonly method: string;
  /** With the port unless it is 443. */
  readonly host: string;
  /** With the query. */
  readonly path: string;
  readonly authorization: string | undefined;
  /** Larder sends this header, and no client does. */
  readonly via: string | undefined;
  /** 0 until there is an answer. */
  readonly status: number;
}

export interface ProviderOptions {
  versions?: string[];
  platforms?: string[];
  /** Of each archive, in bytes; most of them cannot be compressed. */
  size?: number;
  /** A real zip, which is published for every version and platform. */
  archive?: Buffer;
  /** Makes other bytes of the same versions. */
  content?: string;
  /** The dates of some versions. The others are years old, or new when they are added to an earlier list. */
  published?: Record<string, Date>;
}

/** A published provider. As a string it is `HOSTNAME/NAMESPACE/TYPE`. */
export interface PublishedProvider {
  archive(version?: string, platform?: string): { name: string; bytes: Buffer; sha256: string };
  toString(): string;
}

interface Answer {
  readonly status?: number;
  readonly headers?: Record<string, string>;
  readonly body?: Buffer | (() => Promise<Buffer>);
}

const PLATFORMS = ['linux_amd64', 'linux_arm64', 'darwin_arm64', 'windows_amd64'];
const DEFAULT_HOST = 'registry.terraform.io';
const FILES = 'https://files.example.test';

/** Starts a registry that stands for every host of the internet until the end of the test or the test file. */
export async function startRegistry(): Promise<Registry> {
  const registry = new Registry(await freePort(), await freePort());
  await registry.start();
  atEnd(() => registry.stop());
  return registry;
}

/** One TLS server for all hosts, reachable as `host` and, under any name, through `proxy`. */
export class Registry {
  /** `localhost:PORT`. */
  readonly host: string;
  /** For `HTTPS_PROXY`. */
  readonly proxy: string;
  readonly requests: LoggedRequest[] = [];
  /** Before every answer. */
  latencyMs = 0;
  /** Before a new connection can be used. */
  handshakeMs = 0;

  private readonly answers = new Map<string, Answer>();
  private readonly handlers: { match: Match; handler: Handler; times: number }[] = [];
  private readonly dates = new Map<string, Record<string, Date>>();
  private servers: Server[] = [];
  private readonly sockets = new Set<Socket>();

  constructor(
    private readonly port: number,
    private readonly proxyPort: number,
  ) {
    this.host = `localhost:${port}`;
    this.proxy = `http://127.0.0.1:${proxyPort}`;
  }

  /** Listens on the same ports as before. */
  async start(): Promise<void> {
    const [cert, key] = ['server.pem', 'server.key'].map((name) => readFileSync(join(inject('identity'), name)));
    const server = createServer({ cert, key }, (req, res) => this.handle(req, res));
    const proxy = createProxy().on('connect', (_req, client: Socket) => {
      const accept = () => client.write('HTTP/1.1 200 OK\r\n\r\n');
      const tunnel = connect(
        this.port,
        '127.0.0.1',
        this.handshakeMs ? () => setTimeout(accept, this.handshakeMs) : accept,
      );
      pipeline(client, tunnel, client).catch(() => client.destroy());
    });
    this.servers = [server.listen(this.port, '127.0.0.1'), proxy.listen(this.proxyPort, '127.0.0.1')];
    for (const each of this.servers) {
      each.on('connection', (socket) => this.sockets.add(socket.once('close', () => this.sockets.delete(socket))));
    }
    await Promise.all(this.servers.map((each) => once(each, 'listening')));
  }

  /** Breaks all connections and refuses new ones, also at the proxy. */
  async stop(): Promise<void> {
    const closed = this.servers.map((server) => new Promise((resolve) => server.close(resolve)));
    for (const socket of this.sockets) socket.destroy();
    await Promise.all(closed);
  }

  /** Lets `handler` answer what matches, so many times or until the end of the test; the last one added comes first. */
  on(match: Match, handler: Handler, times = Number.POSITIVE_INFINITY): () => void {
    const entry = { match, handler, times };
    this.handlers.unshift(entry);
    const remove = () => {
      entry.times = 0;
    };
    atEnd(remove);
    return remove;
  }

  /** Counts the requests so far that match. */
  count(match: Match): number {
    return this.requests.filter(({ method, host, path }) => matches(match, `${method} ${host}${path}`)).length;
  }

  /** Publishes a file, or JSON, at any URL and returns the URL. */
  serve(url: string, content: Buffer | object, headers: Record<string, string> = {}): string {
    const isJson = !Buffer.isBuffer(content);
    const body = isJson ? Buffer.from(JSON.stringify(content)) : content;
    const type = isJson ? 'application/json' : 'application/octet-stream';
    this.answers.set(url.replace('https://', ''), { headers: { 'content-type': type, ...headers }, body });
    return url;
  }

  /** Publishes a provider with exactly these versions, `1.0.0` unless told otherwise, all signed. */
  provider(address: string, options: ProviderOptions = {}): PublishedProvider {
    const { versions = ['1.0.0'], platforms = PLATFORMS, size = 0, content = '' } = options;
    const { name, host, path } = this.register(address, 2);
    const type = path.split('/')[1];
    const key = readFileSync(join(inject('identity'), 'key.asc'), 'utf8');
    const base = `https://${host}/v1/providers/${path}`;
    const listed = platforms.map((platform) => ({ os: platform.split('_')[0], arch: platform.split('_')[1] }));
    const archives = new Map<string, ReturnType<PublishedProvider['archive']>>();
    for (const version of versions) {
      const files = `${FILES}/${name}/${version}`;
      const prefix = `terraform-provider-${type}_${version}`;
      const others = ['manifest.json', 'linux_amd64.tar.gz', 'linux_amd64.zip.sbom.json'];
      const sums = others.map((name) => `${'ab'.repeat(32)}  ${prefix}_${name}\n`);
      for (const { os, arch } of listed) {
        const filename = `${prefix}_${os}_${arch}.zip`;
        const program = `#!/bin/sh\necho ${filename} ${content}\n`;
        const bytes =
          options.archive ?? zip({ [`terraform-provider-${type}_v${version}`]: program, padding: noise(size) });
        const sha256 = createHash('sha256').update(bytes).digest('hex');
        archives.set(`${version} ${os}_${arch}`, { name: filename, bytes, sha256 });
        sums.push(`${sha256}  ${filename}\n`);
        this.serve(`${base}/${version}/download/${os}/${arch}`, {
          protocols: ['5.0'],
          os,
          arch,
          filename,
          download_url: this.serve(`${files}/${filename}`, bytes),
          shasum: sha256,
          shasums_url: `${files}/${prefix}_SHA256SUMS`,
          shasums_signature_url: `${files}/${prefix}_SHA256SUMS.sig`,
          signing_keys: { gpg_public_keys: [{ ascii_armor: key }] },
        });
      }
      const shasums = Buffer.from(sums.join(''));
      this.serve(`${files}/${prefix}_SHA256SUMS`, shasums);
      const body = () => sign(`${shasums}`);
      this.answers.set(`files.example.test/${name}/${version}/${prefix}_SHA256SUMS.sig`, { body });
    }
    this.serveDates(name, versions, options.published);
    this.serve(`${base}/versions`, {
      versions: versions.map((version) => ({ version, protocols: ['5.0'], platforms: listed })),
    });
    return {
      archive(version = versions[0], platform = platforms[0]) {
        const archive = archives.get(`${version} ${platform}`);
        if (archive) return archive;
        throw new Error(`${name} ${version} is not published for ${platform}`);
      },
      toString: () => name,
    };
  }

  /**
   * Publishes `tofu`, or a product of HashiCorp such as `terraform`, the newest version last. Returns all files by name.
   * @param host stands in for those of the publisher
   */
  async cli(name: string, versions: string[], host?: string): Promise<Map<string, Buffer>> {
    const serve = (url: string, content: object) =>
      this.serve(`https://${host ? url.replace(/[^/]+/, host) : url}`, content);
    const isTofu = name === 'tofu';
    const base = isTofu ? 'github.com/opentofu/opentofu/releases/download/v' : `releases.hashicorp.com/${name}/`;
    const published = new Map<string, Buffer>();
    const list: { id: string; files: string[] }[] = [];
    for (const id of versions) {
      const program = `#!/bin/sh\necho ${name} ${id}\n`;
      const files = new Map<string, Buffer>();
      for (const platform of PLATFORMS) {
        files.set(`${name}_${id}_${platform}.zip`, zip({ [name]: program, padding: noise(200_000) }));
        if (isTofu) files.set(`${name}_${id}_${platform}.tar.gz`, tarball(name, program));
      }
      const sums = Array.from(
        files,
        ([file, bytes]) => `${createHash('sha256').update(bytes).digest('hex')}  ${file}\n`,
      );
      const signature = await sign(sums.join(''));
      const signatures = isTofu
        ? { gpgsig: signature, sig: Buffer.from('by cosign'), pem: Buffer.from('its certificate') }
        : { sig: signature, '72D7468F.sig': signature };
      files.set(`${name}_${id}_SHA256SUMS`, Buffer.from(sums.join('')));
      for (const [end, bytes] of Object.entries(signatures)) files.set(`${name}_${id}_SHA256SUMS.${end}`, bytes);
      for (const [file, bytes] of files) published.set(file, bytes) && serve(`${base}${id}/${file}`, bytes);
      list.push({ id, files: [...files.keys()] });
    }
    // The shape of the real index.json, as tofuutils/tenv has recorded it.
    const builds = versions.map((version) => {
      const describe = (platform: string) => {
        const [[os, arch], filename] = [platform.split('_'), `${name}_${version}_${platform}.zip`];
        return { arch, filename, name, os, url: `https://${base}${version}/${filename}`, version };
      };
      const shasums = `${name}_${version}_SHA256SUMS`;
      const signatures = {
        shasums_signature: `${shasums}.sig`,
        shasums_signatures: [`${shasums}.72D7468F.sig`, `${shasums}.sig`],
      };
      return [version, { builds: PLATFORMS.map(describe), name, shasums, ...signatures, version }];
    });
    if (isTofu) serve('get.opentofu.org/tofu/api.json', { versions: list });
    else serve(`releases.hashicorp.com/${name}/index.json`, { name, versions: Object.fromEntries(builds) });
    return published;
  }

  /** Publishes a module. @param versions with the `X-Terraform-Get` of each */
  module(address: string, versions: Record<string, string>, published?: Record<string, Date>): string {
    const { name, host, path } = this.register(address, 3);
    const base = `https://${host}/v1/modules/${path}`;
    this.serveDates(name, Object.keys(versions), published);
    this.serve(`${base}/versions`, { modules: [{ versions: Object.keys(versions).map((version) => ({ version })) }] });
    for (const [version, location] of Object.entries(versions)) {
      const answer = { status: 204, headers: { 'x-terraform-get': location } };
      this.answers.set(`${host}/v1/modules/${path}/${version}/download`, answer);
    }
    return name;
  }

  /** Publishes dates as the two public registries do. No other registry has any. */
  private serveDates(name: string, versions: string[], published: Record<string, Date> = {}): void {
    const earlier = this.dates.get(name);
    const dateOf = (version: string) =>
      published[version] ?? earlier?.[version] ?? (earlier ? new Date() : new Date('2020-01-02T03:04:05Z'));
    const dates = versions.map((version) => [version, dateOf(version)] as const);
    this.dates.set(name, Object.fromEntries(dates));
    const [host, ...path] = name.split('/');
    const kind = path.length === 2 ? 'provider' : 'module';
    if (host === DEFAULT_HOST) {
      const included = dates.map(([version, date]) => ({
        type: `${kind}-versions`,
        attributes: { version, 'published-at': date },
      }));
      this.serve(`https://${host}/v2/${kind}s/${path.join('/')}`, { data: { type: `${kind}s` }, included });
    }
    if (host === 'registry.opentofu.org') {
      const url = `https://api.opentofu.org/registry/docs/${kind}s/${path.join('/').toLowerCase()}/index.json`;
      this.serve(url, { versions: dates.map(([version, date]) => ({ id: `v${version}`, published: date })) });
    }
  }

  /** Reads an address with or without a hostname, which gets a discovery document. */
  private register(address: string, parts: number) {
    const name = address.split('/').length > parts ? address : `${DEFAULT_HOST}/${address}`;
    const [host = '', ...path] = name.split('/');
    this.serve(`https://${host}/.well-known/terraform.json`, {
      'providers.v1': '/v1/providers/',
      'modules.v1': '/v1/modules/',
    });
    return { name, host, path: path.join('/') };
  }

  private async handle(req: IncomingMessage, res: ServerResponse): Promise<void> {
    const { method = '', url: path = '', headers } = req;
    const { host = '', authorization, via } = headers;
    this.requests.push({
      method,
      host,
      path,
      authorization,
      via,
      get status() {
        return res.headersSent ? res.statusCode : 0;
      },
    });
    if (this.latencyMs > 0) await delay(this.latencyMs);
    const line = `${method} ${host}${path}`;
    const handlers = this.handlers.filter((entry) => matches(entry.match, line) && entry.times-- > 0);
    const next = (change?: Change): unknown => {
      const handler = handlers.shift()?.handler;
      return handler ? handler(req, res, (other) => next(other ?? change), change) : this.answer(req, res, change);
    };
    await next();
  }

  private async answer(req: IncomingMessage, res: ServerResponse, change?: Change): Promise<void> {
    const found = this.answers.get(`${req.headers.host}${req.url?.split('?')[0]}`) ?? { status: 404 };
    const { status = 200, headers = {}, body: content = Buffer.alloc(0) }: Answer = found;
    const body = Buffer.isBuffer(content) ? content : await content();
    const [, start, end] = /^bytes=(\d+)-(\d*)$/.exec(req.headers.range ?? '') ?? [];
    const part = start ? body.subarray(Number(start), end ? Number(end) + 1 : body.length) : body;
    res.statusCode = start ? 206 : status;
    res.setHeader('accept-ranges', 'bytes');
    if (start) res.setHeader('content-range', `bytes ${start}-${Number(start) + part.length - 1}/${body.length}`);
    if (status !== 204 && !res.hasHeader('transfer-encoding')) res.setHeader('content-length', part.length);
    for (const [name, value] of Object.entries(headers)) res.setHeader(name, value);
    if (req.method === 'HEAD') return void res.end();
    await send(res, part, change);
  }
}

/** Sends a body, or what `change` makes of it. Also resolves when the connection ends early. */
export async function send(res: ServerResponse, body: Buffer, change?: Change): Promise<void> {
  await pipeline(Readable.from(change?.(body, res) ?? inChunks(body)), res).catch(() => {});
}

/** Cuts the connection after so many bytes of the body. */
export function cutAfter(bytes: number): Handler {
  return (_req, _res, next) =>
    next(async function* (body, res) {
      yield* inChunks(body.subarray(0, bytes));
      if (bytes < body.length) res.socket?.destroySoon();
    });
}

/** Sends a body with one wrong bit in its middle. */
export const wrongBit: Handler = (_req, _res, next) => {
  next((body) => {
    const wrong = Buffer.from(body);
    wrong.writeUInt8(wrong.readUInt8(body.length >> 1) ^ 1, body.length >> 1);
    return inChunks(wrong);
  });
};

/** Sends a body evenly over so many milliseconds. */
export function over(ms: number): Handler {
  return (_req, _res, next) =>
    next(async function* (body) {
      for (const chunk of inChunks(body, Math.ceil((body.length * 20) / ms))) {
        yield chunk;
        await delay(20);
      }
    });
}

/** Answers with a status and nothing else. */
export function status(code: number, headers: Record<string, string> = {}): Handler {
  return (_req, res) => res.writeHead(code, headers).end();
}

function* inChunks(body: Buffer, size = 256 * 1024) {
  for (let start = 0; start < body.length; start += size) yield body.subarray(start, start + size);
}

function matches(match: Match, line: string): boolean {
  return typeof match === 'string' ? line.includes(match) : match.test(line);
}

/** Packs one program. */
export function tarball(path: string, program: string | Buffer, level = 6): Buffer {
  const content = Buffer.from(program);
  const header = new Header({ path, mode: 0o755, size: content.length, type: 'File', mtime: new Date(0) });
  const block = Buffer.alloc(512);
  header.encode(block);
  return gzipSync(Buffer.concat([block, content, Buffer.alloc(1024 + (-content.length & 511))]), { level });
}

/** The same bytes for the same size, which cannot be compressed. */
function noise(size: number): Buffer {
  return createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16)).update(Buffer.alloc(size));
}

const signatures = new Map<string, Promise<Buffer>>();

/** Signs a text once, with the key of this run. */
export function sign(text: string): Promise<Buffer> {
  return remember(signatures, text, async () => {
    const openpgp = await import('openpgp');
    const armoredKey = readFileSync(join(inject('identity'), 'secret-key.asc'), 'utf8');
    const signingKeys = await openpgp.readPrivateKey({ armoredKey });
    const message = await openpgp.createMessage({ binary: Buffer.from(text) });
    return Buffer.from(await openpgp.sign({ message, signingKeys, detached: true, format: 'binary' }));
  });
}
