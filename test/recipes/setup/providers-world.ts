import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { hashZip } from '../../../src/kinds/providers/hash-zip.ts';
import type { Larder } from '../../support/larder.ts';
import type { PublishedProvider } from '../../support/registry.ts';
import { temporaryDirectory } from '../../support/resources.ts';
import { createMachine, createPath, upstream, writeFiles } from './world.ts';

export const PLATFORM = `${process.platform}_${process.arch === 'x64' ? 'amd64' : process.arch}`;
export const OTHER_PLATFORM = 'windows_amd64';
export const REGISTRY_OF = { terraform: 'registry.terraform.io', tofu: 'registry.opentofu.org' };
export const CLIS = ['terraform', 'tofu'] as const;

const PLUGIN = join(import.meta.dirname, 'provider-plugin.mjs');
/** What the registry's SHA256SUMS has for the files that are no archives, such as the manifest. */
const OTHER_CHECKSUM = `zh:${'ab'.repeat(32)}`;

/** Publishes a provider that `plan` can run. */
export function publish(address: string, options = {}): PublishedProvider {
  const content = `>/dev/null; exec '${process.execPath}' '${PLUGIN}'`;
  return upstream.provider(address, { content, platforms: [PLATFORM, OTHER_PLATFORM], ...options });
}

function h1Of(bytes: Buffer): Promise<string> {
  const archive = join(temporaryDirectory(), 'archive.zip');
  writeFileSync(archive, bytes);
  return hashZip(archive);
}

/** Adds the hashes of all platforms to the package documents of version 1.0.0, as OpenTofu's registry does. */
export async function publishHashes(provider: PublishedProvider): Promise<void> {
  const packages: Record<string, object> = {};
  for (const platform of [PLATFORM, OTHER_PLATFORM]) {
    const { bytes, sha256 } = provider.archive('1.0.0', platform);
    packages[platform] = { hashes: [`zh:${sha256}`, await h1Of(bytes)], package_size: bytes.length };
  }
  upstream.on(new RegExp(`${`${provider}`.replace('/', '/v1/providers/')}/1.0.0/download/`), (_req, _res, next) =>
    next((body, res) => {
      const changed = Buffer.from(JSON.stringify({ ...JSON.parse(`${body}`), packages }));
      res.setHeader('content-length', changed.length);
      return [changed];
    }),
  );
}

/** Returns the files of a root module, with the lock file that `init` writes on a platform. */
export async function rootOf(
  provider: PublishedProvider,
  {
    at = '.',
    version = '1.0.0',
    platform = PLATFORM,
    cli = `${provider}`.startsWith(REGISTRY_OF.tofu) ? 'tofu' : 'terraform',
  } = {},
) {
  const h1 = await h1Of(provider.archive(version, platform).bytes);
  const checksums = [PLATFORM, OTHER_PLATFORM].map((each) => `zh:${provider.archive(version, each).sha256}`);
  const hashes = [h1, OTHER_CHECKSUM, ...checksums]
    .sort()
    .map((each) => `    "${each}",\n`)
    .join('');
  const header = `# This file is maintained automatically by "${cli} init".\n\n`;
  return {
    [`${at}/main.tf`]: `terraform {\n  required_providers {\n    it = { source = "${provider}" }\n  }\n}\n`,
    [`${at}/.terraform.lock.hcl`]: `${header}provider "${provider}" {\n  version = "${version}"\n  hashes = [\n${hashes}  ]\n}\n`,
  };
}

/** Returns a machine with a project, on which `$SETUP` is the mirror's script. */
export async function createRunner(larder: Larder, files: Record<string, string>, variables = {}) {
  const script = join(temporaryDirectory(), 'setup.sh');
  writeFileSync(script, (await larder.get('/setup.sh')).body);
  const machine = createMachine(
    {},
    { SETUP: script, TF_DISABLE_PLUGIN_TLS: '1', TF_CLI_ARGS: '-no-color', ...variables },
  );
  writeFiles(machine.project, files);
  const store = join(machine.home, `.cache/larder/providers/larder-user-${process.getuid?.()}`);
  const jobWith =
    (prefix: string) =>
    (options: string, commands = '', more = {}) =>
      machine.run(
        `job=$(mktemp -d)\n${prefix} sh "$SETUP" --job "$job" --no-check ${options} >/dev/null\n. "$job/env"\n${commands}`,
        more,
      );
  return {
    ...machine,
    script,
    store,
    /** Runs a job: the script with these options, and then commands. */
    job: jobWith(''),
    /** Runs a job whose bash does not work, so that the script itself links the providers of all lock files. */
    jobWithoutWrappers: jobWith(`PATH='${createPath([], { bash: 'exit 1' })}':$PATH`),
    /** Lists what the provider cache has. */
    cached: () => (existsSync(store) ? readdirSync(store) : []),
    /** Lists the links in the project. */
    links: () =>
      execFileSync('find', [machine.project, '-type', 'l'], { encoding: 'utf8' }).split('\n').filter(Boolean),
  };
}

export const succeeds = (output: RegExp) => ({ exitCode: 0, output: expect.stringMatching(output) });
/** What `init` says about a provider that it does not download. */
export const REUSED = /Using previously-installed/;
