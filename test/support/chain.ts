/** Two Larders in a chain, with the settings of docs/air-gap.md. Only the outer one reaches the registry. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { inject } from 'vitest';
import { parse } from 'yaml';
import { writeFiles } from './freeze.ts';
import { GitRepositories } from './git-host.ts';
import type { Larder, LarderOptions } from './larder.ts';
import { startDeadEnd } from './proxy.ts';
import { startRegistry } from './registry.ts';
import { atEnd } from './resources.ts';
import { zip } from './zip.ts';

export const [OUTER_TOKEN, TOKEN] = ['token-of-the-inner-mirror', 'token-of-ci'];
export const TEAM = { name: 'team', token: 'token-of-a-team', addresses: ['github.com/team/*'] };

/** @param start starts each Larder */
export async function startChain(start: (options: LarderOptions) => Promise<Larder>) {
  const ca = join(inject('identity'), 'ca.pem');
  const publisher = { ca, key: join(inject('identity'), 'key.asc') };
  const deadEnd = await startDeadEnd();
  const registry = await startRegistry();
  const repositories = new GitRepositories();
  atEnd(() => repositories.remove());
  registry.on('.git/', repositories.serve);

  const outer = await start({
    registry,
    config: {
      access: { anonymous: 'none', tokens: [{ name: 'client', token: OUTER_TOKEN }] },
      clis: { 'releases.hashicorp.com': publisher, 'get.opentofu.org': publisher },
      git: { 'github.com': { ca } },
      // So that it passes on what the inner mirror has to refuse.
      upstreams: { hosts: { 'registry.example.test': { signatures: 'ignore' } } },
    },
  });

  const manual = readFileSync(join(import.meta.dirname, '../../docs/air-gap.md'), 'utf8');
  const [, example = ''] = /## Another mirror as upstream.*?```yaml(.*?)```/s.exec(manual) ?? [];
  const secrets = writeFiles({ 'dmz-token': OUTER_TOKEN });
  const settings = parse(
    example.replaceAll('https://larder.dmz.example', outer.url).replaceAll('/run/secrets', secrets),
  );
  const dmz = settings.upstreams.hosts['registry.terraform.io'];
  settings.upstreams.hosts['registry.example.test'] = dmz;
  for (const host of Object.keys(settings.clis)) settings.clis[host] = { ...dmz, ...publisher, url: `${dmz.url}/` };
  const inner = await start({
    registry,
    env: { HTTPS_PROXY: deadEnd, SSL_CERT_FILE: ca },
    config: {
      ...settings,
      access: { anonymous: 'none', tokens: [{ name: 'client', token: TOKEN }, TEAM] },
      freshness: { versions: '1s' }, // also how often it asks for blocks
      log: { level: 'debug' },
      modules: { limits: { unpacked: '1MB' } },
    },
  });

  /** Publishes providers at two registries, a module in an archive, one in git, and a repository. Returns their user. */
  function publish(name: string): Record<string, string> {
    const required_providers = {
      one: { source: `${registry.provider(`registry.terraform.io/${name}/one`)}` },
      two: { source: `${registry.provider(`registry.opentofu.org/${name}/two`)}` },
    };
    const archive = registry.serve(`https://files.example.test/${name}/net.zip`, zip({ 'main.tf': '# packed' }));
    repositories.commit(`${name}/listed.git`, { 'sub/main.tf': '# listed' }, 'v1.0.0');
    repositories.commit(`${name}/cloned.git`, { 'main.tf': '# cloned' }, 'v1');
    const listed = `git::https://github.com/${name}/listed.git//sub?ref=v1.0.0`;
    const module = {
      packed: { source: registry.module(`${name}/packed/aws`, { '1.0.0': archive }) },
      listed: { source: registry.module(`${name}/listed/aws`, { '1.0.0': listed }) },
      cloned: { source: `git::https://github.com/${name}/cloned.git?ref=v1` },
    };
    return { 'main.tf.json': JSON.stringify({ terraform: { required_providers }, module }) };
  }

  /** Lists the archives below a path that origins have sent, once for each time. */
  function downloadsOf(name: string): string[] {
    const archives = registry.requests.filter(({ path }) => path.includes(name) && path.endsWith('.zip'));
    return archives.map(({ path }) => path.replace(/^.*\/(?:terraform-provider-)?([a-z]+).*/, '$1')).sort();
  }

  return { registry, repositories, outer, inner, publish, downloadsOf };
}
