import { type Logger, millisecondsSince } from '../../common/logger.ts';
import type { SecretPaths } from './secret-paths.ts';

/** The status of a response, or why there was none. An error must already be free of secrets. */
type Result = { readonly status?: number | undefined; readonly error?: unknown };

/** Logs the traffic with upstreams. A URL is logged without its login, its query and the secrets in its path. */
export class UpstreamLog {
  constructor(
    private readonly secrets: SecretPaths,
    private readonly logger?: Logger,
  ) {}

  /**
   * Returns a function that logs the result of one request, or undefined unless the level is `debug`.
   * @param method an HTTP method, or a git command such as `git fetch`
   */
  begin(method: string, url: URL): ((result: Result) => void) | undefined {
    const { logger, secrets } = this;
    if (!logger?.isDebugEnabled()) return undefined;
    const startedAt = performance.now();
    const request = { method, url: `${url.protocol}//${url.host}${secrets.safePath(url)}` };
    return (result) =>
      void logger.debug('upstream request', { ...request, ...result, ms: millisecondsSince(startedAt) });
  }

  /** Logs a git fetch, or the download of a Git LFS file. @param startedAt by `performance.now()` */
  fetchedFromGit(what: { repository: string; lfs?: string }, from: URL, bytes: number, startedAt: number): void {
    this.logger?.info('fetched from a repository', {
      ...what,
      from: from.host,
      bytes,
      ms: millisecondsSince(startedAt),
    });
  }
}
