import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { beforeAll, expect, inject, type TestAPI, vi } from 'vitest';
import { withFields } from '../clients/differential/case.ts';
import type { Larder, LarderOptions } from './larder.ts';
import { listen } from './proxy.ts';
import { type Registry, startRegistry } from './registry.ts';
import { installProvider } from './requests-of-init.ts';
import { temporaryDirectory } from './resources.ts';
import { zip } from './zip.ts';

const CORP = 'registry.example.test:8443';
const SECRETS = {
  corp: 'token-for-port-8443',
  other: 'token-for-port-443',
  client: 'token-of-the-client',
  person: 'token-of-a-person',
  archives: 'token-of-archives',
  password: 'password-of-nexus',
  basic: btoa('larder:password-of-nexus'),
};
const ARCHIVES = 'archives.example.test';
const MODULE = zip({ 'main.tf': '' });

interface Setting {
  start(options: LarderOptions): Promise<Larder>;
  /** Starts a Redis that writes all that it gets into a directory. */
  startRedis?(): Promise<{ url: string; directory: string }>;
}

/** Declares the tests. The last one looks at what all the others have left. */
export function testCredentials(test: TestAPI, { start, startRedis }: Setting): void {
  let registry: Registry;
  let larder: Larder;
  let lostToken: string;
  /** A host without TLS, and the Authorization headers that it has got. */
  let plainHost: string;
  const inPlain: (string | undefined)[] = [];
  /** Where everything that is written ends up, except for the configuration. */
  let written: string[];

  beforeAll(async () => {
    const secrets = temporaryDirectory();
    writeFileSync(join(secrets, 'corp'), `${SECRETS.corp}\n`);
    lostToken = join(secrets, 'lost');
    writeFileSync(lostToken, 'token-that-gets-lost');
    const redis = await startRedis?.();
    registry = await startRegistry();
    registry.provider('api.example.test/platform/vault');
    registry.serve(`https://${CORP}/.well-known/terraform.json`, {
      'providers.v1': 'https://api.example.test/v1/providers/',
    });
    writeFileSync(join(secrets, 'nexus'), `${SECRETS.password}\n`);
    plainHost = await listen(
      createServer(({ headers }, res) => {
        inPlain.push(headers.authorization);
        res.writeHead(401).end();
      }),
    );
    const archiveHosts = [
      'Files.Example.test:443',
      'port.example.test:8443',
      plainHost,
      { host: 'nexus.example.test', username: 'larder', tokenFile: join(secrets, 'nexus') },
    ];
    const audit = join(temporaryDirectory(), 'audit.log');
    const ca = { ca: join(inject('identity'), 'ca.pem') };
    larder = await start({
      registry,
      env: { NO_PROXY: 'localhost' },
      config: {
        ...(redis && { redis: { url: redis.url } }),
        log: { level: 'debug', audit },
        access: { anonymous: 'none', tokens: [{ name: 'ci', token: SECRETS.client, roles: ['read'] }] },
        upstreams: {
          hosts: {
            'Registry.Example.test:8443': { ...ca, credentials: { tokenFile: join(secrets, 'corp') } },
            'registry.example.test:443': { ...ca, credentials: { token: SECRETS.other } },
            'forward.example.test': { ...ca, credentials: { forward: true, archiveHosts: ['files.example.test'] } },
            [ARCHIVES]: { ...ca, privateNetwork: true, credentials: { token: SECRETS.archives, archiveHosts } },
            'lost.example.test': { ...ca, credentials: { tokenFile: lostToken } },
            [byAddress()]: {},
            [registry.host]: { privateNetwork: false },
          },
        },
      },
    });
    written = [larder.data, ...(redis ? [redis.directory] : []), join(audit, '..')];
  });

  /** The registry under a private address in place of a name. */
  function byAddress(address = '127.0.0.1'): string {
    return registry.host.replace('localhost', address);
  }

  function get(path: string, token = SECRETS.client) {
    return larder.get(path, { headers: { authorization: `Bearer ${token}` } });
  }

  /** The hosts that got a token. */
  function receivers(token: string): string[] {
    const requests = registry.requests.filter(({ authorization }) => authorization?.includes(token));
    return [...new Set(requests.map(({ host }) => host))].sort();
  }

  /** Names the files that contain a text; `output` is what the mirror logs. */
  function placesOf(text: string): string {
    const files = written.flatMap((path) => findFilesWith(text, path));
    return [...files, ...(larder.output().includes(text) ? ['output'] : [])].join('\n');
  }

  test('a token reaches the host and port that it is for, and the API that is named there', async () => {
    const providers = [
      `${CORP}/platform/vault`,
      registry.provider('registry.example.test/platform/vault', { content: 'other' }),
    ];
    for (const provider of providers) await installProvider(larder, provider, { token: SECRETS.client });
    expect(receivers(SECRETS.corp)).toEqual(['api.example.test', CORP]);
    expect(receivers(SECRETS.other)).toEqual(['registry.example.test']);
  });

  test('the port of a registry may be written in two ways', async () => {
    const read = async (host: string) => {
      const { archives } = (await get(`/providers/${host}/platform/vault/1.0.0.json`)).json();
      return archives.linux_amd64.hashes[0];
    };
    const hash = await read(CORP);
    expect(hash).toMatch(/^zh:/);
    expect(await read(CORP.replace(':', '%3A'))).toBe(hash);
    expect(await read('Registry.example.test:443')).not.toBe(hash);
  });

  test('a redirect takes no token along', async () => {
    const targets = ['https://api.example.test:8443', 'https://registry.example.test', 'https://mirror.example.test'];
    for (const [index, target] of [...targets, 'http://api.example.test'].entries()) {
      const location = `${target}/moved/${index}`;
      registry.serve(location, { versions: [{ version: '1.0.0' }] });
      registry.on(`/moved/p${index}/versions`, (_req, res) => res.writeHead(302, { location }).end());
      const { status, json } = await get(`/providers/${CORP}/moved/p${index}/index.json`);
      if (targets.includes(target)) expect(json()).toEqual({ versions: { '1.0.0': {} } });
      else expect(`${status} ${json().errors}`).toBe(`502 api.example.test redirects from https to ${target}`);
    }
    expect(registry.count(/example.test(:8443)?\/moved\/\d/)).toBe(3);
    expect(receivers(SECRETS.corp)).toEqual(['api.example.test', CORP]);
  });

  test('a token that cannot be read keeps back nothing that is stored', async () => {
    const widget = registry.provider('lost.example.test/acme/widget');
    const archive = `/providers/${widget}/${widget.archive().name}`;
    expect((await get(archive)).status).toBe(200);
    rmSync(lostToken);
    expect((await get(archive)).status).toBe(200);
    const { status, json } = await get('/providers/lost.example.test/acme/other/index.json');
    expect(status).toBe(502);
    expect(json().errors).toEqual(['the token for lost.example.test cannot be read']);
  });

  test('private addresses are not asked unless the registry may be there', async () => {
    const redirect = (path: string, location: string) =>
      registry.on(path, (_req, res) => res.writeHead(302, { location }).end());
    redirect('/acme/redirected/versions', `https://${byAddress('[::ffff:127.0.0.1]')}/versions`);
    const widget = registry.provider('acme/widget');
    registry.on(/acme\/widget\/.*download/, (_req, res, next) => {
      res.setHeader('transfer-encoding', 'chunked'); // the length changes
      const download_url = `https://${byAddress()}/x.zip?signature=secret`;
      next((body) => [Buffer.from(JSON.stringify({ ...JSON.parse(`${body}`), download_url }))]);
    });
    const answers = [
      [`/providers/${byAddress()}/acme/widget/index.json`, '127.0.0.1'],
      [`/providers/${registry.host}/acme/widget/index.json`, '127.0.0.1'],
      ['/providers/registry.terraform.io/acme/redirected/index.json', '::ffff:7f00:1'],
      [`/providers/${widget}/${widget.archive().name}`, '127.0.0.1'],
      [`/registry/${registry.host}/v1/modules/search`, '127.0.0.1'],
    ] as const;
    for (const [path, address] of answers) {
      const { status, body } = await get(path);
      expect(status, `${path} ${body}`).toBe(502);
      expect(`${body}`).toContain(`is at the private address ${address}`);
      expect(`${body}`).toContain('privateNetwork');
    }
  });

  test('a registry that decides by the tokens of clients is asked once for each of them', async () => {
    const own = registry.provider('forward.example.test/person/own');
    registry.on('own/versions', (req, res, next) => (req.headers.authorization ? next() : res.writeHead(401).end()));
    for (const path of ['index.json', '1.0.0.json', own.archive().name]) {
      expect((await get(`/providers/${own}/${path}`, SECRETS.person)).status).toBe(200);
    }
    expect(registry.count('own/versions')).toBe(2); // once more, to see that it needs a token
    expect(receivers(SECRETS.person)).toEqual(['forward.example.test']);
  });

  /** Has a module fetched from a URL. Returns the status and body of the answer. */
  async function fetchModuleAt(url: string): Promise<string> {
    const name = `acme/m${registry.requests.length}/aws`;
    registry.module(`${ARCHIVES}/${name}`, { '1.0.0': url });
    const { status, body } = await get(`/registry/${ARCHIVES}/v1/modules/${name}/1.0.0/package.tar.gz`);
    return `${status} ${body}`;
  }

  /** Returns the Authorization headers of the requests for a URL. */
  function loginsAt(url: string): (string | undefined)[] {
    const requests = registry.requests.filter(({ host, path }) => `https://${host}${path}` === url);
    return requests.map(({ authorization }) => authorization);
  }

  test("a listed archive host gets the registry's token for archives, SHA256SUMS and signatures", async () => {
    const vault = registry.provider(`${ARCHIVES}/acme/vault`);
    expect((await get(`/providers/${vault}/${vault.archive().name}`)).status).toBe(200);
    const files = registry.requests.filter(({ host }) => host === 'files.example.test');
    const sent = files.filter(({ authorization }) => authorization === `Bearer ${SECRETS.archives}`);
    // The files of other registries are at the same host.
    expect(sent.map(({ path }) => path).sort()).toEqual(
      ['SHA256SUMS', 'SHA256SUMS.sig', 'linux_amd64.zip'].map(
        (end) => `/${vault}/1.0.0/terraform-provider-vault_1.0.0_${end}`,
      ),
    );
  });

  test.for([
    ['port.example.test:8443', `Bearer ${SECRETS.archives}`],
    ['nexus.example.test', `Basic ${SECRETS.basic}`],
    ['port.example.test', undefined],
    ['nexus.example.test:8443', undefined],
    [ARCHIVES, undefined],
  ] as const)('an archive at %s is asked with %s', async ([host, login]) => {
    const url = registry.serve(`https://${host}/exact.zip`, MODULE);
    expect(await fetchModuleAt(url)).toMatch(/^200 /);
    expect(loginsAt(url)).toEqual([login]);
  });

  test('the login of an archive host follows no redirect, not even to another listed host', async () => {
    for (const host of ['files.example.test', 'nexus.example.test:8443']) {
      const location = registry.serve(`https://${host}/target.zip`, MODULE);
      registry.on('/redirect.zip', (_req, res) => res.writeHead(302, { location }).end());
      expect(await fetchModuleAt('https://nexus.example.test/redirect.zip')).toMatch(/^200 /);
      expect(loginsAt(location)).toEqual([undefined]);
    }
    expect(loginsAt('https://nexus.example.test/redirect.zip')).toEqual(Array(2).fill(`Basic ${SECRETS.basic}`));
  });

  test('a listed archive host gets no login without TLS', async () => {
    const plain = registry.provider(`${ARCHIVES}/acme/plain`);
    registry.on('acme/plain/1.0.0/download', withFields({ download_url: `http://${plainHost}/plain.zip` }));
    expect((await get(`/providers/${plain}/${plain.archive().name}`)).status).toBe(502);
    expect(new Set(inPlain)).toEqual(new Set([undefined]));
  });

  test('a refusal of an archive host names the setting, and does not repeat the login', async () => {
    registry.on('/refused.zip', ({ headers }, res) =>
      res.writeHead(401).end(headers.authorization && `wrong: ${headers.authorization} ${SECRETS.password}`),
    );
    expect(await fetchModuleAt('https://other.example.test/refused.zip')).toContain(
      `set credentials.archiveHosts of ${ARCHIVES}`,
    );
    expect(await fetchModuleAt('https://nexus.example.test/refused.zip')).toMatch(
      /^502 .*wrong: Basic \.\.\. \.\.\..*check the credentials configured for nexus.example.test/,
    );
  });

  test('no secret is written anywhere', async () => {
    const { archives } = (await get(`/providers/${CORP}/platform/vault/1.0.0.json`)).json();
    const link: string = archives.linux_amd64.url.replace('../../../..', '');
    const ticket = link.split('/')[2] ?? '';
    expect((await larder.get(link)).status).toBe(200);
    expect((await larder.get(`${link}.missing`)).status).toBe(403);
    await vi.waitUntil(() => larder.output().includes('.zip.missing'), { timeout: 15_000 });
    await expect
      .poll(() => placesOf('platform/vault'))
      .toMatch(startRedis ? /\.aof.*audit\.log.*output/s : /\/data\/.*audit\.log.*output/s);
    for (const secret of [...Object.values(SECRETS), ticket, 'signature=secret']) expect(placesOf(secret)).toBe('');
  });
}

/** Lists the files at or below a path that contain a text. */
function findFilesWith(text: string, path: string): string[] {
  try {
    if (!statSync(path).isDirectory()) return readFileSync(path).includes(text) ? [path] : [];
    return readdirSync(path).flatMap((name) => findFilesWith(text, join(path, name)));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    return []; // a temporary file that Larder has renamed meanwhile
  }
}
