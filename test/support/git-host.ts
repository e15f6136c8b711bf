import { execFileSync, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { buffer, json } from 'node:stream/consumers';
import { type Handler, send } from './registry.ts';

/** Repositories in a temporary directory, and a handler that serves them over HTTP with git's own server program. */
export class GitRepositories {
  readonly root = mkdtempSync(join(tmpdir(), 'git-host-'));
  private readonly largeFiles = new Map<string, Buffer>();

  /**
   * Commits files to a repository such as `acme/net.git`, which is created when there is none. `-> TARGET` makes a link,
   * `submodule URL COMMIT` a submodule. @returns the commit
   */
  commit(repository: string, files: Record<string, string>, tag?: string): string {
    const directory = join(this.root, repository);
    const git = (...args: string[]) =>
      execFileSync('git', ['-c', 'user.name=test', '-c', 'user.email=test@example.test', ...args], {
        cwd: directory,
        env: { ...process.env, GIT_CONFIG_NOSYSTEM: '1', GIT_CONFIG_GLOBAL: '/dev/null' },
        encoding: 'utf8',
        stdio: ['ignore', 'pipe', 'ignore'],
      }).trim();
    mkdirSync(directory, { recursive: true });
    git('init', '--quiet', '--initial-branch=main');
    for (const [path, content] of Object.entries(files)) {
      const file = join(directory, path);
      const [kind, target = '', commit] = content.split(' ');
      mkdirSync(kind === 'submodule' ? file : dirname(file), { recursive: true });
      if (kind === '->') symlinkSync(target, file);
      else if (kind === 'submodule') {
        git('config', '--file=.gitmodules', `submodule.${path}.path`, path);
        git('config', '--file=.gitmodules', `submodule.${path}.url`, target);
        git('update-index', '--add', '--cacheinfo', `160000,${commit},${path}`);
      } else writeFileSync(file, content);
    }
    git('add', '--all');
    git('commit', '--quiet', '--message=test');
    if (tag) git('tag', tag);
    return git('rev-parse', 'HEAD');
  }

  /** Publishes a file of Git LFS and returns its pointer. */
  pointer(content: string): string {
    const oid = createHash('sha256').update(content).digest('hex');
    this.largeFiles.set(oid, Buffer.from(content));
    return `version https://git-lfs.github.com/spec/v1\noid sha256:${oid}\nsize ${Buffer.byteLength(content)}\n`;
  }

  readonly serve: Handler = async (req, res, _next, change) => {
    const { pathname, search } = new URL(req.url ?? '/', 'https://localhost');
    const [, lfs, name = ''] = /^(.*\/info\/lfs\/objects)\/(\w+)$/.exec(pathname) ?? [];
    if (lfs && name !== 'batch') return send(res, this.largeFiles.get(name) ?? Buffer.alloc(0), change);
    if (lfs) {
      const asked = (await json(req)) as { objects: { oid: string }[] };
      const objects = asked.objects.map((object) => ({
        ...object,
        actions: { download: { href: `https://${req.headers.host}${lfs}/${object.oid}` } },
      }));
      return res.setHeader('content-type', 'application/vnd.git-lfs+json').end(JSON.stringify({ objects }));
    }
    const backend = spawn('git', ['http-backend'], {
      env: {
        ...process.env,
        GIT_PROJECT_ROOT: this.root,
        GIT_HTTP_EXPORT_ALL: '1',
        GIT_PROTOCOL: String(req.headers['git-protocol'] ?? ''),
        HTTP_CONTENT_ENCODING: String(req.headers['content-encoding'] ?? ''),
        REQUEST_METHOD: req.method,
        PATH_INFO: decodeURIComponent(pathname),
        QUERY_STRING: search.slice(1),
        CONTENT_TYPE: req.headers['content-type'],
      },
      stdio: ['pipe', 'pipe', 'ignore'],
    });
    req.pipe(backend.stdin.on('error', () => {}));
    const output = await buffer(backend.stdout);
    const end = output.indexOf('\r\n\r\n');
    for (const [, name = '', value = ''] of output.toString('latin1', 0, end).matchAll(/^(.+?): (.*)/gm)) {
      if (name === 'Status') res.statusCode = Number.parseInt(value, 10);
      else res.setHeader(name, value);
    }
    await send(res, output.subarray(end + 4), change);
  };

  remove(): void {
    rmSync(this.root, { recursive: true, force: true });
  }
}

/** Answers as a host does for a renamed repository. @param url its new address */
export function movedTo(url: string): Handler {
  return (req, res) => res.writeHead(301, { location: req.url?.replace(/^.*(?=\/info\/)/, url) }).end();
}
