import type { RequestHandler } from 'express';

/** Ends with `NAMESPACE/NAME/SYSTEM/VERSION/NAMESPACE-NAME-SYSTEM-VERSION.tar.gz`. */
const MODULE_PACKAGE =
  /^(\/registry\/[^/]+\/v1\/modules\/([^/]+)\/([^/]+)\/([^/]+)\/([^/]+))\/\2-\3-\4-\5\.tar\.gz(?=\?|$)/i;
const DASHBOARD = /^\/ui(?:[/?]|$)/;

/** Leads the paths of 0.1 outside `/admin` to those of today. */
export const upgradePaths: RequestHandler = (req, res, next) => {
  // Relative, because a proxy may serve the mirror below a path.
  if (DASHBOARD.test(req.url)) return res.redirect(303, `./${'../'.repeat(req.path.split('/').length - 2)}`);
  req.url = req.url.replace(MODULE_PACKAGE, '$1/package.tar.gz');
  next();
};
