import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import type { Response } from 'express';
import { LRUCache } from 'lru-cache';
import type { Subject } from '../address/pattern.ts';
import { unlessLate } from '../async.ts';
import type { Background } from '../background.ts';
import type { Validity } from '../cache/validity.ts';
import { type Metrics, outcomeOf } from '../metrics.ts';
import type { Client } from '../policy/client.ts';
import type { Clients } from '../policy/clients.ts';
import type { Policy } from '../policy/policy.ts';
import { clientOf, tokenIn } from './access.ts';
import type { Audit } from './audit.ts';
import { findDoor } from './door.ts';
import type { Rendered } from './rendered.ts';
import { isOpenTofuBefore112 } from './user-agent.ts';

/** So that the store learns that a small file is still in use. */
const LONGEST_MS = 600_000;
/** How long a request waits to learn whether an answer still holds. It adds to the time of the router. */
const RENEW_MS = 500;
const COUNT_EVERY_MS = 1_000;

interface Entry {
  readonly rendered: Rendered;
  readonly subject: Subject;
  readonly validity: Validity;
  /** The clients that the policy has let through. The validity ends when a block or an allowance changes. */
  readonly allowed: WeakSet<Client>;
  /** Of the request, because documents contain URLs with it. */
  readonly host: string | undefined;
  readonly isDownload: boolean;
  readonly countUses: ((count: number) => void) | undefined;
  readonly door: string;
  readonly outcome: string;
  /** What the metrics do not have yet. */
  answers: number;
  bytes: number;
}

/**
 * Keeps rendered documents and small files for as long as their data stays the same. A request for one identifies the
 * client, asks the policy once for each client, and sends; it needs no router, and the store only to replace an expired listing.
 */
export class AnswerCache {
  /** By `keyOf`. An answer that is for one client only has the client's ID before it. */
  private readonly entries = new LRUCache<string, Entry>({
    maxSize: 32 * 1024 * 1024,
    sizeCalculation: ({ rendered }, key) => rendered.bytes.length + key.length + 8_192, // for its other forms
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

  /** Keeps the answer to a request that has opened a provider or a module. */
  keep(res: Response, rendered: Rendered, kind: 'document' | 'download'): void {
    const { mirrored, hasLinks } = res.locals;
    const { id, hasTicket } = clientOf(res);
    if (!mirrored || hasTicket) return;
    const { subject, validity, upstream, countUses } = mirrored;
    const { originalUrl: url, headers } = res.req;
    const key = keyOf(res.req, url);
    const isDownload = kind === 'download';
    const isPersonal = hasLinks || isDownload || upstream.forwardsToken;
    validity.until(Date.now() + LONGEST_MS);
    const metrics = { door: findDoor(res.app.locals.doors, url).label, outcome: outcomeOf(res), answers: 0, bytes: 0 };
    const allowed = new WeakSet<Client>();
    const entry = { rendered, subject, validity, allowed, host: headers.host, isDownload, countUses, ...metrics };
    this.entries.delete(key);
    this.entries.set(isPersonal ? `${id} ${key}` : key, entry);
  }

  /**
   * Answers a request, or calls `route` when the router has to, as for every refusal.
   * @param mayRenew false after a renewal, when the client, the policy and the entry are checked once more
   */
  answer(req: IncomingMessage, res: ServerResponse, route: RequestListener, mayRenew = true): void {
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
    if (!req.socket.destroyed) this.answer(req, res, route, false);
  }

  private send(req: IncomingMessage, res: ServerResponse, client: Client, entry: Entry): void {
    entry.bytes += entry.rendered.send(req, res);
    entry.answers += 1;
    this.uncounted.add(entry);
    if (entry.isDownload && res.statusCode === 200) this.audit.recordDownload(req, client, entry.subject);
  }

  /** Adds the answers since the last call to the metrics. Call it once more when the server stops. */
  count(): void {
    for (const entry of this.uncounted) {
      this.metrics.countAnswers(entry.answers, entry.door, entry.outcome, entry.bytes);
      entry.countUses?.(entry.answers);
      entry.answers = 0;
      entry.bytes = 0;
    }
    this.uncounted.clear();
  }
}

function keyOf(req: IncomingMessage, url: string): string {
  return isOpenTofuBefore112(req) ? `${url} for OpenTofu before 1.12` : url;
}
