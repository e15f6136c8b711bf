import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, vi } from 'vitest';
import { GitHub, toolSettings } from '../../support/github.ts';
import { LARDER_ADMIN_TOKEN, type Larder, MAIN, startLarder } from '../../support/larder.ts';
import { readBlocks } from '../../support/manual.ts';
import { tarball } from '../../support/registry.ts';
import { temporaryDirectory, testWith } from '../../support/resources.ts';
import { zip } from '../../support/zip.ts';
import {
  ca,
  createMachine,
  createPath,
  installedIn,
  locate,
  publicHosts,
  TOKEN,
  takeLeaks,
  upstream,
  WITH_TOKENS,
  writeFiles,
} from './world.ts';

const test = testWith('tofu', 'terragrunt', 'tflint', 'mise', 'curl', 'busybox');
vi.setConfig({ testTimeout: 400_000 }); // more than 500 MB pass through two mirrors
const PLATFORM = `linux_${process.arch === 'x64' ? 'amd64' : process.arch}`;

const [toolVersions, tflintConfig, job, outside, inside] = readBlocks('docs/tools.md', 'A whole job');
const setUp = readBlocks('docs/integrations.md', 'Other systems')[0].text.replace(/--install \S+/, '--install .');
const REPOSITORY = {
  '.git/HEAD': '',
  '.tool-versions': toolVersions.text,
  '.tflint.hcl': tflintConfig.text,
  'terragrunt.hcl': '',
  'main.tf': `terraform {
  required_version = ">= 1.0"
  required_providers {
    demo = { source = "acme/demo", version = "1.0.0" }
  }
}
module "net" {
  source  = "acme/net/aws"
  version = "1.0.0"
}
variable "unused" {
  type = string
}
`,
};

const settings = {
  access: WITH_TOKENS,
  clis: { 'get.opentofu.org': { ca, key: join(inject('identity'), 'key.asc') } },
  tools: toolSettings(['terragrunt', 'tflint', 'opentofu/opentofu']),
};
const closed = await startLarder({ registry: upstream, config: settings });

/** Publishes the machine's own programs as the release files of the versions in the manual. Nothing is compressed, to save time. */
async function publishReleases(): Promise<void> {
  const read = (name: string) => readFileSync(locate(name));
  const github = new GitHub(upstream);
  const platforms = [PLATFORM];
  // The script installs the bare program and the zips, and mise the tarballs.
  const [bare, bytes] = [`terragrunt_${PLATFORM}`, read('terragrunt')];
  const ofTerragrunt = { [bare]: bytes, [`${bare}.tar.gz`]: tarball(bare, bytes, 0) };
  await github.release('gruntwork-io/terragrunt', 'v1.0.6', ofTerragrunt, { checksums: 'SHA256SUMS' });
  await github.tool('tflint', '0.62.1', { platforms, program: read('tflint') });
  // No ruleset is packaged by itself, so the plugin starts the one that tflint has built in.
  const program = '#!/bin/sh\ntouch ~/plugin-has-run\nexec tflint --act-as-bundled-plugin\n';
  await github.tool('terraform-linters/tflint-ruleset-terraform', '0.14.1', { platforms, program });

  const archives = {
    [`tofu_1.12.6_${PLATFORM}.zip`]: zip({ tofu: read('tofu') }),
    [`tofu_1.12.6_${PLATFORM}.tar.gz`]: tarball('tofu', read('tofu'), 0),
  };
  const checks = { checksums: 'tofu_1.12.6_SHA256SUMS', signature: '.gpgsig' };
  const files = await github.release('opentofu/opentofu', 'v1.12.6', archives, checks);
  upstream.serve('https://get.opentofu.org/tofu/api.json', { versions: [{ id: '1.12.6', files: [...files.keys()] }] });
}

/** Returns a machine with the repository, an empty home, and none of the tools. */
function createRunner(programs: string[], scripts = {}) {
  const machine = createMachine({}, { PATH: `${createPath(programs, scripts)}:/usr/bin:/bin`, LARDER_TOKEN: TOKEN });
  writeFiles(machine.project, REPOSITORY);
  return machine;
}

test('warm, export and import fill a sealed mirror, from which a job with an empty home gets everything', async () => {
  await publishReleases();
  const usb = temporaryDirectory();
  const operator = createRunner([], { larder: `exec ${process.execPath} ${MAIN} "$@"` });
  const operate = (commands: string, { url }: Larder) =>
    operator.run(commands.replaceAll('/mnt/usb', usb), { LARDER_SERVER: url, LARDER_TOKEN: LARDER_ADMIN_TOKEN });
  const open = await startLarder({ registry: upstream, config: settings });
  const exported = await operate(outside.text, open);
  expect(exported.exitCode, exported.output).toBe(0);
  await open.stop();
  upstream.requests.length = 0;
  const imported = await operate(inside.text, closed);
  expect(imported.exitCode, imported.output).toBe(0);

  const runner = createRunner([]);
  const lines = `${setUp}\n${job.text}`.replaceAll('https://larder.corp.example', closed.url);
  const { exitCode, output } = await runner.run(lines);
  expect(output.match(/^installed .*/gm), output).toEqual([
    'installed tofu 1.12.6',
    'installed terragrunt 1.0.6',
    'installed tflint 0.62.1',
    'installed tflint-ruleset-terraform 0.14.1',
  ]);
  expect(installedIn(runner.project), output).toEqual(['provider', 'registry module']);
  expect(output).toMatch(/All plugins are already installed.*"unused" is declared but not used/s);
  expect(exitCode).toBe(2); // tflint has found something
  expect(readFileSync(join(runner.home, 'plugin-has-run'), 'utf8')).toBe('');
  expect([upstream.requests, takeLeaks()]).toEqual([[], []]);
});

test('mise installs OpenTofu, Terragrunt and tflint from that sealed mirror', async () => {
  const [commands] = readBlocks('docs/tools.md', 'mise');
  const machine = createRunner(['mise']);
  const { exitCode, output } = await machine.run(
    `${commands.text.replaceAll('https://larder.corp.example', closed.url)}mise exec -- tofu version\nmise exec -- terragrunt --version`,
    { CI: 'true', HTTP_PROXY: publicHosts.proxy },
  );
  expect([exitCode, takeLeaks()], output).toEqual([0, []]);
  expect(output).toMatch(/^OpenTofu v\d.*^terragrunt version/ms);
});
