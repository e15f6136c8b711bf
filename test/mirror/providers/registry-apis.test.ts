import { readFileSync } from 'node:fs';
import { Agent, createServer } from 'node:https';
import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { startInProcess } from '../../support/in-process.ts';
import { listen } from '../../support/proxy.ts';
import { startRegistry, status } from '../../support/registry.ts';
import { atEnd } from '../../support/resources.ts';

const [ca = '', cert = '', key = ''] = ['ca.pem', 'server.pem', 'server.key'].map((name) =>
  join(inject('identity'), name),
);
const tls = { ca: readFileSync(ca), cert: readFileSync(cert), key: readFileSync(key), requestCert: true };
const mutual = await listen(createServer(tls, (_req, res) => res.end('{"modules.v1":"/v1/modules/"}')));

const registry = await startRegistry();
const hosts = {
  [mutual]: { ca, privateNetwork: true, clientCertificate: { cert, key } },
  'inward.example.test': { ca },
  'misnamed.example.test': { ca },
};
const larder = await startInProcess({ registry, config: { upstreams: { hosts } } });
const base = '/registry/registry.example.test/v2';
registry.serve('https://registry.example.test/.well-known/terraform.json', { 'modules.v1': '/v1/modules/' });

test('500 of 500 answers arrive through a CONNECT proxy, over new and used connections', async () => {
  registry.on('/v2/docs/', ({ url = '' }, res) =>
    res.setHeader('connection', /[02468]$/.test(url) ? 'close' : 'keep-alive').end(url),
  );
  const agent = new Agent({ keepAlive: true, maxSockets: 10 });
  atEnd(() => agent.destroy());
  const paths = Array.from({ length: 500 }, (_, index) => `/docs/${index}`);
  const answers = await Promise.all(paths.map((path) => larder.get(base + path, { agent })));
  expect(answers.map(({ status, body }) => `${status} ${body}`)).toEqual(paths.map((path) => `200 /v2${path}`));
  expect(registry.count('/v2/docs/')).toBe(500);
  expect(larder.output()).not.toContain('Warning');
});

test("the registry gets neither a client's token, nor its cookies, nor its body", async () => {
  registry.on('/v2/echo', (req, res) => res.end(JSON.stringify(Object.keys(req.headers).sort())));
  const headers = { authorization: 'Bearer mine', cookie: 'a=b', 'x-other': '1', 'content-length': '4' };
  const { json } = await larder.get(`${base}/echo`, { headers, body: 'text' });
  expect(json()).toEqual(['accept', 'accept-encoding', 'connection', 'host', 'user-agent', 'via']);
});

test('a redirect is passed on, not followed', async () => {
  registry.on('/v2/moved', status(302, { location: 'there' }));
  expect(await larder.get(`${base}/moved`)).toMatchObject({ status: 302, headers: { location: 'there' } });
});

test('a registry gets the client certificate that is configured for it', async () => {
  expect((await larder.get(`/registry/${mutual}/v2/docs`)).status).toBe(200);
});

test.for([
  ['inward.example.test', registry.host, 'is at the private address'],
  ['misnamed.example.test', 'not.in.example.test', 'ALTNAME'],
])('the API that %s names is refused', async ([host, api, reason]) => {
  registry.serve(`https://${host}/.well-known/terraform.json`, { 'modules.v1': `https://${api}/v1/modules/` });
  const { status, body } = await larder.get(`/registry/${host}/v2/refused`);
  expect(status).toBe(502);
  expect(`${body}`).toContain(`${reason}`);
  expect(registry.count('/v2/refused')).toBe(0);
});

test('a silent registry is an error after the deadline', async () => {
  const impatient = await startInProcess({ registry, config: { limits: { metadataDeadline: '2s' } } });
  registry.on('/v2/silent', () => {});
  const { status, body } = await impatient.get(`${base}/silent`);
  expect(status).toBe(502);
  expect(`${body}`).toMatch(/cannot be reached.*timeout/);
});
