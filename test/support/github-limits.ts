/**
 * Stand-ins for GitHub's git with its limit on anonymous requests, for a GitHub App, and for an IP allow list. They follow
 * GitHub's documentation and the answers that users have reported, and were not compared with GitHub itself.
 * @see https://docs.github.com/en/rest/apps/apps#create-an-installation-access-token-for-an-app
 * @see https://github.com/cli/cli/issues/14329
 */
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { join } from 'node:path';
import { jwtVerify } from 'jose';
import { GitRepositories } from './git-host.ts';
import { GITHUB_TOKEN } from './github.ts';
import type { Handler, Registry } from './registry.ts';
import { atEnd, temporaryDirectory } from './resources.ts';

export const APP_ID = 123456;

const { privateKey, publicKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
const LIMITED =
  'GitHub is temporarily limiting some unauthenticated downloads to protect the stability of the platform. Please retry later or authenticate.';

/** Answers for git at github.com and for the App. Create it after `GitHub`, whose API then accepts the App's tokens. */
export class LimitedGitHub {
  /** Those of the owner `private` need a token. */
  readonly repositories = new GitRepositories();
  /** In the format in which GitHub generates it. */
  readonly keyFile = join(temporaryDirectory(), 'app.pem');
  /** How an anonymous `git-upload-pack` is refused; both were reported. */
  limit: '401' | 'error packet' | 'none' = '401';
  /** The owners whose IP allow list refuses all tokens. */
  readonly allowLists = new Set<string>();
  installations = [42];
  tokenLifetimeMs = 3_600_000;
  /** When each token of the App expires. */
  readonly tokens = new Map<string, number>();

  constructor(registry: Registry) {
    writeFileSync(this.keyFile, privateKey.export({ type: 'pkcs1', format: 'pem' }));
    atEnd(() => this.repositories.remove());
    const git = / github\.com\/.*\/(?:info\/refs|info\/lfs\/|git-upload-pack)/;
    registry.on(git, this.repositories.serve);
    registry.on(git, this.guardGit);
    registry.on(' api.github.com/', this.guardApi);
    registry.on(' api.github.com/app', (req, res) => this.answerApp(req, res));
  }

  /** Ends all tokens of the App now, whatever their `expires_at` has said. */
  expireTokens(): void {
    for (const token of this.tokens.keys()) this.tokens.set(token, 0);
  }

  private isValid(token: string): boolean {
    return token === GITHUB_TOKEN || Date.now() < (this.tokens.get(token) ?? 0);
  }

  private readonly guardGit: Handler = (req, res, next) => {
    const [, owner] = `${req.url}`.split('/');
    const refuse = (text: string) =>
      res.writeHead(401, { 'www-authenticate': 'Basic realm="GitHub"', 'content-type': 'text/plain' }).end(text);
    const { authorization } = req.headers;
    if (authorization) {
      const [user, token] = atob(authorization.replace('Basic ', '')).split(':');
      const isRightUser = user === 'x-access-token' || token === GITHUB_TOKEN;
      if (!isRightUser || !this.isValid(token)) return refuse('Invalid username or token.');
      if (!this.allowLists.has(owner)) return next();
      const text =
        'The repository owner has an IP allow list enabled, and 203.0.113.7 is not permitted to access this repository.';
      return res.writeHead(403, { 'content-type': 'text/plain' }).end(text);
    }
    if (owner === 'private') return refuse('Repository not found.');
    if (this.limit === 'none' || !req.url?.endsWith('/git-upload-pack')) return next();
    if (this.limit === '401') return refuse(LIMITED);
    const packet = `${(LIMITED.length + 8).toString(16).padStart(4, '0')}ERR ${LIMITED}`;
    res.writeHead(200, { 'content-type': 'application/x-git-upload-pack-result' }).end(packet);
  };

  private readonly guardApi: Handler = (req, res, next) => {
    if (!this.isValid(`${req.headers.authorization}`.replace('Bearer ', ''))) return next();
    const [, owner = ''] = /^\/repos\/([^/]+)/.exec(`${req.url}`) ?? [];
    if (this.allowLists.has(owner)) {
      const message = `Although you appear to have the correct authorization credentials, the \`${owner}\` organization has an IP allow list enabled, and your IP address is not permitted to access this resource.`;
      return sendJson(res, 403, { message });
    }
    req.headers.authorization = `Bearer ${GITHUB_TOKEN}`;
    next();
  };

  private async answerApp(req: IncomingMessage, res: ServerResponse): Promise<void> {
    const jwt = `${req.headers.authorization}`.replace('Bearer ', '');
    const checks = { algorithms: ['RS256'], issuer: `${APP_ID}`, requiredClaims: ['iat', 'exp'] };
    const verified = await jwtVerify(jwt, publicKey, checks).catch(() => undefined);
    if (!verified || Number(verified.payload.exp) > Date.now() / 1_000 + 600)
      return sendJson(res, 401, { message: 'A JSON web token could not be decoded' });
    if (req.url === '/app/installations')
      return sendJson(
        res,
        200,
        this.installations.map((id) => ({ id })),
      );
    const isInstalled = this.installations.some((id) => req.url === `/app/installations/${id}/access_tokens`);
    if (req.method !== 'POST' || !isInstalled) return sendJson(res, 404, { message: 'Not Found' });
    const token = `ghs_${randomUUID()}`;
    const end = new Date(Date.now() + this.tokenLifetimeMs).toISOString().replace(/\.\d+Z$/, 'Z');
    this.tokens.set(token, Date.parse(end));
    sendJson(res, 201, { token, expires_at: end, permissions: { metadata: 'read' }, repository_selection: 'all' });
  }
}

function sendJson(res: ServerResponse, status: number, document: unknown): void {
  res.writeHead(status, { 'content-type': 'application/json; charset=utf-8' }).end(JSON.stringify(document));
}
