import { type Handler, status } from '../../../support/registry.ts';
import { zip } from '../../../support/zip.ts';
import { type Case, OWN_PLATFORM, publishProvider, rewrite, type Wanted, type World, withFields } from '../case.ts';

/** Publishes a provider whose registry lets a handler answer the paths that contain a text. */
function providerWith(path: string, handler: Handler): Case['publish'] {
  return (world) => {
    world.registry.on(new RegExp(`${world.host}.*${path}`), handler);
    return publishProvider(world);
  };
}

/** Publishes a module whose files name their version. */
function publishVersions({ registry, host }: World, versions: string[], constraint = ''): Wanted {
  const locations = versions.map((version) => [
    version,
    registry.serve(`https://${host}/${version}.zip`, zip({ 'main.tf': `# ${version}` })),
  ]);
  return { modules: [`${registry.module(`${host}/acme/net/aws`, Object.fromEntries(locations))} ${constraint}`] };
}

function page(code: number, server: string, title: string): Handler {
  return (_req, res) =>
    res.writeHead(code, { server, 'content-type': 'text/html' }).end(`<html><title>${title}</title></html>`);
}

export const cases: Case[] = [
  { name: 'a module version with four numbers', publish: (world) => publishVersions(world, ['1.2.3', '1.2.3.1']) },
  {
    name: 'a module version whose last number is a time in milliseconds',
    publish: (world) => publishVersions(world, ['1.0.0', '1.0.20260102030405067']),
  },
  {
    name: 'a prerelease of a module without its dash',
    publish(world) {
      const wanted = publishVersions(world, ['2.0.0beta1', '2.0.0-beta1'], '2.0.0-beta1');
      const { registry, host } = world;
      registry.on(
        `${host}/v1/modules/acme/net/aws/versions`,
        withFields({ modules: [{ versions: [{ version: '2.0.0beta1' }] }] }),
      );
      registry.serve(`https://${host}/2.0.0beta1.zip`, zip({ 'main.tf': '# 2.0.0-beta1' }));
      return wanted;
    },
  },
  {
    name: 'a module that is listed as v1.0.0 and served as 1.0.0',
    publish(world) {
      const list = withFields({ modules: [{ versions: [{ version: 'v1.0.0' }] }] });
      world.registry.on(`${world.host}/v1/modules/acme/net/aws/versions`, list);
      return publishVersions(world, ['1.0.0']);
    },
  },
  {
    name: 'a provider that is listed as 1.0 and served as 1.0.0',
    publish: providerWith(
      '/versions',
      rewrite((text) => text.replace('"1.0.0"', '"1.0"')),
    ),
  },
  {
    name: 'a list of versions of 17 MiB',
    publish(world) {
      world.registry.on(`${world.host}/v1/modules/acme/net/aws/versions`, withFields({ readme: 'a'.repeat(17 << 20) }));
      return publishVersions(world, ['1.0.0']);
    },
  },
  {
    name: 'headers of 100 kB',
    publish: providerWith('/v1/', (_req, res, next) => res.setHeader('set-cookie', 'a'.repeat(100_000)) && next()),
  },
  {
    name: 'a provider whose name has 70 letters',
    publish: ({ registry, host }) => ({ providers: [`${registry.provider(`${host}/acme/${'a'.repeat(70)}`)}`] }),
  },
  {
    name: 'a modules.v1 that is no web address, beside providers',
    publish: providerWith('terraform.json', withFields({ 'modules.v1': 'ftp://files.example.test/' })),
  },
  {
    name: 'a service with a query and a fragment',
    publish(world) {
      world.registry.on(`${world.host}/.well-known`, withFields({ 'modules.v1': '/v1/modules?tenant=1#top' }));
      return publishVersions(world, ['1.0.0']);
    },
  },
  {
    name: 'JSON keys in upper case',
    publish: providerWith(
      '/v1/',
      rewrite((text) => text.replace(/"(?:versions?|filename|shasum|os)":/g, (key) => key.toUpperCase())),
    ),
  },
  {
    name: 'text after the JSON',
    publish: providerWith(
      '/v1/',
      rewrite((text) => `${text}\n<!-- 12 ms -->`),
    ),
  },
  {
    name: 'a registry that answers only with X-Terraform-Version',
    publish: providerWith('/v1/', (req, res, next) =>
      req.headers['x-terraform-version'] ? next() : res.writeHead(400).end(),
    ),
  },
  {
    name: '500 for a listed platform that SHA256SUMS lacks',
    publish(world) {
      world.registry.on(`${world.host}/v1/providers/acme/demo/1.0.0/download/plan9`, status(500));
      const listPlan9 = rewrite((text) => text.replace('"platforms":[', '$&{"os":"plan9","arch":"amd64"},'));
      return providerWith('/versions', listPlan9)(world);
    },
  },
  {
    name: '500 for linux_amd64, when another platform is wanted',
    publish: async (world) => ({
      ...(await providerWith('/download/linux/amd64', status(500))(world)),
      lockFor: 'darwin_arm64',
    }),
  },
  {
    name: 'the package of another platform',
    direct: 'fails',
    reason: /with that of another platform/,
    publish({ registry, host }) {
      registry.on(`${host}/v1/providers/acme/demo/1.0.0/download`, withFields({ os: 'plan9' }));
      return {
        providers: [`${registry.provider(`${host}/acme/demo`, { platforms: [OWN_PLATFORM.replace('/', '_')] })}`],
      };
    },
  },
  {
    name: "a firewall's page with 404",
    direct: 'fails',
    reason: /answered 404 for .*Blocked by policy.*server: Firewall.*"status":502/,
    publish: providerWith('/v1/', page(404, 'Firewall', 'Blocked by policy')),
  },
  {
    name: "a CDN's 403, where no credentials are set",
    direct: 'fails',
    reason: /answered 403 for .*Attention Required.*server: cdn.*no credentials were sent/,
    publish: providerWith('/v1/', page(403, 'cdn', 'Attention Required')),
  },
  {
    name: 'a providers.v1 without its last slash',
    direct: 'fails',
    differs: 'without a slash at its end',
    publish: providerWith('terraform.json', withFields({ 'providers.v1': '/v1/providers' })),
  },
];
