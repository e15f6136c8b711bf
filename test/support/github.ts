/**
 * A stand-in for GitHub's releases, on the server of `Registry`. Its fields, headers and redirects have the shapes of the
 * recordings in octokit/fixtures and tofuutils/tenv. The names of files, and of the programs in archives, are those of
 * Terragrunt's release scripts and of aquaproj/aqua-registry.
 * @see https://docs.github.com/en/rest/releases
 * @see https://docs.github.com/en/rest/using-the-rest-api/rate-limits-for-the-rest-api
 */
import { hash } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { join } from 'node:path';
import { inject } from 'vitest';
import { compareVersions } from '../../src/address/version.ts';
import { type Registry, sign, tarball } from './registry.ts';
import { zip } from './zip.ts';

export const GITHUB_TOKEN = 'ghp_secret-for-the-api';

const PLATFORMS = ['linux_amd64', 'linux_arm64', 'darwin_arm64', 'windows_amd64'];
const DOCUMENTATION = 'https://docs.github.com/rest';
const FILE_HOST = 'release-assets.githubusercontent.com';
const REPOSITORIES = {
  terragrunt: 'gruntwork-io/terragrunt',
  tflint: 'terraform-linters/tflint',
  'terraform-docs': 'terraform-docs/terraform-docs',
  trivy: 'aquasecurity/trivy',
};

export interface ReleaseOptions {
  /** Years ago by default. */
  published?: Date;
  /** When its files were uploaded; by default when it was published. */
  uploaded?: Date;
  draft?: boolean;
  prerelease?: boolean;
  /** False for a release from before GitHub had digests. */
  digests?: boolean;
  /** The name of a checksum file to add. */
  checksums?: string | false;
  /** Adds a signature of the checksum file by `key.asc` of the tests, with an ending such as `.sig`. */
  signature?: string;
}

export interface ToolOptions extends ReleaseOptions {
  platforms?: string[];
  /** By default a shell script that prints the name of the tool and its version. */
  program?: Buffer | string;
}

interface Release {
  tag_name: string;
  draft: boolean;
  prerelease: boolean;
  assets: { id: number; name: string }[];
}

/** Returns the setting `tools` for a Larder that trusts the stand-in. */
export function toolSettings(releases: unknown[], github = {}) {
  return { releases, github: { ca: join(inject('identity'), 'ca.pem'), ...github } };
}

/** Answers for api.github.com until the end of the test or the test file. `registry.on` and `count` work as usual. */
export class GitHub {
  /** How many requests the API still answers. */
  remaining = Number.POSITIVE_INFINITY;
  /** When the rate limit ends. */
  resetAt = new Date(Date.now() + 3_600_000);
  /** Repositories that only `GITHUB_TOKEN` shows. Add one before it has releases. */
  readonly private = new Set<string>();
  /** By repository, the newest first. */
  private readonly releases = new Map<string, Release[]>();
  /** The name that a repository has now, by its earlier names. */
  private readonly moves = new Map<string, string>();
  /** The repositories by their IDs, under which GitHub links pages and redirects old names. */
  private readonly ids: string[] = [];
  private lastId = 0;

  constructor(private readonly registry: Registry) {
    registry.on(/^GET api\.github\.com\//, (req, res) => this.answer(req, res));
    registry.on(/^GET github\.com\/[^/]+\/[^/]+\/releases\/download\//, (req, res, next) => {
      const [, owner, name, , , tag, file] = (req.url ?? '').split('/').map(decodeURIComponent);
      const repository = `${owner}/${name}`.toLowerCase();
      const moved = this.moves.get(repository);
      if (moved)
        return res.writeHead(301, { location: `https://github.com/${moved}/releases/download/${tag}/${file}` }).end();
      const release = this.releases.get(repository)?.find((each) => each.tag_name === tag && !each.draft);
      const asset = !this.private.has(repository) && release?.assets.find((each) => each.name === file);
      return asset ? redirect(res, asset) : next(); // `registry.cli` publishes OpenTofu at this host
    });
  }

