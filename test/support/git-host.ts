import { execFileSync, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { buffer, json } from 'node:stream/consumers';
import { type Handler, send } from './registry.ts';

/** Keeps the git configuration of the developer and of the machine out of the tests. */
const WITHOUT_CONFIGURATION = { GIT_CONFIG_NOSYSTEM: '1', GIT_CONFIG_GLOBAL: '/dev/null' };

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
    const commands = existsSync(join(directory, '.git'))
      ? []
      : [['init', '--quiet', '--initial-branch=main', '--template=']];
    mkdirSync(directory, { recursive: true });
    for (const [path, content] of Object.entries(files)) {
      const file = join(directory, path);
      const [kind, target = '', commit] = content.split(' ');
      mkdirSync(kind === 'submodule' ? file : dirname(file), { recursive: true });
      if (kind === '->') symlinkSync(target, file);
      else if (kind === 'submodule') {
        commands.push(['config', '--file=.gitmodules', `submodule.${path}.path`, path]);
        commands.push(['config', '--file=.gitmodules', `submodule.${path}.url`, target]);
        commands.push(['update-index', '--add', '--cacheinfo', `160000,${commit},${path}`]);
      } else writeFileSync(file, content);
    }
    commands.push(['add', '--all'], ['commit', '--quiet', '--message=test']);
    if (tag) commands.push(['tag', tag]);
    return runAll(directory, [...commands, ['rev-parse', 'HEAD']]);
  }

  /** Runs git in one of the repositories, and returns what it writes. */
  git(repository: string, args: string[], env = {}): string {
    return runAll(join(this.root, repository), [args], env);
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
        ...WITHOUT_CONFIGURATION,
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

/** Runs git commands from one shell, because it costs a large process more to start a program than git needs to run. */
function runAll(cwd: string, commands: string[][], env = {}): string {
  const quote = (word: string) => `'${word.replaceAll("'", `'\\''`)}'`;
  const git = 'git -c user.name=test -c user.email=test@example.test -c maintenance.auto=false';
  const script = commands.map((args) => `${git} ${args.map(quote).join(' ')}`).join(' && ');
  return execFileSync('sh', ['-c', script], {
    cwd,
    env: { ...process.env, ...WITHOUT_CONFIGURATION, ...env },
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'pipe'],
  }).trim();
}

/** Answers as a host does for a renamed repository. @param url its new address */
export function movedTo(url: string): Handler {
  return (req, res) => res.writeHead(301, { location: req.url?.replace(/^.*(?=\/info\/)/, url) }).end();
}
