import { createServer as createHttpServer, IncomingMessage, type RequestListener, ServerResponse } from 'node:http';
import { createServer as createHttpsServer, Server as HttpsServer } from 'node:https';
import type { Socket } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import type { Express } from 'express';
import type { Background } from '../common/background.ts';
import type { Metrics } from '../common/metrics.ts';
import type { Config } from '../settings/schema.ts';
import type { Files } from '../storage/files.ts';
import type { StateStore } from '../storage/state-store.ts';
import { certificateFor, followCertificate, serverTls } from './certificates.ts';
import { findDoor } from './door.ts';

/** How long an operator may take to upload an archive. */
const UPLOAD_MS = 3_600_000;
/** How long clients may take to finish their downloads after SIGTERM. */
const DRAIN_MS = 300_000;
/** How many requests of one connection may wait for an earlier one. Node.js would read them without end. */
const MAX_PIPELINED = 100;

/**
 * Creates the server, with TLS as configured. Returns it with a function that finishes requests under way and closes it.
 * @param local the data directory
 */
export async function createServer(
  config: Config,
  store: StateStore,
  local: Files,
  background: Background,
  metrics: Metrics,
  app: Express,
) {
  let underWay = 0;
  const onClose = () => void underWay--;
  const waiting = new WeakMap<Socket, Set<unknown>>();
  /** Delays a pipelined request until its turn. Node.js never closes a waiting response when its client leaves. */
  const postpone: RequestListener = (req, res) => {
    const queue = waiting.get(req.socket) ?? new Set();
    if (queue.size === MAX_PIPELINED) return void req.socket.destroy();
    waiting.set(req.socket, queue.add(res));
    res.once('socket', () => {
      queue.delete(res);
      process.nextTick(listener, req, res);
    });
  };
  const listener: RequestListener = (req, res) => {
    if (!res.socket) return postpone(req, res);
    if (res.socket.destroyed) return;
    underWay += 1;
    res.on('close', onClose);
    if (!server.listening) res.shouldKeepAlive = false; // the client's next request is for another replica
    app.locals.responses.respond(req, res, route);
  };
  const route: RequestListener = (req, res) => {
    metrics.countRequest(req, res, findDoor(app.locals.doors, req.url ?? '').label);
    app(req, res);
  };
  const { tls } = config;
  const classes = createClasses(app);
  const server =
    tls.mode === 'off'
      ? createHttpServer(classes, listener)
      : createHttpsServer({ ...classes, ...serverTls(await certificateFor(config, store, local)) }, listener);
  if (tls.mode === 'files' && server instanceof HttpsServer) followCertificate(server, tls, background);
  server.on('connection', () => app.locals.transfers.noteConnection());
  server.keepAliveTimeout = config.listen.keepAlive;
  server.requestTimeout = UPLOAD_MS;

  const close = async () => {
    const closed = new Promise((resolve) => server.close(() => resolve(true)));
    server.keepAliveTimeout = 1; // for connections that are busy now
    const deadline = performance.now() + DRAIN_MS;
    // Do not wait for idle connections, such as those that browsers open in advance.
    while (!(await Promise.race([closed, delay(1_000, false, { ref: false })]))) {
      if (underWay === 0 || performance.now() > deadline) break;
    }
    server.closeAllConnections();
  };
  return { server, close };
}

/**
 * Returns classes for requests and responses that have the methods of Express. Otherwise Express changes the prototype of
 * each object, which slows all of Node.js's HTTP code.
 */
function createClasses(app: Express) {
  class Request extends IncomingMessage {}
  class Response<R extends IncomingMessage> extends ServerResponse<R> {}
  app.request = Object.setPrototypeOf(Request.prototype, app.request);
  app.response = Object.setPrototypeOf(Response.prototype, app.response);
  return { IncomingMessage: Request, ServerResponse: Response };
}