  /**
   * Publishes a version with the tag `vVERSION`, and with the names that the tool's real files have. Returns them by name.
   * @param tool a short name, `terraform-linters/tflint-ruleset-NAME`, or any other repository
   */
  async tool(tool: string, version: string, options: ToolOptions = {}): Promise<Map<string, Buffer>> {
    const repository = REPOSITORIES[tool] ?? tool;
    const name = repository.split('/')[1];
    const { platforms = PLATFORMS, program = `#!/bin/sh\necho ${name} ${version}\n` } = options;
    const files: Record<string, Buffer> = {};
    for (const platform of platforms) {
      const [os, arch] = platform.split('_');
      const exe = os === 'windows' ? '.exe' : '';
      const zipped = () => zip({ [name + exe]: program });
      const add = (stem: string) => {
        files[stem + (exe ? '.zip' : '.tar.gz')] = exe ? zipped() : tarball(name, program);
      };
      if (name === 'terragrunt') {
        const bare = `terragrunt_${platform}${exe}`;
        files[bare] = Buffer.from(program);
        if (compareVersions(version, '0.93.6') < 0) continue;
        files[`${bare}.tar.gz`] = tarball(bare, program);
        files[`${bare}.zip`] = zip({ [bare]: program });
      } else if (name === 'infracost') {
        const stem = `infracost-${os}-${arch}`;
        const onWindows = arch === 'amd64' ? 'infracost.exe' : `infracost-${arch}.exe`;
        const archive = tarball(exe ? onWindows : stem, program);
        files[`${stem}.tar.gz`] = archive;
        files[`${stem}.tar.gz.sha256`] = Buffer.from(`${hash('sha256', archive)}  ${stem}.tar.gz\n`);
      } else if (name.startsWith('tflint')) files[`${name}_${platform}.zip`] = zipped();
      else if (name === 'terraform-docs') add(`terraform-docs-v${version}-${os}-${arch}`);
      else if (name !== 'trivy') add(`${name}_${version}_${platform}`);
      else {
        const system = { linux: 'Linux', darwin: 'macOS' }[os] ?? os;
        add(`trivy_${version}_${system}-${arch === 'amd64' ? '64bit' : arch.toUpperCase()}`);
      }
    }
    const usual = name.startsWith('tflint') ? 'checksums.txt' : `${name}_${version}_checksums.txt`;
    const checksums = {
      terragrunt: 'SHA256SUMS',
      infracost: false,
      'terraform-docs': `terraform-docs-v${version}.sha256sum`,
    }[name];
    return this.release(repository, `v${version}`, files, { checksums: checksums ?? usual, ...options });
  }

  /** Publishes a release with any files, in place of an earlier one with this tag. Returns all its files by name. */
  async release(
    repository: string,
    tag: string,
    contents: Record<string, Buffer | string>,
    options: ReleaseOptions = {},
  ): Promise<Map<string, Buffer>> {
    const { published = new Date('2020-01-02T03:04:05Z'), uploaded = published, checksums, signature } = options;
    const { draft = false, prerelease = false, digests = true } = options;
    const files = new Map(Object.entries(contents).map(([name, content]) => [name, Buffer.from(content)]));
    if (checksums) {
      const sums = Array.from(files, ([name, bytes]) => `${hash('sha256', bytes)}  ${name}\n`).join('');
      files.set(checksums, Buffer.from(sums));
      if (signature) files.set(checksums + signature, await sign(sums));
    }
    const api = `https://api.github.com/repos/${repository}/releases`;
    const assets = Array.from(files, ([name, bytes]) => {
      const id = ++this.lastId;
      this.registry.serve(`https://${FILE_HOST}/${id}/${name}`, bytes);
      return {
        id,
        name,
        label: '',
        content_type: 'application/octet-stream',
        state: 'uploaded',
        size: bytes.length,
        digest: digests ? `sha256:${hash('sha256', bytes)}` : null,
        created_at: timeOf(uploaded),
        updated_at: timeOf(uploaded),
        url: `${api}/assets/${id}`,
        browser_download_url: `https://github.com/${repository}/releases/download/${tag}/${name}`,
      };
    });
    const dates = { created_at: timeOf(published), published_at: draft ? null : timeOf(published) };
    const id = ++this.lastId;
    const urls = {
      url: `${api}/${id}`,
      assets_url: `${api}/${id}/assets`,
      html_url: `https://github.com/${repository}/releases/tag/${tag}`,
    };
    const release = { ...urls, id, tag_name: tag, name: tag, draft, prerelease, ...dates, assets };
    const all = this.releases.get(repository) ?? [];
    const index = all.findIndex((each) => each.tag_name === tag);
    this.releases.set(repository, index < 0 ? [release, ...all] : all.with(index, release));
    return files;
  }

  remove(repository: string, tag: string): void {
    const path = REPOSITORIES[repository] ?? repository;
    this.releases.set(path, this.releases.get(path)?.filter((each) => each.tag_name !== tag) ?? []);
  }

