import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { rootCertificates } from 'node:tls';
import { expect } from 'vitest';
import { startChain, TOKEN } from '../../support/chain.ts';
import { type LarderOptions, startLarder } from '../../support/larder.ts';
import { startNginx } from '../../support/nginx.ts';
import { freePort, testWith } from '../../support/resources.ts';
import { startS3 } from '../../support/s3.ts';
import { createRunner, OTHER_PLATFORM, PLATFORM, publish, REUSED, rootOf, succeeds } from './providers-world.ts';
import { ca, upstream, writeFiles } from './world.ts';

const test = testWith('tofu', 'curl', 'nginx', 'minio');

test('--providers works at a path and through a chain, and the token does not follow a link to the bucket', async () => {
  const [s3, port, innerPort] = [await startS3(), await freePort(), await freePort()];
  const settings = {
    publicUrl: `https://localhost:${port}/tools/larder`,
    tls: { mode: 'off', cert: undefined, key: undefined },
    s3: { ...s3.settings, redirect: true },
  };
  const asInner = (options: LarderOptions) => ({
    ...options,
    port: innerPort,
    env: { ...options.env, ...s3.env },
    config: { ...options.config, ...settings },
  });
  let started = 0;
  const { registry, inner } = await startChain((options) => startLarder(started++ ? asInner(options) : options));
  await startNginx(
    port,
    `proxy_temp_path temporary; server { listen 127.0.0.1:${port} ssl;
    ssl_certificate ${join(ca, '../server.pem')}; ssl_certificate_key ${join(ca, '../server.key')};
    location /tools/larder/ { proxy_pass http://127.0.0.1:${innerPort}/; proxy_set_header Host $host; } }`,
  );
  const tokensAtBucket: unknown[] = [];
  s3.on(/^GET .*\.zip$/, (req, _res, next) => {
    if (req.headers['user-agent']?.startsWith('curl/')) tokensAtBucket.push(req.headers.authorization);
    next();
  });

  const provider = registry.provider('registry.opentofu.org/acme/far', { platforms: [PLATFORM, OTHER_PLATFORM] });
  const runner = await createRunner(inner, await rootOf(provider), { LARDER_TOKEN: TOKEN });
  const first = await runner.job('--providers .', 'tofu init');
  expect(first).toEqual(succeeds(REUSED));
  expect(first.output).not.toMatch(new RegExp(`${TOKEN}|X-Amz`));
  // Larder links to the bucket only once the archive is stored, which is a moment after the first job has it.
  await expect.poll(() => s3.open().list(`providers/${provider}`)).toContainEqual(expect.stringMatching(/\.h1$/));
  expect(await runner.jobWithoutWrappers('--providers .')).toEqual(succeeds(/linked from .*: 1\n/));
  expect(tokensAtBucket).toEqual([undefined]);
});

test("--providers works when the mirror's CA is not the first of the system's", async () => {
  const larder = await startLarder({ registry: upstream });
  const runner = await createRunner(larder, await rootOf(publish('registry.opentofu.org/acme/second')));
  writeFiles(runner.root, { 'bundle.pem': `${rootCertificates[0]}\n${readFileSync(ca, 'utf8')}` });
  const job = await runner.jobWithoutWrappers('--providers .', '', { SSL_CERT_FILE: join(runner.root, 'bundle.pem') });
  expect(job).toEqual(succeeds(/linked from .*: 1\n/));
});
