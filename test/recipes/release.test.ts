/** Makes one release with `npm run release`, and then installs, runs and publishes it as docs/installing.md says. */
import { execFileSync } from 'node:child_process';
import { copyFileSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { beforeAll, describe, expect, inject, onTestFinished, test, vi } from 'vitest';
import { BASE_IMAGE, type Engine, makeBaseImages, startEngine } from '../support/engine.ts';
import { copySources, expectToServe } from '../support/installed.ts';
import { canStartMachine } from '../support/machine.ts';
import { expectOutput, ROOT, readBlocks } from '../support/manual.ts';
import { listen } from '../support/proxy.ts';
import { type Registry, startRegistry } from '../support/registry.ts';
import { temporaryDirectory } from '../support/resources.ts';
import { init } from '../support/terraform.ts';
import { zip } from '../support/zip.ts';

const { version } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));

/** Returns the code blocks below a heading of the page. */
const blocksOf = (heading: string) => readBlocks('docs/installing.md', heading).map(({ text }) => text.trim());
const [installPackage, installOutput] = blocksOf('The package');
const [loadImage, runImage, copyCa] = blocksOf('The image');
const [runBehindProxy] = blocksOf('Run it behind a proxy');
const [composeUp, composeUpWithFiles] = blocksOf('Try it with Compose');
const [makeRelease, releaseOutput, checkSums] = blocksOf('Make a release');
const [publishPackage, publishImageAndChart] = blocksOf('Publish to your own registries');

const canRun = canStartMachine(
  ...(['mmdebstrap', 'buildah', 'podman', 'docker-compose', 'docker-registry'] as const),
  ...(['helm', 'redis-server', 'terraform'] as const),
);
const PROXY = { HTTPS_PROXY: 'http://10.0.0.30:3128', NO_PROXY: 'corp.example' };
const LARDER = { host: 'localhost:8443', url: 'https://localhost:8443' };
const testsCa = join(inject('identity'), 'ca.pem');

let engine: Engine;
let registry: Registry;
let checkout: string;
/** The directory with the files of the release. */
let cwd: string;
let printed: string;

