import { createHash } from 'node:crypto';
import { type Response, Router } from 'express';
import { LRUCache } from 'lru-cache';
import { archiveName, type Program } from '../../address/archive.ts';
import { parseVersion, type Version } from '../../address/version.ts';
import { LarderError } from '../../common/errors.ts';
import { upTo } from '../../common/remember.ts';
import { clientOf } from '../../http/access.ts';
import { sendArtifact, sendJson } from '../../http/send.ts';
import type { Policy } from '../../policy/rules/policy.ts';
import type { Files } from '../../storage/files.ts';
import { ociPath } from './layout.ts';
import type { ArchiveFile, MirroredProvider } from './mirrored-provider.ts';
import { archiveIn, type OpenProvider, type ProviderParams, programIn } from './params.ts';

/** The first part of the name of every OCI repository here. */
const PREFIX = 'providers';
const REPOSITORY = `/${PREFIX}/:hostname/:namespace/:type`;
const ARTIFACT = 'application/vnd.opentofu.provider';
/** The empty descriptor of the OCI specification, which an artifact has where an image has its configuration. */
const EMPTY = { mediaType: 'application/vnd.oci.empty.v1+json', digest: digestOf('{}'), size: 2, data: 'e30=' };

/** The file of a digest in the store, and what it holds: a manifest, or the name of an archive. */
type Entry = readonly [file: string, text: string];

/**
 * Providers as read-only OCI artifacts, for OpenTofu's `oci_mirror`. A version is a tag, and its layers are the
 * registry's archives. After the tag, clients request manifests and layers by digest, perhaps at another replica. So
 * each digest has a file in the store that says what it stands for.
 * @see https://opentofu.org/docs/cli/oci_registries/provider-mirror/
 */
export function ociRegistry(open: OpenProvider, files: Files, policy: Policy): Router {
  const router = Router();
  /** Holds the files that could not be written, so that clients are served while the store is full or down. */
  const unwritten = new LRUCache<string, string>(upTo(10_000));
  /** The indexes whose files this process has found intact or has written, by path. */
  const published = new LRUCache<string, true>(upTo(10_000));

  /** Reads what a digest stands for. @throws NOT_FOUND, STORAGE */
  const find = async (provider: MirroredProvider, path: string): Promise<string> => {
    const file = ociPath(provider.address, path);
    const text = /^\w+\/sha256:[0-9a-f]{64}$/.test(path) && (unwritten.get(file) ?? (await files.readText(file)));
    if (text && (path.startsWith('blobs/') ? text.endsWith('.zip') : path === `manifests/${digestOf(text)}`))
      return text;
    if (typeof text === 'string') {
      published.clear();
      throw new LarderError('STORAGE', `${file} is damaged`, {
        hint: 'try again: a request for its tag writes it anew',
      });
    }
    throw new LarderError('NOT_FOUND', `${provider.address} has no ${path.slice(0, 100)}`);
  };

  /** Returns a manifest by its digest, if the client may have the version of the archives that it leads to. */
  const findManifest = async (provider: MirroredProvider, params: ProviderParams, digest: string): Promise<string> => {
    const text = await find(provider, `manifests/${digest}`);
    const { manifests: [target] = [], layers: [layer] = [] }: Record<string, { digest: string }[]> = JSON.parse(text);
    if (target) await findManifest(provider, params, target.digest);
    if (!layer) return text;
    const { version } = archiveIn({ ...params, file: await find(provider, `blobs/${layer.digest}`) });
    await provider.checkWithCooldown(version);
    return text;
  };

  /** Stores the index of a version and all that it refers to. Returns the index. */
  const publish = async (provider: MirroredProvider, version: Version): Promise<string> => {
    const [index, others] = describe(provider.address, version, await provider.archives(version));
    const [indexFile, indexText] = index;
    const write = ([file, text]: Entry) => files.writeText(file, text);
    const mend = async ([file, text]: Entry): Promise<void> => {
      if ((await files.readText(file)) !== text) await files.writeText(file, text);
    };
    try {
      const isStored = (await files.size(indexFile)) !== undefined;
      if (isStored && published.has(indexFile)) return indexText;
      const store = isStored ? mend : write;
      await Promise.all(others.map(store));
      await store(index); // last, because a stored index means that all other files are stored
      published.set(indexFile, true);
    } catch {
      for (const [file, text] of [index, ...others]) unwritten.set(file, text);
    }
    return indexText;
  };

  router.get('/', (_req, res) => {
    const client = clientOf(res);
    if (policy.admits(client)) return void res.json({});
    if (client.refusal) throw client.refusal;
    throw new LarderError('UNAUTHENTICATED', 'this mirror needs a token', { hint: 'send it as the password' });
  });

  router.get<ProviderParams>(`${REPOSITORY}/tags/list`, async (req, res) => {
    const provider = await open(res, programIn(req.params));
    const { value, stale } = await provider.offer();
    const tags = value.versions.map(({ version }) => version.replace('+', '_')).sort();
    sendJson(req, res, { name: `${PREFIX}/${provider.address}`, tags }, stale);
  });

  router.get<ProviderParams & { reference: string }>(`${REPOSITORY}/manifests/:reference`, async (req, res) => {
    const provider = await open(res, programIn(req.params));
    const { reference } = req.params;
    const text = reference.includes(':')
      ? await findManifest(provider, req.params, reference)
      : await publish(provider, parseVersion(reference.replace('_', '+')));
    res.set({ 'Content-Type': JSON.parse(text).mediaType, 'Docker-Content-Digest': digestOf(text) });
    res.send(Buffer.from(text)); // Express adds a charset to the type of a text
  });

  router.get<ProviderParams & { digest: string }>(`${REPOSITORY}/blobs/:digest`, async (req, res) => {
    const provider = await open(res, programIn(req.params));
    const { digest } = req.params;
    if (digest === EMPTY.digest) return void res.set('Docker-Content-Digest', digest).send(Buffer.from('{}'));
    const { version, build } = archiveIn({ ...req.params, file: await find(provider, `blobs/${digest}`) });
    const archive = await provider.findArchive(version, build);
    if (archive.sha256 && digest !== `sha256:${archive.sha256}`)
      throw new LarderError('NOT_FOUND', `${provider.address} ${version} was published again with other bytes`);
    res.set('Docker-Content-Digest', digest);
    await sendArtifact(req, res, archive);
  });

  return router;
}