  /** Renames or transfers a repository. Its old name redirects from then on. */
  move(repository: string, to: string): void {
    const text = JSON.stringify(this.releases.get(repository));
    this.releases.set(to, JSON.parse(text.replaceAll(`/${repository}/`, `/${to}/`)));
    this.releases.delete(repository);
    for (const [old, current] of this.moves) if (current === repository) this.moves.set(old, to);
    this.moves.set(repository, to);
  }

  private idOf(repository: string): number {
    if (!this.ids.includes(repository)) this.ids.push(repository);
    return this.ids.indexOf(repository);
  }

  private answer(req: IncomingMessage, res: ServerResponse): unknown {
    const url = new URL(`https://api.github.com${req.url}`);
    const { authorization, accept, 'if-none-match': known } = req.headers;
    const hasToken = authorization === `Bearer ${GITHUB_TOKEN}`;
    const limit = hasToken ? 5_000 : 60;
    const reset = Math.ceil(this.resetAt.getTime() / 1_000);
    const send = (status: number, document: unknown, headers = {}) => {
      const body = JSON.stringify(document);
      const etag = `W/"${hash('sha256', body)}"`;
      const isSame = status === 200 && known === etag;
      // "Not modified" is free only with a token.
      if (url.pathname !== '/rate_limit' && !(isSame && hasToken)) this.remaining = Math.max(0, this.remaining - 1);
      const remaining = Math.min(this.remaining, limit);
      const rate = { 'x-ratelimit-limit': limit, 'x-ratelimit-remaining': remaining, 'x-ratelimit-reset': reset };
      res.writeHead(isSame ? 304 : status, {
        'content-type': 'application/json; charset=utf-8',
        etag,
        ...rate,
        ...headers,
      });
      res.end(isSame ? undefined : body);
    };
    if (authorization && !hasToken) return send(401, { message: 'Bad credentials' });
    if (url.pathname === '/rate_limit')
      return send(200, { resources: { core: { limit, remaining: Math.min(this.remaining, limit), reset } } });
    if (this.remaining === 0) return send(403, { message: 'API rate limit exceeded for 203.0.113.7.' });

    const path = /^\/(?:repos\/([^/]+\/[^/]+)|repositories\/(\d+))(.*)$/.exec(decodeURIComponent(url.pathname));
    const [, name, id, rest] = path ?? [];
    const repository = name?.toLowerCase() ?? this.ids[Number(id)] ?? '';
    const moved = this.moves.get(repository);
    if (moved) {
      const location = `https://api.github.com/repositories/${this.idOf(moved)}${rest}${url.search}`;
      return send(301, { message: 'Moved Permanently', url: location, documentation_url: DOCUMENTATION }, { location });
    }
    const isPrivate = this.private.has(repository);
    const all = isPrivate && !hasToken ? undefined : this.releases.get(repository);
    if (!all) return send(404, { message: 'Not Found' });
    if (rest === '') return send(200, { id: this.idOf(repository), full_name: repository, private: isPrivate });
    if (rest === '/releases') {
      const shown = all.filter(({ draft }) => hasToken || !draft);
      const size = Math.min(Number(url.searchParams.get('per_page') ?? 30), 100);
      const [page, last] = [Number(url.searchParams.get('page') ?? 1), Math.ceil(shown.length / size)];
      if (page * size > 1_000) return send(422, { message: 'Only the first 1000 results are available.' });
      const link = (number: number, rel: string) =>
        `<https://api.github.com/repositories/${this.idOf(repository)}/releases?per_page=${size}&page=${number}>; rel="${rel}"`;
      const later = page < last ? [link(page + 1, 'next'), link(last, 'last')] : [];
      const relations = page > 1 ? [link(page - 1, 'prev'), ...later, link(1, 'first')] : later;
      const links = relations.length > 0 ? { link: relations.join(', ') } : {};
      return send(200, shown.slice((page - 1) * size, page * size), links);
    }
    const asset = all.flatMap(({ assets }) => assets).find(({ id }) => rest === `/releases/assets/${id}`);
    if (asset) return accept === 'application/octet-stream' ? redirect(res, asset) : send(200, asset);
    const release = all.find(
      ({ tag_name, draft, prerelease }) =>
        !draft && (rest === `/releases/tags/${tag_name}` || (rest === '/releases/latest' && !prerelease)),
    );
    return release ? send(200, release) : send(404, { message: 'Not Found' });
  }
}

function redirect(res: ServerResponse, { id, name }): void {
  res.writeHead(302, { location: `https://${FILE_HOST}/${id}/${name}?sig=signature-of-the-link` }).end();
}

function timeOf(date: Date): string {
  return date.toISOString().replace(/\.\d+Z$/, 'Z');
}
