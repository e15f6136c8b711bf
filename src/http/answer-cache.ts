import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Response } from 'express';
import { LRUCache } from 'lru-cache';
import type { Subject } from '../address/pattern.ts';
import type { Validity } from '../cache/validity.ts';
import { countAnswers, doorOf, outcomeOf } from '../metrics.ts';
import type { Clients } from '../policy/clients.ts';
import type { Policy } from '../policy/policy.ts';
import { clientOf, tokenIn } from './access.ts';
import type { Audit } from './audit.ts';
import type { Rendered } from './rendered.ts';

/** So that the store learns that a small file is still in use. */
const LONGEST_MS = 600_000;
const COUNT_EVERY_MS = 1_000;

interface Entry {
  readonly rendered: Rendered;
  readonly subject: Subject;
  readonly validity: Validity;
  /** Of the request, because documents contain URLs with it. */
  readonly host: string | undefined;
  readonly isDownload: boolean;
  readonly door: string;
  readonly outcome: string;
  /** What the metrics do not have yet. */
  answers: number;
  bytes: number;
}

/**
 * Keeps rendered documents and small files for as long as their data stays the same. A request for one identifies the
 * client, asks the policy and sends; it needs neither the router nor the store.
 */
export class AnswerCache {
  /** By URL. An answer that is for one client only has the client's ID before it. */
  private readonly entries = new LRUCache<string, Entry>({
    maxSize: 32 * 1024 * 1024,
    sizeCalculation: ({ rendered }, key) => rendered.bytes.length + key.length + 8_192, // for its other forms
  });
  private readonly uncounted = new Set<Entry>();

  constructor(
    private readonly clients: Clients,
    private readonly policy: Policy,
    private readonly audit: Audit,
  ) {
    setInterval(() => this.count(), COUNT_EVERY_MS).unref();
  }

  /** Keeps the answer to a request that has opened a provider or a module. */
  keep(res: Response, rendered: Rendered, kind: 'document' | 'download'): void {
    const { mirrored, hasLinks } = res.locals;
    const { id, hasTicket } = clientOf(res);
    if (!mirrored || hasTicket) return;
    const { subject, validity, upstream } = mirrored;
    const { originalUrl: url, headers } = res.req;
    const isDownload = kind === 'download';
    const isPersonal = hasLinks || isDownload || upstream.forwardsToken;
    validity.until(Date.now() + LONGEST_MS);
    const metrics = { door: doorOf(url), outcome: outcomeOf(res), answers: 0, bytes: 0 };
    const entry = { rendered, subject, validity, host: headers.host, isDownload, ...metrics };
    this.entries.delete(url);
    this.entries.set(isPersonal ? `${id} ${url}` : url, entry);
  }

  /** Answers a request. Returns false when the router has to, as for every refusal. */
  answer(req: IncomingMessage, res: ServerResponse): boolean {
    const { method, url = '', headers } = req;
    if (method !== 'GET' || headers.range) return false;
    const client = this.clients.recall(tokenIn(req));
    if (!client) return false;
    const entry = this.entries.get(url) ?? this.entries.get(`${client.id} ${url}`);
    if (!entry || entry.host !== headers.host || !entry.validity.holds()) return false;
    if (this.policy.refusal(client, entry.subject)) return false;
    entry.bytes += entry.rendered.send(req, res);
    entry.answers += 1;
    this.uncounted.add(entry);
    if (entry.isDownload && res.statusCode === 200) this.audit.recordDownload(req, client, entry.subject);
    return true;
  }

  private count(): void {
    for (const entry of this.uncounted) {
      countAnswers(entry.answers, entry.door, entry.outcome, entry.bytes);
      entry.answers = 0;
      entry.bytes = 0;
    }
    this.uncounted.clear();
  }
}
