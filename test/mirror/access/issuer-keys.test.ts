import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { Background } from '../../../src/common/background.ts';
import { Issuers } from '../../../src/policy/identity/issuers.ts';
import { DiskFiles } from '../../../src/storage/files.ts';
import { AUDIENCE, publishIssuer } from '../../support/oidc.ts';
import { silentLogger } from '../../support/parts.ts';
import { startRegistry } from '../../support/registry.ts';
import { atEnd, temporaryDirectory } from '../../support/resources.ts';
import { openStore } from '../../support/state.ts';

// It fakes the clock, so no Larder runs in this file.
test('a token that was accepted ends with its key', async () => {
  const registry = await startRegistry();
  const other = await publishIssuer(registry, 'https://other.example.test');
  const own = await publishIssuer(registry, 'https://rotating.example.test');
  const files = new DiskFiles(temporaryDirectory(), temporaryDirectory());
  const keysFile = join(temporaryDirectory(), 'keys.json');
  writeFileSync(keysFile, JSON.stringify(own.keys));
  const config = { issuer: own.issuer, audience: AUDIENCE, keysFile, rules: [{ claims: {}, roles: ['read'] }] };
  vi.useFakeTimers({ toFake: ['setTimeout', 'performance'] });
  atEnd(() => vi.useRealTimers());
  const issuers = new Issuers([config], undefined, openStore(files), silentLogger());
  const background = new Background(console);
  await issuers.start(background);
  await issuers.verify('id', await own.sign({ sub: 'job' }));
  expect(issuers.find('id')).toBeDefined();
  writeFileSync(keysFile, JSON.stringify(other.keys));
  const findLater = () => vi.advanceTimersByTimeAsync(20_000).then(() => issuers.find('id'));
  await expect.poll(findLater).toBeUndefined();
  await background.close();
});
