import { type Request, type Response, Router } from 'express';
import { parseHostname } from '../address/address.ts';
import { TOOL_HOST } from '../address/tool.ts';
import { MISE_API } from '../connect/mise.ts';
import { checkMark } from '../connect/scripts.ts';
import { CHECK_NAMESPACE } from '../connect/snippets.ts';
import { type Access, clientOf } from '../http/access.ts';
import type { Policy } from '../policy/rules/policy.ts';

type Params = { hostname?: string; number: string };

/**
 * Lets the set-up scripts confirm that a client's request reaches the mirror. They make the client request the
 * provider, module or repository `nNUMBER`, and look in its output for the only version: `1.MARK.NUMBER`, or
 * `0.MARK.NUMBER` if the client's token is not accepted. Any replica can respond, and nothing is stored or fetched.
 */
export function setupCheck(policy: Policy, access: Access): Router {
  const router = Router();
  const versionFor = (req: Request<Params>, res: Response): string => {
    const client = clientOf(res);
    const registry = { kind: 'provider', address: parseHostname(req.params.hostname ?? TOOL_HOST) } as const;
    // A registry with `credentials.forward` admits clients without a token of the mirror.
    const isAdmitted = client.addresses.length > 0 || !policy.refusal(client, registry);
    res.set('Cache-Control', 'no-store');
    return `${isAdmitted ? 1 : 0}.${checkMark(access.origin(req))}.${Number.parseInt(req.params.number, 10) || 0}`;
  };
  const name = `${CHECK_NAMESPACE}/n:number`;

  router.get<Params>(`/registry/:hostname/v1/modules/${name}/any/versions`, (req, res) => {
    res.json({ modules: [{ versions: [{ version: versionFor(req, res) }] }] });
  });
  router.get<Params>(`/registry/:hostname/v1/providers/${name}/versions`, (req, res) => {
    res.json({ versions: [{ version: versionFor(req, res), protocols: ['5.0'], platforms: [] }] });
  });
  router.get<Params>(`/providers/:hostname/${name}/index.json`, (req, res) => {
    res.json({ versions: { [versionFor(req, res)]: {} } });
  });
  router.get<Params>(`/git/:hostname/${name}/info/refs`, (req, res) => {
    const tag = `${'1'.repeat(40)} refs/tags/${versionFor(req, res)}\0\n`;
    const packet = (tag.length + 4).toString(16).padStart(4, '0') + tag;
    res.setHeader('Content-Type', 'application/x-git-upload-pack-advertisement');
    res.end(`001e# service=git-upload-pack\n0000${packet}0000`);
  });
  router.get<Params>(`${MISE_API}/repos/${name}/releases`, (req, res) => {
    const release = { draft: false, prerelease: false, created_at: new Date(0), assets: [] };
    res.json([{ tag_name: versionFor(req, res), ...release }]);
  });

  // The clients then try to download that version. Handle it here, so that operators do not see a failure.
  router.get(`/providers/:hostname/${name}/:file`, (_req, res) => void res.json({ archives: {} }));
  router.get(`/registry/:hostname/v1/:kind/${name}/*rest`, (_req, res) => void res.status(404).end());
  return router;
}
