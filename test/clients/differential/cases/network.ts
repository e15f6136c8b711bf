import { readFileSync, writeFileSync } from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { createServer } from 'node:https';
import { join } from 'node:path';
import { generate } from 'selfsigned';
import { inject } from 'vitest';
import { listen, startProxy, startSocksProxy } from '../../../support/proxy.ts';
import { status } from '../../../support/registry.ts';
import { temporaryDirectory } from '../../../support/resources.ts';
import { zip } from '../../../support/zip.ts';
import {
  type Case,
  OWN_PLATFORM,
  publishModule,
  publishProvider,
  type Wanted,
  type World,
  withFields,
} from '../case.ts';

const ARCHIVE = zip({ 'main.tf': '# net' });

/** Publishes a module, and gives the client and Larder the same variables. */
function moduleWith(world: World, env: Record<string, string>): Wanted {
  return {
    ...publishModule(world, world.registry.serve(`https://${world.host}/net.zip`, ARCHIVE)),
    env,
    larder: { env },
  };
}

/** Starts a proxy that answers plain HTTP requests with the provider's archive, and opens no tunnel. */
async function startPlainProxy({ registry, host }: World): Promise<Record<string, string>> {
  const { bytes } = registry.provider(`${host}/acme/demo`).archive('1.0.0', OWN_PLATFORM.replace('/', '_'));
  return { HTTP_PROXY: await listen(createHttpServer((_req, res) => res.end(bytes))) };
}

/** Serves the module's archive with a certificate from an intermediate authority. Returns its URL and this authority. */
async function startWithIssuer(): Promise<{ url: string; issuer: string }> {
  type Options = NonNullable<Parameters<typeof generate>[1]>;
  const create = async (value: string, options: Options): Promise<{ cert: string; key: string }> => {
    const made = await generate([{ name: 'commonName', value }], { keyType: 'ec', algorithm: 'sha256', ...options });
    return { cert: made.cert, key: made.private };
  };
  const authority: Options = { extensions: [{ name: 'basicConstraints', cA: true, critical: true }] };
  const issuer = await create('Issuer', { ...authority, ca: await create('Root', authority) });
  const leaf = await create('Files', {
    ca: issuer,
    extensions: [{ name: 'subjectAltName', altNames: [{ type: 7, ip: '127.0.0.1' }] }],
  });
  const host = await listen(createServer(leaf, (_req, res) => res.end(ARCHIVE)));
  return { url: `https://${host}/net.zip`, issuer: issuer.cert };
}

export const cases: Case[] = [
  {
    name: 'a proxy without a scheme, with a password',
    async publish(world) {
      const proxy = await startProxy(world.registry, { login: 'me:p@ss/word' });
      return moduleWith(world, { HTTPS_PROXY: `me:p%40ss%2Fword@${proxy}` });
    },
  },
  {
    name: 'a proxy that speaks TLS, with its authority in SSL_CERT_FILE alone',
    async publish(world) {
      const proxy = await startProxy(world.registry, { isSecure: true });
      const env = { HTTPS_PROXY: `https://${proxy}`, SSL_CERT_FILE: join(inject('identity'), 'ca.pem') };
      return { ...moduleWith(world, env), larder: { env, upstream: { ca: undefined } } };
    },
  },
  {
    name: 'a SOCKS5 proxy',
    publish: async (world) => moduleWith(world, { HTTPS_PROXY: `socks5://${await startSocksProxy(world.registry)}` }),
  },
  {
    name: 'an archive over plain HTTP, behind a proxy that opens no tunnel for it',
    async publish(world) {
      const env = await startPlainProxy(world);
      const document = withFields({ download_url: 'http://files.example.test/demo.zip' });
      world.registry.on(`${world.host}/v1/providers/acme/demo/1.0.0/download`, document);
      return { ...publishProvider(world), env, larder: { env } };
    },
  },
  {
    name: 'a redirect from HTTPS to HTTP',
    differs: 'redirects from HTTPS to HTTP',
    reason: /redirects from https to http/,
    async publish(world) {
      const host = await listen(createHttpServer((_req, res) => res.end(ARCHIVE)));
      world.registry.on(`${world.host}/net.zip`, status(302, { location: `http://${host}/net.zip` }));
      return publishModule(world, '/net.zip');
    },
  },
  {
    name: 'ca with only the issuing authority',
    async publish(world) {
      const { url, issuer } = await startWithIssuer();
      const ca = join(temporaryDirectory(), 'ca.pem');
      writeFileSync(ca, `${readFileSync(join(inject('identity'), 'ca.pem'))}\n${issuer}\n`);
      return {
        ...publishModule(world, url),
        env: { SSL_CERT_FILE: ca },
        larder: { upstream: { ca, privateNetwork: true } },
      };
    },
  },
];
