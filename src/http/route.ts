import type { Request, Response } from 'express';
import type { RouteParameters } from 'express-serve-static-core';
import * as z from 'zod';
import { toDotPath } from 'zod/v4/core'; // `z.core` would put all of zod's translations into the bundle
import { LarderError } from '../common/errors.ts';
import type { DeepReadonly } from '../schemas.ts';

/** The type of a body that is not JSON. The handler reads or writes such a body itself. */
type MediaType = `${string}/${string}`;
export type Payload = z.ZodType | MediaType;

/** A route of the admin API, from which both the router and the OpenAPI document are made. */
export interface Route {
  readonly method: 'get' | 'post' | 'put' | 'delete';
  /** Below `/admin`, in the syntax of Express. */
  readonly path: string;
  readonly summary: string;
  /** Its tag in the OpenAPI document, and its section in the manual. `listAdminRoutes` sets it unless the route has its own. */
  readonly group?: string;
  /** Whether it exists only for programs that were written for an earlier release. */
  readonly isDeprecated?: boolean;
  /** With `read`, the handler must show only the addresses that the client may read. */
  readonly role: 'read' | 'admin' | 'refresh' | 'warm' | 'publish';
  /** Whether a person who has signed in may use it with any role. */
  readonly isForSignIns?: boolean;
  readonly query?: z.ZodObject;
  readonly body?: Payload;
  readonly answer: Payload;
  /** 200 by default. */
  readonly status?: number;
  /**
   * Whether it changes what clients get or what is stored. Such requests are written to the audit log, with their body
   * unless that is large or has the files of users. A handler adds to that line with `addToAudit`.
   */
  readonly isChange?: boolean | 'without body';
  /** Whether `run` gets the body as bytes, whatever its type is. */
  readonly takesBytes?: boolean;
  /** Validates the query and the body, and returns the response body. */
  run(input: Input): Promise<unknown>;
}

export interface Input {
  readonly query: unknown;
  readonly body: unknown;
  readonly req: Request;
  readonly res: Response;
  /**
   * Set when a route of 0.1 calls this one and translates its result. The handler must then send nothing itself, not
   * even white space that keeps the connection open.
   */
  readonly isHeld?: boolean;
}

type Result<Answer> = Answer extends z.ZodType ? DeepReadonly<z.input<Answer>> : unknown;

interface Declaration<Path extends string, Query, Body, Answer>
  extends Omit<Route, 'query' | 'body' | 'answer' | 'run'> {
  readonly path: Path;
  readonly query?: Query;
  readonly body?: Body;
  /** The hint for an invalid body. */
  readonly bodyHint?: string;
  readonly answer: Answer;
  handle(request: {
    params: RouteParameters<Path>;
    query: z.output<Query>;
    body: z.output<Body>;
    req: Request;
    res: Response;
    isHeld: boolean;
  }): Result<Answer> | Promise<Result<Answer>>;
}

/** Declares a route. Its handler gets the validated query and body, and returns the response body. */
export function route<Path extends string, Query extends z.ZodObject, Body extends Payload, Answer extends Payload>(
  declaration: Declaration<Path, Query, Body, Answer>,
): Route {
  const { handle, bodyHint, ...declared } = declaration;
  const run = async ({ req, res, isHeld = false, ...input }: Input): Promise<unknown> => {
    const params = req.params as RouteParameters<Path>;
    const query = parse('query', declared.query, input.query);
    const body = parse('body', declared.body, input.body, bodyHint);
    return handle({ params, query, body, req, res, isHeld });
  };
  return { ...declared, run };
}

/** Adds fields to the line that the audit log gets for this request. */
export function addToAudit(res: Response, fields: object): void {
  res.locals['audited'] = { ...res.locals['audited'], ...fields };
}

export function isJson(content: Payload | undefined): content is z.ZodType {
  return typeof content === 'object';
}

/** @throws INVALID_REQUEST */
export function parse<Schema extends Payload>(
  part: string,
  schema: Schema | undefined,
  value: unknown,
  hint?: string,
): z.output<Schema> {
  const { data, error } = (isJson(schema) ? schema : z.unknown()).safeParse(value);
  if (!error) return data as z.output<Schema>;
  const faults = error.issues.map(
    ({ path, message }) => `${toDotPath(path) || `the ${part} of the request`} is not valid: ${message}`,
  );
  throw new LarderError('INVALID_REQUEST', faults.join('; '), { hint });
}
