import { execFileSync, spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { type Handler, send } from './registry.ts';

/** Repositories in a temporary directory, and a handler that serves them over HTTP with git's own server program. */
export class GitRepositories {
  readonly root = mkdtempSync(join(tmpdir(), 'git-host-'));

  /**
   * Commits files to a repository such as `acme/net.git`, which is created when there is none. `-> TARGET` makes a link,
   * `submodule URL COMMIT` a submodule. @returns the commit
   */
  commit(repository: string, files: Record<string, string>, tag?: string): string {
    const directory = join(this.root, repository);
    const git = (...args: string[]) =>
      execFileSync('git', ['-c', 'user.name=test', '-c', 'user.email=test@example.test', ...args], {
        cwd: directory,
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

  readonly serve: Handler = async (req, res, _next, change) => {
    const { pathname, search } = new URL(req.url ?? '/', 'https://localhost');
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
