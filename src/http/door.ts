import type { Response } from 'express';

/**
 * Recognizes the requests of one protocol by their URL; the name comes from the label `door` in metrics. The router
 * cannot do this, because a request may fail or be served from the cache before it is routed.
 */
export interface Door {
  /** The value of the label `door` in metrics. */
  readonly label: string;
  readonly urls: RegExp;
  /** For clients that do not read Larder's usual errors in JSON. @param text the message with its hint */
  readonly sendError?: (res: Response, status: number, text: string) => void;
}

const OTHER: Door = { label: 'other', urls: /^/ };

export function findDoor(doors: readonly Door[], url: string): Door {
  return doors.find(({ urls }) => urls.test(url)) ?? OTHER;
}

/** Returns the URLs of a registry's service: below the registry's name or at the root, and behind a download link. */
export function urlsOfService(service: 'providers' | 'modules'): RegExp {
  return new RegExp(`^(?:/get/[^/]+)?(?:/registry/[^/]+)?/v1/${service}/`);
}
