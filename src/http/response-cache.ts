import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import type { Response } from 'express';
import { LRUCache } from 'lru-cache';
import type { Subject } from '../address/pattern.ts';
import type { Validity } from '../cache/validity.ts';
import { unlessLate } from '../common/async.ts';
import type { Background } from '../common/background.ts';
import { type Metrics, outcomeOf } from '../common/metrics.ts';
import type { Client } from '../policy/identity/client.ts';
import type { Clients } from '../policy/identity/clients.ts';
import type { Policy } from '../policy/rules/policy.ts';
import { clientOf, tokenIn } from './access.ts';
import type { Audit } from './audit.ts';
import { findDoor } from './door.ts';
import type { Rendered } from './rendered.ts';
import { isOpenTofuBefore112 } from './user-agent.ts';

/** The maximum age of an entry. The next request goes through the router, which marks a stored file as used. */
const MAX_AGE_MS = 600_000;
/** How long a request waits for an entry to be revalidated before it goes to the router instead. */
const RENEW_MS = 500;
const COUNT_EVERY_MS = 1_000;

interface Entry {
  readonly rendered: Rendered;
  readonly subject: Subject;
  readonly validity: Validity;
  /** The clients that the policy has already allowed. `validity` ends when a block or an allowance changes. */
  readonly allowed: WeakSet<Client>;
  /** The `Host` header of the request, because documents contain URLs that are built from it. */
  readonly host: string | undefined;
  readonly isDownload: boolean;
  readonly countUses: ((count: number) => void) | undefined;
  readonly door: string;
  readonly outcome: string;
  /** The responses and bytes that have not been added to the metrics yet. */
  responses: number;
  bytes: number;
}

/**
 * Caches rendered responses (documents and small files) for as long as the data behind them is unchanged. A hit
 * bypasses the router: it identifies the client, checks the policy once per client, and sends the bytes. It reads the
 * store only to renew an expired directory listing.
 */
export class ResponseCache {
  /** By `keyOf`. The key of a response that is for one client only starts with the client's ID. */
  private readonly entries = new LRUCache<string, Entry>({
    maxSize: 32 * 1024 * 1024,
    sizeCalculation: ({ rendered }, key) => rendered.bytes.length + key.length + 8_192, // for its other encodings
  });
  private readonly uncounted = new Set<Entry>();

  constructor(
    private readonly clients: Clients,
    private readonly policy: Policy,
    private readonly audit: Audit,
    private readonly metrics: Metrics,
    background: Background,
  ) {
    background.every('counting answers', Math.min(COUNT_EVERY_MS, background.timing.countsMs), () => this.count());
  }

  /** Caches the response to a request for mirrored content, such as a provider or a module. */
  keep(res: Response, rendered: Rendered, kind: 'document' | 'download'): void {
    const { mirrored, hasLinks } = res.locals;
    const { id, hasTicket } = clientOf(res);
    if (!mirrored || hasTicket) return;
    const { subject, validity, upstream, countUses } = mirrored;
    const { originalUrl: url, headers } = res.req;
    const key = keyOf(res.req, url);
    const isDownload = kind === 'download';
    const isPersonal = hasLinks || isDownload || upstream.forwardsToken;
    validity.until(Date.now() + MAX_AGE_MS);
    const metrics = {
      door: findDoor(res.app.locals.doors, url).label,
      outcome: outcomeOf(res),
      responses: 0,
      bytes: 0,
    };
    const allowed = new WeakSet<Client>();
    const entry = { rendered, subject, validity, allowed, host: headers.host, isDownload, countUses, ...metrics };
    this.entries.delete(key);
    this.entries.set(isPersonal ? `${id} ${key}` : key, entry);
  }

  /**
   * Sends a cached response, or else passes the request to `route`. Refusals always come from the router.
   * @param mayRenew false on the second pass, which checks the client, the policy and the entry again after a renewal
   */
  respond(req: IncomingMessage, res: ServerResponse, route: RequestListener, mayRenew = true): void {
    const { method, url = '', headers } = req;
    const client = method === 'GET' && !headers.range ? this.clients.recall(tokenIn(req)) : undefined;
    const key = keyOf(req, url);
    const entry = client && (this.entries.get(key) ?? this.entries.get(`${client.id} ${key}`));
    if (!client || !entry || entry.host !== headers.host || !this.isAllowed(client, entry)) route(req, res);
    else if (entry.validity.holds()) this.send(req, res, client, entry);
    else if (!mayRenew) route(req, res);
    else void this.renew(req, res, route, entry);
  }

  private isAllowed(client: Client, { allowed, subject }: Entry): boolean {
    if (allowed.has(client)) return true;
    if (this.policy.refusal(client, subject)) return false;
    allowed.add(client);
    return true;
  }

  private async renew(
    req: IncomingMessage,
    res: ServerResponse,
    route: RequestListener,
    { validity }: Entry,
  ): Promise<void> {
    await unlessLate(RENEW_MS, validity.renew());
    if (!req.socket.destroyed) this.respond(req, res, route, false);
  }

  private send(req: IncomingMessage, res: ServerResponse, client: Client, entry: Entry): void {
    entry.bytes += entry.rendered.send(req, res);
    entry.responses += 1;
    this.uncounted.add(entry);
    if (entry.isDownload && res.statusCode === 200) this.audit.recordDownload(req, client, entry.subject);
  }

  /** Adds the responses since the last call to the metrics. Call it once more when the server stops. */
  count(): void {
    for (const entry of this.uncounted) {
      this.metrics.countAnswers(entry.responses, entry.door, entry.outcome, entry.bytes);
      entry.countUses?.(entry.responses);
      entry.responses = 0;
      entry.bytes = 0;
    }
    this.uncounted.clear();
  }
}

function keyOf(req: IncomingMessage, url: string): string {
  return isOpenTofuBefore112(req) ? `${url} for OpenTofu before 1.12` : url;
}
