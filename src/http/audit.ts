import { appendFile } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import type { Usage } from '../activity/usage.ts';
import type { Subject } from '../address/pattern.ts';
import type { Logger } from '../common/logger.ts';
import type { Job } from '../jobs/jobs.ts';
import type { Client } from '../policy/identity/client.ts';
import type { BlockChanges } from '../policy/rules/inherited-blocks.ts';
import type { ClientAddresses } from './client-address.ts';

type Request = IncomingMessage & { readonly originalUrl?: string; readonly body?: unknown };

/** Records who downloaded and changed what, as lines of JSON. The file may be moved away at any time. */
export class Audit {
  private unwritten = '';
  private writing: Promise<void> | undefined;

  constructor(
    private readonly file: string | null,
    private readonly logger: Logger,
    private readonly usage: Usage,
    private readonly addresses: ClientAddresses,
  ) {}

  /** Is called for each finished download. */
  recordDownload(req: Request, client: Client, { kind, address, version }: Subject): void {
    this.usage.record(client.name, { kind, address, version });
    this.recordPart(req, client, { kind, address, version });
  }

  /** Records a download that is part of another one, such as a Git LFS file of a clone. It does not count as usage. */
  recordPart(req: Request, client: Client, { kind, address, version }: Subject): void {
    if (this.file) this.append(this.file, 'downloaded', req, client, { [kind]: address, version });
  }

  recordChange(req: Request, client: Client, details: object): void {
    if (this.file) this.append(this.file, 'changed', req, client, details);
  }

  /** Is called for each job that has run to its end, whether an operator, a schedule or `warm.follow` has started it. */
  recordJob({ id, operation, name, items, problems }: Job): void {
    const stored = items.filter(({ state }) => state === 'stored').map(({ item }) => item);
    const failures = items.filter(({ state }) => state === 'failed').length + problems.length;
    if (this.file) this.appendLine(this.file, 'job ended', { job: id, operation, name, stored, failures });
  }

  /** Is called when the blocks inherited from the upstream mirror of a host have changed. */
  recordInherited(host: string, changes: BlockChanges): void {
    if (this.file) this.appendLine(this.file, 'blocks inherited', { host, ...changes });
  }

  /** Is called when a person or a CI job has got a token for itself, or has revoked it. */
  recordToken(event: 'signed in' | 'signed out' | 'job token issued', req: Request, name: string, details = {}): void {
    if (this.file) this.append(this.file, event, req, { name }, details);
  }

  async close(): Promise<void> {
    await this.writing;
  }

  private append(file: string, event: string, req: Request, { name }: Pick<Client, 'name'>, details: object): void {
    const request = { address: this.addresses.of(req), method: req.method, path: pathOf(req) };
    this.appendLine(file, event, { client: name, ...request, ...details });
  }

  private appendLine(file: string, event: string, details: object): void {
    this.unwritten += `${JSON.stringify({ time: new Date(), event, ...details })}\n`;
    this.writing ??= this.write(file);
  }

  /** Lines that are recorded during a write are appended by the next write. */
  private async write(file: string): Promise<void> {
    while (this.unwritten !== '') {
      const lines = this.unwritten;
      this.unwritten = '';
      await appendFile(file, lines).catch((error) => this.logger.error('the audit log cannot be written', { error }));
    }
    this.writing = undefined;
  }
}

/** Returns the path of a request for logs: without its query, and without a ticket, which is a secret. */
export function pathOf({ url = '', originalUrl = url }: Request): string {
  // A proxy may send a whole URL with its login, or leave its own prefix before a ticket.
  const path = originalUrl.replace(/\?.*/s, '').replace(/^https?:\/\/[^/]*/i, '');
  return path.replace(/^\/get\/[^/]*|\/get\/[^/]{100,}/gi, '');
}
