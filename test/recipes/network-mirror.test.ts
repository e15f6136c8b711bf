/** The manual's ways to write a `network_mirror`, each with a public and a private provider in one root module. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject } from 'vitest';
import { parse } from 'yaml';
import { networkMirror } from '../../src/connect/snippets.ts';
import { startInProcess } from '../support/in-process.ts';
import { readBlocks } from '../support/manual.ts';
import { serveHttps } from '../support/nginx.ts';
import { startRegistry } from '../support/registry.ts';
import { temporaryDirectory, testWith } from '../support/resources.ts';
import { init } from '../support/terraform.ts';

const test = testWith('tofu');

const PAGE = 'docs/upstreams.md';
const [NAME, WITH_PORT] = ['registry.corp.example', 'registry.corp.example:8443'];
const [REGISTRY_TOKEN, MIRROR_TOKEN] = ['token-of-the-registry', 'token-of-the-mirror'];
const WITH_TOKENS = { anonymous: 'none', tokens: [{ name: 'ci', token: MIRROR_TOKEN, roles: ['read'] }] };

const registry = await startRegistry();
const random = registry.provider('registry.opentofu.org/hashicorp/random');
registry.provider(`${WITH_PORT}/platform/vault`);
registry.on(` ${WITH_PORT}/v1/`, (req, res, next) =>
  req.headers.authorization === `Bearer ${REGISTRY_TOKEN}` ? next() : res.writeHead(401).end(),
);

/** Starts a Larder that knows the private registry both with and without its port. */
function startMirror(credentials: object, access = {}) {
  const settings = { credentials, ca: join(inject('identity'), 'ca.pem'), privateNetwork: true };
  const shown = parse(readBlocks(PAGE, 'Leave the port out of the address')[0].text).upstreams.hosts[NAME];
  const hosts = { [NAME]: { ...settings, ...shown }, [WITH_PORT]: settings };
  return startInProcess({ registry, config: { access, upstreams: { hosts } } });
}

const open = await startMirror({ token: REGISTRY_TOKEN });
const closed = await startMirror({ token: REGISTRY_TOKEN }, WITH_TOKENS);

const mirrorAt = (url: string): string => `provider_installation {\n  network_mirror { url = "${url}" }\n}\n`;
const tokenFor = (hostname: string, token: string): string => `credentials "${hostname}" { token = "${token}" }\n`;
const keepingPort = (url: string): string =>
  readBlocks(PAGE, 'Keep the port in the address')[0].text.replaceAll('https://larder.corp.example', url);

/** Runs `tofu init` where no registry can be reached. @param hostname of the private provider */
async function expectBothInstalled(hostname: string, cliConfig: string): Promise<void> {
  const env = { TF_CLI_CONFIG_FILE: join(temporaryDirectory(), 'cli.tfrc') };
  writeFileSync(env.TF_CLI_CONFIG_FILE, cliConfig);
  const providers = [random, `${hostname}/platform/vault`];
  const { exitCode, output } = await init({ cli: 'tofu', door: 'installation', method: {}, providers, env });
  expect(exitCode, output).toBe(0);
  expect(output).toContain('Installed hashicorp/random v1.0.0 (verified checksum)');
  expect(output).toContain(`Installed ${hostname}/platform/vault v1.0.0`);
}

test.for(['/providers/', '/providers', '/'])('an address without the port needs only the URL %s', async (path) => {
  await expectBothInstalled(NAME, mirrorAt(open.url + path));
  await expectBothInstalled(NAME, mirrorAt(closed.url + path) + tokenFor(closed.host, MIRROR_TOKEN));
});

test("an address keeps its port with the manual's configuration", async () => {
  await expectBothInstalled(WITH_PORT, keepingPort(open.url));
});

test('an address keeps its port with the configuration from "Connect"', async () => {
  for (const larder of [open, closed]) {
    const connection = (await larder.get('/connect.json')).json();
    await expectBothInstalled(WITH_PORT, networkMirror({ ...connection, token: MIRROR_TOKEN }));
  }
});

test("a forwarded token goes under the mirror's hostname, or with a host block under the registry's", async () => {
  const { url, host } = await startMirror({ forward: true });
  await expectBothInstalled(NAME, mirrorAt(`${url}/providers/`) + tokenFor(host, REGISTRY_TOKEN));
  await expectBothInstalled(WITH_PORT, keepingPort(url) + tokenFor(WITH_PORT, REGISTRY_TOKEN));
});

testWith('tofu', 'nginx')("nginx keeps an earlier mirror's URL", async () => {
  const map = (path: string, url: string): string =>
    `location ${path} { proxy_pass ${url.replace('localhost', '127.0.0.1')}; proxy_buffering off; }`;
  const plain = await serveHttps(map('/mirror/', `${open.url}/providers/`));
  await expectBothInstalled(NAME, mirrorAt(`${plain.url}/mirror/`));
  const { url, host } = await serveHttps(
    map('/mirror/', `${closed.url}/providers/`) + map('/get/', `${closed.url}/get/`),
  );
  await expectBothInstalled(NAME, mirrorAt(`${url}/mirror/`) + tokenFor(host, MIRROR_TOKEN));
});
