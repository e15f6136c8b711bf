import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { startInProcess } from '../../support/in-process.ts';
import { startRegistry } from '../../support/registry.ts';

test('deleting the generated admin token and restarting replaces it, as upgrading.md says', async () => {
  const larder = await startInProcess({ registry: await startRegistry(), env: { LARDER_ADMIN_TOKEN: undefined } });
  const file = join(larder.data, 'state/admin-token');
  const readToken = () => readFileSync(file, 'utf8').trim();
  const statusWith = async (token: string) =>
    (await larder.get('/admin/seal', { headers: { authorization: `Bearer ${token}` } })).status;
  const earlier = readToken();
  expect(await statusWith(earlier)).toBe(200);

  await larder.stop();
  rmSync(file);
  await larder.start();
  expect(await statusWith(earlier)).toBe(401);
  expect(await statusWith(readToken())).toBe(200);
});
