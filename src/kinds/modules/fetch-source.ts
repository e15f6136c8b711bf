import { createHash } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join, posix } from 'node:path';
import { hasCode, LarderError } from '../../common/errors.ts';
import { DiskFiles } from '../../storage/files.ts';
import { isPublicRegistry } from '../../terraform/sources.ts';
import type { Workspace } from '../../upstream/archives/module-packer.ts';
import type { Layout } from '../../upstream/archives/repack.ts';
import { createCounter, findFormat } from '../../upstream/archives/unpack.ts';
import { readTrees, type Tree, writeTrees } from '../../upstream/git/checkout.ts';
import { fetchRevision } from '../../upstream/git/fetch.ts';
import { type RemoteOptions, type Rights, settingsOf } from '../../upstream/git/remote.ts';
import type { UpstreamClient } from '../../upstream/http-client.ts';
import type { SecretPaths } from '../../upstream/network/secret-paths.ts';
import {
  type ModulePackage,
  type ModuleSource,
  parseLocation,
  readLocationHeader,
} from '../../upstream/registry/module-source.ts';
import type { Upstream } from '../../upstream/upstream.ts';

const ARCHIVE_NAME = /\.(?:zip|tar|gz|tgz|xz|txz|bz2|tbz2)$/;
const MAX_PAGES = 10;
const MAX_PAGE_LENGTH = 1024 * 1024;
const MEASURE_EVERY_MS = 500;

interface FetchOptions extends Workspace {
  readonly client: UpstreamClient;
  /** The registry of the module. */
  readonly upstream: Upstream;
  readonly hosts: RemoteOptions['hosts'];
}

/**
 * Fetches the files of a module for `Packer.pack`. Modules may share a repository, so its layout does not depend on the
 * subdirectory.
 * @throws UPSTREAM_UNREACHABLE, UPSTREAM_REFUSED, UPSTREAM_INVALID, NOT_FOUND, INTEGRITY, SEALED
 */
export async function fetchModule(first: ModulePackage, options: FetchOptions): Promise<Layout> {
  const { scratch, signal, hosts, upstream } = options;
  let location = first;
  for (let pages = 0; pages <= MAX_PAGES; pages += 1) {
    const { source, subdir, needsToken } = location;
    const onlySubdir = pages > 0; // if a web page named the source, the CLIs install only its subdirectory
    if ('git' in source) {
      const rightsFor = (url: URL): Rights => rightsOf(upstream, hosts, url);
      const trees = await fetchTrees(new URL(source.git), source.ref, { ...options, rightsFor });
      await writeTrees(trees, join(scratch, 'files'), signal);
      return { subdir: onlySubdir ? subdir : '', stripTop: false, onlySubdir };
    }
    const url = new URL(source.archive);
    const failure = await download(url, source.checksum, needsToken, options).catch((error: Error) => error);
    const isNoArchive = failure
      ? hasCode(failure, 'NOT_FOUND', 'UPSTREAM_INVALID')
      : !(await findFormat(join(scratch, 'archive')));
    const next = isNoArchive && !ARCHIVE_NAME.test(url.pathname) && (await readPage(url, options));
    if (!next && failure) throw failure;
    if (!next) return { subdir, stripTop: source.stripTop, onlySubdir };
    location = onlySubdir ? { ...next, subdir: posix.join(next.subdir, subdir) } : next;
  }
  throw new RangeError(`it leads through more than ${MAX_PAGES} pages`);
}

export function urlOf(source: ModuleSource): URL {
  return new URL('git' in source ? source.git : source.archive);
}

/** Names a source without its query and the ticket of a download link, which are secrets. */
export function nameOf(source: ModuleSource, secrets: SecretPaths): string {
  const url = urlOf(source);
  return url.host + secrets.safePath(url);
}

/**
 * Returns whether the modules of a registry may use a git host's credentials, and reach private addresses. Those of a
 * public registry get no credentials by default, because anyone can publish one and name any repository as its source.
 */