/** Returns the index of a version, and all that it refers to. The same archives give the same bytes. */
function describe(program: Program, version: Version, archives: ArchiveFile[]): [index: Entry, others: Entry[]] {
  const others: Entry[] = [];
  const manifests = archives.map(({ build, sha256, size }) => {
    const layer = { mediaType: 'archive/zip', digest: `sha256:${sha256}`, size };
    const { text, ...target } = manifestOf('manifest', `${ARTIFACT}-target`, { config: EMPTY, layers: [layer] });
    others.push([ociPath(program, `blobs/${layer.digest}`), archiveName({ program, version, build })]);
    others.push([ociPath(program, `manifests/${target.digest}`), text]);
    const [os, architecture] = build.split('_');
    return { ...target, platform: { architecture, os } };
  });
  const { digest, text } = manifestOf('index', ARTIFACT, { manifests });
  return [[ociPath(program, `manifests/${digest}`), text], others];
}

/** Returns the text of a manifest and its descriptor. */
function manifestOf(kind: 'index' | 'manifest', artifactType: string, content: object) {
  const mediaType = `application/vnd.oci.image.${kind}.v1+json`;
  const text = JSON.stringify({ schemaVersion: 2, mediaType, artifactType, ...content });
  return { mediaType, artifactType, digest: digestOf(text), size: text.length, text };
}

function digestOf(text: string): string {
  return `sha256:${createHash('sha256').update(text).digest('hex')}`;
}

/** Sends an error in the format of the OCI distribution specification. */
export function sendToOci(res: Response, status: number, message: string): void {
  const code =
    { 400: 'NAME_INVALID', 401: 'UNAUTHORIZED', 403: 'DENIED', 404: 'NAME_UNKNOWN', 410: 'DENIED' }[status] ??
    'UNKNOWN';
  res.set('WWW-Authenticate', 'Basic realm="Larder"'); // without this header, OCI clients send no token
  res.status(status).json({ errors: [{ code, message }] });
}
