/** Sets up what the demo runs on: the simulated registry, Redis, Larder and a CLI. */
import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Registry, startRegistry } from '../../test/support/registry.ts';
import { freePort } from '../../test/support/resources.ts';
import { writeCertificates, writeSigningKey } from '../../test/support/setup.ts';
import { zip } from '../../test/support/zip.ts';
import { runProgram, startProgram, waitForStart } from './programs.ts';
import { provided } from './without-vitest.ts';

export const LATENCY_MS = 80;
/** The hostname in the addresses of the private providers. */
export const PRIVATE_NAME = 'registry.corp.example';
const PRIVATE_HOST = `${PRIVATE_NAME}:8443`;
export const PLATFORM = `${process.platform.replace('win32', 'windows')}_${process.arch.replace('x64', 'amd64')}`;
/** Two platforms, the first of which is this machine's. */
export const PLATFORMS = [...new Set([PLATFORM, 'linux_amd64', 'darwin_arm64'])].slice(0, 2);

/** The settings that the demo shows. Larder runs with exactly this text. */
export const PRIVATE_SETTINGS = `upstreams:
  hosts:
    ${PRIVATE_NAME}:
      url: https://${PRIVATE_HOST}
      credentials: { token: "\${CORP_TOKEN}" }
      privateNetwork: true`;

const NETWORK_MODULE = {
  'README.md': '# Network\n\nCreates a network with one subnet in each zone. This module exists only in the demo.\n',
  'main.tf': `variable "cidr" {
  description = "The address range of the network"
  type        = string
}

variable "zones" {
  description = "The zones that get a subnet"
  type        = list(string)
  default     = ["a", "b"]
}

output "subnets" {
  description = "The address range of each subnet"
  value       = [for index, zone in var.zones : cidrsubnet(var.cidr, 8, index)]
}
`,
};

export interface Stage {
  readonly directory: string;
  readonly registry: Registry;
  /** The public registry that the installed CLI uses. */
  readonly host: string;
  readonly cli: string | undefined;
  readonly redisUrl: string | undefined;
  /** Larder's address, and the file of its CA. */
  readonly url: string;
  readonly ca: string;
  readonly adminToken: string;
  /** The variables that keep a CLI from the internet. */
  readonly cliVariables: Record<string, string>;
}

/** @param main the built Larder */
export async function setUpStage(main: string, directory: string): Promise<Stage> {
  const identity = join(directory, 'identity');
  mkdirSync(identity);
  provided['identity'] = identity;
  await Promise.all([writeCertificates(identity), writeSigningKey(identity)]);
  const registry = await startRegistry();
  registry.latencyMs = LATENCY_MS;

  const cliVariables = { CHECKPOINT_DISABLE: '1', HTTPS_PROXY: registry.proxy, NO_PROXY: 'localhost' };
  const [cli, redisUrl] = await Promise.all([findCli(directory, cliVariables), startRedis(directory)]);
  const host = cli === 'terraform' ? 'registry.terraform.io' : 'registry.opentofu.org';
  const corpToken = randomBytes(16).toString('hex');
  publish(registry, host, corpToken);

  const port = await freePort();
  writeFileSync(join(directory, 'larder.yaml'), `listen: { host: 127.0.0.1, port: ${port} }\n${PRIVATE_SETTINGS}\n`);
  const larder = startProgram(process.execPath, [main, 'serve', '--config', 'larder.yaml'], directory, {
    HTTPS_PROXY: registry.proxy, // leads every hostname to the simulated registry
    NODE_EXTRA_CA_CERTS: join(identity, 'ca.pem'),
    CORP_TOKEN: corpToken,
    REDIS_URL: redisUrl,
  });
  if (!(await waitForStart(larder, 'Larder is ready'))) throw new Error(`Larder did not start:\n${larder.output()}`);
  const adminToken = readFileSync(join(directory, 'data/state/admin-token'), 'utf8').trim();
  const [url, ca] = [`https://localhost:${port}`, join(directory, 'data/tls/ca.pem')];
  return { directory, registry, host, cli, redisUrl, url, ca, adminToken, cliVariables };
}

function publish(registry: Registry, host: string, corpToken: string): void {
  const platforms = PLATFORMS;
  registry.provider(`${host}/hashicorp/random`, { versions: ['3.7.1', '3.7.2'], platforms, size: 4e6 });
  registry.provider(`${host}/hashicorp/null`, { versions: ['3.2.4'], platforms, size: 1e6 });
  registry.provider(`${host}/hashicorp/tls`, { versions: ['4.1.0'], platforms, size: 2e6 });
  const source = registry.serve('https://files.example.test/network.zip', zip(NETWORK_MODULE));
  registry.module(`${host}/acme/network/aws`, { '1.2.0': source });
  registry.provider(`${PRIVATE_HOST}/platform/vault`, { platforms, size: 1e6 });
  registry.on(` ${PRIVATE_HOST}/v1/`, (req, res, next) =>
    req.headers.authorization === `Bearer ${corpToken}` ? next() : res.writeHead(401).end(),
  );
}

/** Finds a CLI that runs. The shim of a version manager may be on PATH without a version behind it. */
async function findCli(directory: string, variables: Record<string, string>): Promise<string | undefined> {
  for (const cli of ['tofu', 'terraform']) {
    if (await runProgram(cli, ['version'], directory, variables).catch(() => undefined)) return cli;
  }
  return undefined;
}

/** Returns the URL of a new Redis, or undefined if `redis-server` cannot be run. */
async function startRedis(directory: string): Promise<string | undefined> {
  const port = await freePort();
  const redis = startProgram('redis-server', ['--bind', '127.0.0.1', '--port', `${port}`, '--save', ''], directory);
  return (await waitForStart(redis, 'Ready to accept connections')) ? `redis://127.0.0.1:${port}` : undefined;
}