export function rightsOf(
  { hostname, privateNetwork }: Pick<Upstream, 'hostname' | 'privateNetwork'>,
  hosts: RemoteOptions['hosts'],
  url: Pick<URL, 'host'>,
): Rights {
  const isListed = settingsOf(hosts, url).registries?.includes(hostname) ?? !isPublicRegistry(hostname);
  const warning = isPublicRegistry(hostname)
    ? '; do not add it, because anybody could then publish a module there that names your private repositories'
    : '';
  const hint = `modules of ${hostname} get credentials only if git.${url.host}.registries names it${warning}`;
  return { privateNetwork, withheld: isListed ? undefined : hint };
}

/** Fetches a commit with its submodules. Git has no limit for what it receives, so its files are measured meanwhile. */
export async function fetchTrees(
  url: URL,
  ref: string | undefined,
  options: Workspace & RemoteOptions,
): Promise<Tree[]> {
  const { scratch, limits } = options;
  const tooLarge = new AbortController();
  const signal = AbortSignal.any([options.signal, tooLarge.signal]);
  const measure = async (): Promise<void> => {
    let bytes = 0;
    for await (const { path, size } of new DiskFiles(scratch, scratch).walk('.'))
      if (path.includes('/objects/')) bytes += size;
    if (bytes > limits.download) tooLarge.abort(downloadError(options));
  };
  const timer = setInterval(() => measure().catch(() => {}), MEASURE_EVERY_MS);
  try {
    return await readTrees(url, ref, {
      open: (url, ref) => fetchRevision(url, ref, { ...options, signal }),
      count: createCounter(limits),
      scratch,
      signal,
    });
  } finally {
    clearInterval(timer);
    await measure();
    tooLarge.signal.throwIfAborted();
  }
}

async function download(
  url: URL,
  checksum: string | undefined,
  needsToken: boolean | undefined,
  options: FetchOptions,
): Promise<undefined> {
  const { client, upstream, scratch, limits, signal } = options;
  const [kind = 'sha256', expected] = checksum?.split(':') ?? [];
  const hash = createHash(kind);
  const receive = async function* (): AsyncGenerator<Uint8Array> {
    const { body, size = 0 } = await client.open(upstream, url, 0, signal, needsToken);
    let bytes = 0;
    for await (const chunk of body) {
      bytes += chunk.length;
      if (Math.max(size, bytes) > limits.download) throw downloadError(options);
      hash.update(chunk);
      yield chunk;
    }
  };
  await writeFile(join(scratch, 'archive'), receive());
  if (expected && hash.digest('hex') !== expected)
    throw new LarderError(
      'INTEGRITY',
      `${url.host}${client.network.secrets.safePath(url)} does not have the ${kind} that its registry names`,
    );
}

function downloadError({ limits }: Workspace): RangeError {
  return new RangeError(`its download has more than ${limits.download} bytes (modules.limits.download)`);
}

/**
 * Returns the location that a web page names, if it names one.
 * @see https://opentofu.org/docs/language/modules/sources/#http-urls
 */
async function readPage(url: URL, { client, upstream, signal }: FetchOptions): Promise<ModulePackage | undefined> {
  const page = new URL(`${url.href}${url.search ? '&' : '?'}terraform-get=1`);
  const { headers, body } = await client.fetch(upstream, page, { signal });
  let html = '';
  for await (const chunk of body) {
    html += chunk;
    if (html.length > MAX_PAGE_LENGTH) break;
  }
  const tag = html.match(/<meta\s[^<>]*>/gi)?.find((tag) => /\sname=["']?terraform-get\b/i.test(tag));
  const text = readLocationHeader(headers) ?? /\scontent=["']([^"']*)/i.exec(tag ?? '')?.[1]?.replaceAll('&amp;', '&');
  if (typeof text !== 'string') return undefined;
  const location = parseLocation(text, page);
  if ('source' in location) return location;
  throw new LarderError(
    'NOT_MIRRORED',
    `${url.host}${client.network.secrets.safePath(url)} leads to s3, gcs, hg or oci, which cannot be mirrored`,
  );
}
