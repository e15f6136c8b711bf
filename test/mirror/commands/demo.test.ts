import { expect, test } from 'vitest';
import { startDemo } from '../../support/demo.ts';

test('npm run demo shows the five jobs with only Node.js and git, and leaves nothing behind', async () => {
  const demo = startDemo([]);
  expect(await demo.exited, demo.output()).toBe(0);
  const [opening, discovery, mirror, cache, credentials, warming, outage] = demo.output().split(/^(?:\d\.|And) /m);
  expect(opening).toContain('The registries are simulated');
  expect(discovery).toMatch(/\.well-known.*"3\.7\.2".*fwd=miss +4\.0 MB +\d+ ms.*no request.*hit +4\.0 MB +\d+ ms/s);
  expect(mirror).toMatch(/Neither tofu nor terraform can be run.*"h1:/s);
  expect(cache).toMatch(/4\.0 MB {2}terraform-provider-random.*redis-server cannot be run/s);
  expect(credentials).toMatch(/requested registry\.corp\.example:8443\/v1\/\S+ with the token.*200 OK/s);
  expect(credentials).toMatch(/requested files\.example\.test\S+\.zip$/m);
  expect(warming.match(/^ +stored /gm)).toHaveLength(5);
  expect(outage).toMatch(/now stopped.*200 OK +Cache-Status: larder; hit/s);
  await demo.expectNothingLeft();
});
