import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { inject } from 'vitest';
import type { Larder } from './larder.ts';
import { startDeadEnd } from './proxy.ts';
import type { Registry } from './registry.ts';
import { start, temporaryDirectory } from './resources.ts';

interface InitOptions {
  /** `SOURCE` or `SOURCE CONSTRAINT`, such as `hashicorp/aws ~> 5.0`. */
  providers?: (string | { toString(): string })[];
  modules?: string[];
  /** The text of a lock file to begin with. */
  lock?: string;
  /** A directory of an earlier `init`, to go on there. Without providers and modules, its own configuration is used. */
  directory?: string;
  /** Sent to the mirror, and to the registries in the addresses. */
  token?: string;
  /** Such as `-upgrade`. */
  args?: string[];
  /** Runs instead of `init`. */
  command?: string[];
  /** Another client than the usual one, such as `tofu`. */
  cli?: string;
  env?: Record<string, string>;
  timeoutMs?: number;
}

/**
 * `host` asks Larder as a registry, `mirror` as a provider network mirror and then the registry if there is one, `direct` asks
 * the registry itself, `installation` uses a method of `provider_installation`.
 */
type From =
  | { door: 'host'; larder: Pick<Larder, 'host' | 'url'> }
  | { door: 'mirror'; larder: Pick<Larder, 'host' | 'url'>; registry?: Registry }
  | { door: 'direct'; registry: Registry }
  | { door: 'installation'; method: object };

/** Runs the real `init` in a fresh directory, where nothing but Larder or the registry can be reached. */
export async function init({ providers = [], modules = [], token, ...options }: InitOptions & From) {
  const directory = options.directory ?? temporaryDirectory();
  const noAuthorities = temporaryDirectory();
  const lockFile = join(directory, '.terraform.lock.hcl');
  const configFile = join(directory, 'cli.tfrc.json');
  const required = providers.map((text, index) => [`p${index}`, parse(`${text}`, 2)] as const);
  const calls = modules.map((text, index) => [`m${index}`, parse(text, 3)] as const);
  const hosts = new Set([...required, ...calls].map(([, { source }]) => source.split('/')[0] ?? ''));
  const main = {
    terraform: { required_providers: Object.fromEntries(required) },
    ...(calls.length > 0 && { module: Object.fromEntries(calls) }),
  };
  if (hosts.size > 0) writeFileSync(join(directory, 'main.tf.json'), JSON.stringify(main));
  else hosts.add('registry.terraform.io');
  writeFileSync(configFile, JSON.stringify(cliConfig(options, [...hosts], token)));
  if (options.lock !== undefined) writeFileSync(lockFile, options.lock);

  const args = [...(options.command ?? ['init', '-no-color', '-input=false']), ...(options.args ?? [])];
  const { child, exited, output } = start(options.cli ?? inject('cli'), args, {
    cwd: directory,
    timeout: options.timeoutMs ?? 25_000,
    env: {
      PATH: process.env['PATH'],
      HOME: directory,
      CHECKPOINT_DISABLE: '1',
      SSL_CERT_FILE: join(inject('identity'), 'ca.pem'),
      // Go and git would otherwise load all CAs of the machine at each start.
      SSL_CERT_DIR: noAuthorities,
      GIT_SSL_CAPATH: noAuthorities,
      TF_CLI_CONFIG_FILE: configFile,
      HTTPS_PROXY: 'registry' in options ? options.registry?.proxy : await startDeadEnd(),
      ...options.env,
    },
  });
  const exitCode = (await exited) ?? child.signalCode;
  const lock = existsSync(lockFile) ? readFileSync(lockFile, 'utf8') : '';
  return { exitCode, output: output(), lock, directory };
}

/** Reads `SOURCE` or `SOURCE CONSTRAINT`. */
function parse(text: string, parts: number): { source: string; version?: string } {
  const [, address = '', version] = /^(\S+) ?(.*)$/.exec(text) ?? [];
  const isFull = (address.split('//')[0] ?? '').split('/').length > parts;
  return { source: isFull ? address : `registry.terraform.io/${address}`, ...(version && { version }) };
}

function cliConfig(from: From, hosts: string[], token?: string) {
  if (from.door === 'installation') return { provider_installation: [from.method] };
  const authenticated = from.door === 'direct' ? hosts : [...hosts, from.larder.host];
  const credentials = token !== undefined && Object.fromEntries(authenticated.map((host) => [host, { token }]));
  if (from.door === 'direct') return { ...(credentials && { credentials }) };
  const { url } = from.larder;
  const isMirror = from.door === 'mirror';
  const services = hosts.map((host) => {
    const base = `${url}/registry/${host}/v1`;
    const providers = !isMirror && { 'providers.v1': `${base}/providers/` };
    return [host, { services: { 'modules.v1': `${base}/modules/`, ...providers } }];
  });
  return {
    ...(credentials && { credentials }),
    ...(!('registry' in from) && { host: Object.fromEntries(services) }),
    ...(isMirror && {
      provider_installation: [
        { network_mirror: [{ url: `${url}/providers/` }], ...('registry' in from && { direct: [{}] }) },
      ],
    }),
  };
}
