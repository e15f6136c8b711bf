import { join } from 'node:path';
import { expect, inject } from 'vitest';
import { BuiltLarder, startLarder } from '../support/larder.ts';
import { startNginx } from '../support/nginx.ts';
import { startRegistry } from '../support/registry.ts';
import { freePort, temporaryDirectory, testWith } from '../support/resources.ts';

const test = testWith('nginx');

const identity = inject('identity');
const registry = await startRegistry();
const [port, front, withHttp2] = [await freePort(), await freePort(), await freePort()];
const publicUrl = `https://localhost:${front}/larder`;
const config = {
  sealed: true,
  tls: { mode: 'off', cert: undefined, key: undefined },
  publicUrl,
  log: { audit: join(temporaryDirectory(), 'audit.log') },
};
const env = { SSL_CERT_FILE: join(identity, 'ca.pem') };
const larder = await startLarder({ registry, port, config, env });
const unnamed = await startLarder({ registry, config: { sealed: true }, env });

if (!inject('missing').includes('nginx')) {
  const certificate = `ssl_certificate ${identity}/server.pem; ssl_certificate_key ${identity}/server.key;`;
  const forwarded = 'proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;';
  await startNginx(
    front,
    `server { listen 127.0.0.1:${withHttp2} ssl http2; ${certificate} location / { proxy_pass http://127.0.0.1:${port}; } }
     server { listen 127.0.0.1:${front} ssl; ${certificate}
       location /larder/ { proxy_pass http://127.0.0.1:${port}/; ${forwarded} }
       location /alias/ { proxy_pass http://127.0.0.1:${port}/; }
       location /unstripped/ { proxy_pass http://127.0.0.1:${port}; }
       location /other/ { proxy_pass https://127.0.0.1:${new URL(unnamed.url).port}/; } }`,
  );
}

/** Runs `doctor` beside the running server, with other settings. */
async function doctorWith(changes) {
  const beside = new BuiltLarder(port, { registry, config: { ...config, data: larder.data, ...changes } });
  return beside.command(['doctor'], '');
}

test('a mirror behind nginx finds itself, and a proxy that trustedProxies lacks', async () => {
  const { exitCode, output } = await larder.command(['doctor'], publicUrl);
  expect(exitCode, output).toBe(0);
  for (const name of ['answer', 'links', 'reasons'])
    expect(output).toMatch(new RegExp(`^ok +${publicUrl} +${name}`, 'm'));
  expect(output).toMatch(/^warning .* client addresses .*the proxy 127.0.0.1 .*trustedProxies/m);
});

test.for([
  ['another Larder', '/other', /^failed .* answer +another Larder answers at .*; correct publicUrl/m],
  ['a path that the proxy keeps', '/unstripped', /^failed .* answered 404 in place of .* without \/unstripped at/m],
  ['a server with another publicUrl', '/alias', /^failed .* links +links begin with \S+\/larder, not with \S+\/alias/m],
])('%s is found', async ([, path, line]) => {
  const { exitCode, output } = await doctorWith({ publicUrl: `https://localhost:${front}${path}` });
  expect(exitCode, output).toBe(1);
  expect(output).toEqual(expect.stringMatching(line));
});

test('an address at which nothing answers fails only while a server runs', async () => {
  const publicUrl = `https://localhost:${await freePort()}`;
  expect((await doctorWith({ publicUrl })).output).toMatch(
    /^failed .* answer .*the connection was refused \(ECONNREFUSED\); check publicUrl/m,
  );
  const { exitCode, output } = await doctorWith({ publicUrl, listen: { port: await freePort() } });
  expect(exitCode, output).toBe(0);
  expect(output).toMatch(/^not checked .* answer +no server runs here/m);
});

test('a proxy in front without publicUrl is found', async () => {
  const { exitCode, output } = await unnamed.command(['doctor'], `https://localhost:${front}/other`);
  expect(exitCode, output).toBe(1);
  expect(output).toMatch(/^failed +publicUrl .*a proxy is in front.*set publicUrl/m);
  expect((await unnamed.admin('POST', '/doctor')).checks.at(-1)).toMatchObject({
    subject: 'publicUrl',
    verdict: 'not checked',
  });
});

test('HTTP/2 is found to drop the reasons of failures', async () => {
  await larder.stop();
  const behind = await startLarder({
    registry,
    port,
    config: { ...config, publicUrl: `https://localhost:${withHttp2}` },
    env,
  });
  const { exitCode, output } = await behind.command(['doctor']);
  expect(exitCode, output).toBe(0);
  expect(output).toMatch(/^warning .* reasons .*offers HTTP\/2, so the CLIs show no/m);
});