describe.runIf(canRun)('a release', { timeout: 300_000 }, () => {
  beforeAll(async () => {
    [engine, registry, checkout] = [await startEngine(), await startRegistry(), copySources()];
    cwd = join(checkout, 'release');
    await engine.addServer('proxy.corp.example', '10.0.0.30', 3128, Number(new URL(registry.proxy).port));
    await makeBaseImages(engine);
    await engine.run(`mkdir node_modules; mount --bind -o ro ${ROOT}/node_modules node_modules`, { cwd: checkout });

    // The build reaches npm's registry as this machine does. The CA of the tests is there to be searched for in the image.
    const npmSetting = (name) => execFileSync('npm', ['config', 'get', name], { encoding: 'utf8' }).trim();
    const caFiles = [npmSetting('cafile'), process.env['NODE_EXTRA_CA_CERTS'], testsCa];
    const ca = join(temporaryDirectory(), 'ca.pem');
    writeFileSync(
      ca,
      caFiles.flatMap((path) => (path && path !== 'null' ? readFileSync(path, 'utf8') : [])).join('\n'),
    );
    printed = await engine.run(`${makeRelease} -- --builder buildah --ca ${ca} --tag v${version}`, {
      network: 'outside',
      cwd: checkout,
      env: { NODE_IMAGE: BASE_IMAGE, NPM_CONFIG_REGISTRY: npmSetting('registry') },
    });
    // From here on, the image comes from the file of the release.
    await engine.run(`docker rmi larder:${version}\n${loadImage}`, { cwd });
  }, 1_200_000);

  async function waitUntilReady(container: string): Promise<void> {
    const request = () => engine.run(`curl -fsSk --max-time 5 ${LARDER.url}/readyz`);
    await vi.waitFor(request, { timeout: 90_000, interval: 500 }).catch(async ({ message }) => {
      throw new Error(`${message}\n${await engine.run(`docker logs ${container}`)}`);
    });
  }

  /** Runs a real `init` of a provider and a module through the published port of a container. */
  async function expectInit(container: string, name: string): Promise<void> {
    await waitUntilReady(container);
    const ca = join(temporaryDirectory(), 'ca.pem');
    await engine.run(`docker cp ${container}:/data/tls/ca.pem ${ca}`);
    const source = registry.serve(`https://files.example.test/${name}.zip`, zip({ 'main.tf': '' }));
    const { exitCode, output } = await init({
      door: 'host',
      larder: LARDER,
      providers: [registry.provider(`acme/${name}`)],
      modules: [registry.module(`acme/${name}/aws`, { '1.0.0': source })],
      cli: engine.program(inject('cli')),
      env: { SSL_CERT_FILE: ca },
    });
    expect(exitCode, output + (await engine.run(`docker logs ${container}`))).toBe(0);
    expect(output).toContain(`Installed acme/${name} v1.0.0`);
  }

  const removeAtEnd = (script: string, options = {}) =>
    onTestFinished(async () => void (await engine.run(script, options)));
  const read = (name: string) => readFileSync(join(cwd, name), 'utf8');

  test('has a checksum for each of its files', async () => {
    const files = [
      'THIRD-PARTY-LICENSES.txt',
      `larder-${version}.cdx.json`,
      `larder-${version}.tgz`,
      `larder-chart-${version}.tgz`,
      `larder-image-${version}.tar`,
    ];
    // The log of the image build comes first. Its warnings depend on the builder and on the base image.
    expectOutput(printed.slice(printed.lastIndexOf(`\nLarder ${version} is in`)), releaseOutput.replace('...', ''));
    expect(readdirSync(cwd).sort()).toEqual(['SHA256SUMS', ...files]);
    expect(await engine.run(checkSums, { cwd })).toBe(files.map((name) => `${name}: OK\n`).join(''));
  });

  test('lists the same packages in the licenses and in the SBOM, and no tool for development', () => {
    const licenses = read('THIRD-PARTY-LICENSES.txt');
    expect(licenses).toMatch(/^openpgp@\S+ \(LGPL-3\.0\+\)\n\n\s*GNU LESSER GENERAL PUBLIC LICENSE/m);
    const sbom = JSON.parse(read(`larder-${version}.cdx.json`));
    expect(sbom).toMatchObject({ bomFormat: 'CycloneDX', metadata: { component: { name: 'larder', version } } });
    const listed = [...licenses.matchAll(/^={80}\n(\S+@\S+) \(/gm)].map(([, id]) => id);
    expect(sbom.components.map((component) => component['bom-ref'])).toEqual(listed);
    const names = sbom.components.map(({ name }) => name);
    // One is compiled into the server, one into the web UI, and one is loaded from node_modules.
    expect(names).toEqual(expect.arrayContaining(['express', 'preact', '@aws-sdk/client-s3']));
    expect(names).not.toContain('vitest');
  });

  test('the package installs without a network, has the licenses, and serves an init', async () => {
    const prefix = temporaryDirectory();
    const env = { npm_config_prefix: prefix, npm_config_offline: 'true', PATH: `${prefix}/bin:${process.env['PATH']}` };
    expectOutput(await engine.run(installPackage, { cwd, env }), installOutput);
    const installed = join(prefix, 'lib/node_modules/larder/dist/THIRD-PARTY-LICENSES.txt');
    expect(readFileSync(installed, 'utf8')).toBe(read('THIRD-PARTY-LICENSES.txt'));
    await expectToServe(join(prefix, 'bin/larder'));
  });

  test('the image starts without settings, is healthy, and stops cleanly', async () => {
    removeAtEnd('docker rm --force --time 0 larder; docker volume rm larder-data');
    await engine.run(runImage);
    await waitUntilReady('larder');
    const directory = temporaryDirectory();
    const token = (await engine.run(copyCa, { cwd: directory })).trim();
    const status = `curl -fsS --cacert ca.pem --oauth2-bearer ${token} ${LARDER.url}/admin/status`;
    expect(JSON.parse(await engine.run(status, { cwd: directory }))).toMatchObject({ sealed: false });
    await engine.run('podman healthcheck run larder');
    expect(await engine.run('docker exec larder id -u')).toBe('1000\n');
    const licenses = await engine.run('docker exec larder cat LICENSE dist/THIRD-PARTY-LICENSES.txt');
    expect(licenses).toContain('Apache License');
    expect(licenses).toMatch(/^openpgp@\S+ \(LGPL/m);
    await engine.run('docker stop --time 60 larder');
    expect(await engine.run("docker inspect --format '{{.State.ExitCode}}' larder")).toBe('0\n');
  });

  test('the CA of the build is in no layer of the image', async () => {
    const [, , lineOfCa] = readFileSync(testsCa, 'utf8').split(/\r?\n/);
    const count = (text) => engine.run(`grep -acF -- '${text}' larder-image-${version}.tar || true`, { cwd });
    expect(Number(await count('Larder is licensed under'))).toBeGreaterThan(0); // so the layers are not compressed
    expect(await count(lineOfCa)).toBe('0\n');
  });

  test('the image serves an init behind a proxy with its own CA', async () => {
    const directory = temporaryDirectory();
    copyFileSync(testsCa, join(directory, 'proxy-ca.pem'));
    removeAtEnd('docker rm --force --time 0 larder; docker volume rm larder-data');
    await engine.run(runBehindProxy, { cwd: directory, env: PROXY });
    await expectInit('larder', 'image');
  });

  describe('docker-compose.yml', () => {
    const env = { COMPOSE_PROJECT_NAME: 'trial', LARDER_ADMIN_TOKEN: 'secret-of-operators' };
    const compose = (command: string, more = {}) => engine.run(command, { cwd: checkout, env: { ...env, ...more } });
    const callAdmin = async (path: string) =>
      JSON.parse(await engine.run(`curl -fsSk --oauth2-bearer ${env.LARDER_ADMIN_TOKEN} ${LARDER.url}/admin${path}`));
    const downAtEnd = () => removeAtEnd('docker compose down --volumes --timeout 0', { cwd: checkout, env });

    // Compose builds with BuildKit, which podman lacks. It finds the image of the release under this name instead.
    beforeAll(() => engine.run(`docker tag larder:${version} docker.io/library/trial-larder`).then(() => {}));

    test('starts without any setting', async () => {
      downAtEnd();
      await compose(composeUp);
      await waitUntilReady('trial-larder-1');
    });

    test('serves an init with Redis, a configuration file and a proxy', async () => {
      copyFileSync(testsCa, join(checkout, 'proxy-ca.pem'));
      writeFileSync(join(checkout, 'larder.yaml'), 'log: { audit: /data/audit.log }\n');
      downAtEnd();
      await compose(composeUpWithFiles, PROXY);
      await expectInit('trial-larder-1', 'compose');
      await expect.poll(() => engine.run('docker exec trial-redis-1 redis-cli --scan')).toContain('acme/compose');
      await expect.poll(() => engine.run('docker exec trial-larder-1 cat /data/audit.log')).toContain('"downloaded"');
      expect(await callAdmin('/status')).toMatchObject({ redis: expect.stringContaining('redis'), warnings: [] });
    });

    test('passes the proxy, its CA and your own sources to the build', async () => {
      const sources = { NODE_IMAGE: BASE_IMAGE, NPM_CONFIG_REGISTRY: 'https://npm.corp.example' };
      const variables = { ...sources, https_proxy: PROXY.HTTPS_PROXY, LARDER_PROXY_CA: testsCa };
      const { services, secrets } = JSON.parse(await compose('docker compose config --format json', variables));
      expect(services.larder.build).toMatchObject({
        args: { ...sources, https_proxy: PROXY.HTTPS_PROXY },
        secrets: [{ source: 'ca' }],
      });
      expect(secrets.ca.file).toBe(testsCa);
    });
  });

  describe("publishing to a company's registries", () => {
    let home: string;
    let env: Record<string, string>;

    beforeAll(async () => {
      home = temporaryDirectory();
      env = { HOME: home, SSL_CERT_FILE: join(home, 'tls.crt') };
      await engine.run(
        `openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=corp -keyout tls.key -out tls.crt \
          -addext subjectAltName=DNS:registry.corp.example,DNS:npm.corp.example`,
        { cwd: home },
      );
    });

    test('the image and the chart arrive in a real container registry', async () => {
      await engine.addHost('registry.corp.example', '10.0.0.31');
      const http = { addr: '10.0.0.31:443', tls: { certificate: 'tls.crt', key: 'tls.key' } };
      const storage = { filesystem: { rootdirectory: join(home, 'registry') } };
      writeFileSync(join(home, 'registry.yml'), JSON.stringify({ version: '0.1', http, storage }));
      engine.start('docker-registry serve registry.yml', { cwd: home });
      const get = (path) =>
        engine.run(`curl -fsS --cacert tls.crt https://registry.corp.example/v2/${path}`, { cwd: home });
      await vi.waitFor(() => get(''), { timeout: 60_000, interval: 200 });

      await engine.run(publishImageAndChart, { cwd, env });
      expect(JSON.parse(await get('larder/tags/list')).tags).toEqual([version]);
      const template = `helm template larder oci://registry.corp.example/charts/larder --version ${version} \
        --set image.repository=registry.corp.example/larder`;
      expect(await engine.run(template, { env })).toContain(`registry.corp.example/larder:${version}`);
    });

    test('npm sends the package to a stand-in for a registry', async () => {
      let published: { _attachments: Record<string, { data: string }> } | undefined;
      const [cert, key] = ['tls.crt', 'tls.key'].map((name) => readFileSync(join(home, name)));
      const server = createServer({ cert, key }, async (request, response) => {
        if (request.method === 'PUT') published = await json(request);
        response.writeHead(request.method === 'PUT' ? 201 : 404).end('{}');
      });
      await engine.addServer('npm.corp.example', '10.0.0.32', 443, Number((await listen(server)).split(':')[1]));
      const settings = ['//npm.corp.example/:_authToken=secret', `cafile=${home}/tls.crt`, 'update-notifier=false'];
      writeFileSync(join(home, '.npmrc'), settings.join('\n'));

      await engine.run(publishPackage, { cwd, env });
      const sent = Buffer.from(published._attachments[`larder-${version}.tgz`].data, 'base64');
      expect(sent.equals(readFileSync(join(cwd, `larder-${version}.tgz`)))).toBe(true);
    });
  });
});
