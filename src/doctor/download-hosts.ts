import * as z from 'zod';
import { hasCode } from '../common/errors.ts';
import type { Infer } from '../schemas.ts';
import type { RequestObserver } from '../upstream/http-client.ts';

export const downloadHostSchema = z.object({
  host: z.string().describe('With the port unless it is 443'),
  failed: z.boolean().describe('Whether a check has failed at this host, so that the hosts after it are unknown'),
});
export type DownloadHost = Infer<typeof downloadHostSchema>;

const DEFAULT_PORTS: Record<string, string> = { 'http:': '80', 'ssh:': '22' };

/** Collects the hosts that the checked downloads need, which are those that a firewall must allow. */
export class DownloadHosts {
  private readonly needed = new Set<string>();
  private readonly failed = new Set<string>();

  /**
   * Runs a check, and notes the hosts that it reports to the observer. If the check fails as it would at a firewall, this
   * counts for the last host that has never responded with success, or else for the last host of all.
   */
  async watch<T>(check: (observer: RequestObserver) => Promise<T>): Promise<T> {
    const asked: string[] = [];
    const responded = new Set<string>();
    try {
      return await check({
        onRequest: (url) => asked.push(nameOf(url)),
        onSuccess: (url) => responded.add(nameOf(url)),
      });
    } catch (error) {
      if (hasCode(error, 'UPSTREAM_UNREACHABLE', 'UPSTREAM_REFUSED', 'UPSTREAM_INVALID', 'INTEGRITY')) {
        const host = asked.findLast((each) => !responded.has(each)) ?? asked.at(-1);
        if (host) this.failed.add(host);
      }
      throw error;
    } finally {
      for (const host of asked) this.needed.add(host);
    }
  }

  /** Like `watch`, for a check of the host of one URL. */
  watchHost<T>(url: URL, check: () => Promise<T>): Promise<T> {
    return this.watch((observer) => {
      observer.onRequest(url);
      return check();
    });
  }

  list(): DownloadHost[] {
    return [...this.needed].sort().map((host) => ({ host, failed: this.failed.has(host) }));
  }
}

function nameOf(url: URL): string {
  const port = url.port || DEFAULT_PORTS[url.protocol];
  return port ? `${url.hostname}:${port}` : url.hostname;
}
