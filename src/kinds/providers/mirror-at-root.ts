import type { RequestHandler } from 'express';
import { OWN_PATHS } from '../../settings/clis.ts';

const FILE = String.raw`index\.json|\d[^/?]*\.json|terraform-provider-[^/?]+`;

/**
 * Matches `/HOSTNAME/NAMESPACE/TYPE/FILE`. The CLIs request this when the URL of their `network_mirror` is the root,
 * and also when it is `/providers` without the final slash.
 */
export const MIRROR_AT_ROOT = new RegExp(`^/(?!(?:${OWN_PATHS.join('|')})/)(?:[^/?]+/){3}(?:${FILE})(?:\\?|$)`, 'i');

/** Routes network mirror requests at the root to `/providers/`, so that the same handlers and rules apply. */
export const routeMirrorAtRoot: RequestHandler = (req, _res, next) => {
  if (MIRROR_AT_ROOT.test(req.url)) req.url = `/providers${req.url}`;
  next();
};
