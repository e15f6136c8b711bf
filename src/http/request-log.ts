import type { Server } from 'node:http';
import { type Logger, millisecondsSince } from '../common/logger.ts';
import { outcomeOf } from '../common/metrics.ts';
import { pathOf } from './audit.ts';
import type { ClientAddresses } from './client-address.ts';

/**
 * Logs each request at the level `debug`, when its response has ended. It listens to the server itself, because cached
 * responses bypass the router. At any other level it adds no listener, so requests pay nothing for it.
 */
export function logRequests(server: Server, logger: Logger, addresses: ClientAddresses): void {
  if (!logger.isDebugEnabled()) return;
  server.prependListener('request', (req, res) => {
    const startedAt = performance.now();
    const request = { method: req.method, path: pathOf(req), address: addresses.of(req) };
    // Node.js remembers the headers of `writeHead`, which tell the outcome, only after a call of `setHeader`.
    res.setHeader('Cache-Status', '').removeHeader('Cache-Status');
    res.once('close', () => {
      logger.debug('client request', {
        ...request,
        ...(res.headersSent && { status: res.statusCode }),
        outcome: res.writableFinished ? outcomeOf(res) : 'aborted',
        ms: millisecondsSince(startedAt),
      });
    });
  });
}
