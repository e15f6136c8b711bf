import { join } from 'node:path';
import type { Larder, LarderOptions } from './larder.ts';
import { startProvider } from './oidc.ts';
import { startRegistry } from './registry.ts';
import { freePort, temporaryDirectory } from './resources.ts';

/**
 * Starts two replicas at which people sign in. The group `dev` may read `acme`, and `ops` has the role admin.
 * @param start `startLarder` or `startInProcess`
 */
export async function startReplicasWithSignIn<L extends Larder>(start: (options: LarderOptions) => Promise<L>) {
  const registry = await startRegistry();
  const widget = registry.provider('acme/widget');
  const index = `/providers/${widget}/index.json`;
  const port = await freePort();
  const publicUrl = `https://localhost:${port}`;
  const rules = [
    { claims: { groups: 'dev' }, addresses: ['*/acme/*'] },
    { claims: { groups: 'ops' }, roles: ['read', 'admin'] },
  ];
  const access = { anonymous: 'none', login: { ...(await startProvider(publicUrl)), rules } };
  const audit = join(temporaryDirectory(), 'audit.log');
  const first = await start({ registry, port, config: { publicUrl, access, log: { audit } } });
  const second = await start({ registry, config: { publicUrl, access, data: first.data } });

  /** Returns the status with which each replica answers a token. */
  const statusesOf = (token, path = index) => {
    const headers = { authorization: `Bearer ${token}` };
    return Promise.all([first, second].map(async (replica) => (await replica.get(path, { headers })).status));
  };
  return { widget, publicUrl, audit, first, second, statusesOf };
}
