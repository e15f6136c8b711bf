/** A mirror with the content of an invented company, for screenshots. Every host is a stand-in of the tests. */

import { join } from 'node:path';
import { inject } from 'vitest';
import { installModule, installProvider } from '../support/as-client.ts';
import { GitRepositories } from '../support/git-host.ts';
import { startLarder } from '../support/larder.ts';
import { startRegistry } from '../support/registry.ts';
import { atEnd } from '../support/resources.ts';
import { zip } from '../support/zip.ts';

const [TERRAFORM, OPENTOFU] = ['registry.terraform.io', 'registry.opentofu.org'];
const GIT_HOST = 'git.example.test';
const MONOREPO = 'platform/modules.git';
const TOKEN = 'token-of-ci';
export const OWN_HOST = 'larder.corp.example';

/** The version and the description of each own module, and how often it is downloaded. */
const OWN_MODULES = {
  network: ['3.2.0', 'A VPC with private subnets in three zones, attached to the transit gateway.', 17],
  postgres: ['1.8.1', 'An encrypted PostgreSQL database with backups, alarms and a rotating password.', 9],
  queue: ['0.4.0', 'A queue with a dead-letter queue.', 0],
} as const;

export async function startCompany() {
  const registry = await startRegistry();
  const repositories = new GitRepositories();
  atEnd(() => repositories.remove());
  registry.on(` ${GIT_HOST}/`, repositories.serve);
  for (const [name, [version, description]] of Object.entries(OWN_MODULES)) {
    const files = {
      [`${name}/README.md`]: `# ${name}\n\n${description}\n`,
      [`${name}/main.tf`]: 'variable "name" { type = string }\n',
    };
    repositories.commit(MONOREPO, files, `${name}/v${version}`);
  }
  const platform = {
    repository: `${GIT_HOST}/${MONOREPO}`,
    tag: '{name}/v{version}',
    directory: '{name}',
    system: 'aws',
  };
  const ca = join(inject('identity'), 'ca.pem');
  const config = {
    git: { [GIT_HOST]: { ca }, 'github.com': { ca } },
    modules: { hostname: OWN_HOST, namespaces: { platform } },
    access: { tokens: [{ name: 'ci-platform', token: TOKEN }] },
  };
  const larder = await startLarder({ registry, config });

  const downloadProvider = async (address: string, version: string, times: number): Promise<void> => {
    registry.provider(address, { versions: [version], platforms: ['linux_amd64'], size: 2_000_000 });
    for (let count = 0; count < times; count++) await installProvider(larder, address, version, TOKEN);
  };
  const downloadModule = async (address: string, version: string, times: number): Promise<void> => {
    for (let count = 0; count < times; count++) await installModule(larder, address, version, TOKEN);
  };
  await downloadProvider(`${TERRAFORM}/acme/cloud`, '6.28.0', 19);
  await downloadProvider(`${OPENTOFU}/acme/cloud`, '6.28.0', 12);
  await downloadProvider(`${OPENTOFU}/acme/dns`, '2.3.1', 4);
  const readme = '# Cluster\n\nCreates a Kubernetes cluster with managed node groups.\n';
  const source = registry.serve('https://files.example.test/cluster.zip', zip({ 'main.tf': '', 'README.md': readme }));
  await downloadModule(registry.module(`${TERRAFORM}/acme/cluster/aws`, { '21.3.0': source }), '21.3.0', 11);
  for (const [name, [version, , times]] of Object.entries(OWN_MODULES))
    await downloadModule(`${OWN_HOST}/platform/${name}/aws`, version, times);
  await larder.admin('PUT', '/blocks', { patterns: ['*/acme/dns 2.3.1'], reason: 'It deletes records on update.' });
  return { larder, registry, repositories };
}
