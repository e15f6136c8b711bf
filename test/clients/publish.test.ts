/** Compares what `larder publish` refuses with what the real CLIs can install and start, and publishes through nginx. */
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { parse } from 'yaml';
import { startInProcess } from '../support/in-process.ts';
import { readBlocks } from '../support/manual.ts';
import { startNginx } from '../support/nginx.ts';
import { writeRelease } from '../support/own-providers.ts';
import { startRegistry } from '../support/registry.ts';
import { freePort, temporaryDirectory, testWith } from '../support/resources.ts';
import { init } from '../support/terraform.ts';
import { zip } from '../support/zip.ts';

const ACME = 'terraform.local/acme';
const NAME = 'terraform-provider-widget_v1.0.0';
const SCRIPT = '#!/bin/sh\n: > started\n';
const PROGRAM = { [NAME]: SCRIPT };
const platform = `linux_${process.arch === 'x64' ? 'amd64' : process.arch}`;
const registry = await startRegistry();
const larder = await startInProcess({ registry, config: { providers: { namespaces: { [ACME]: {} } } } });

/** Whether a CLI starts the program, and can install it again with the lock file that it has written. */
async function canUse(cli: string, path: string): Promise<boolean> {
  const options = { cli, door: 'installation', method: { filesystem_mirror: [{ path }] } } as const;
  const { directory } = await init({ ...options, providers: [`${ACME}/widget`] });
  await init({ ...options, directory, command: ['providers', 'schema', '-json'] });
  if (!existsSync(join(directory, 'started'))) return false;
  rmSync(join(directory, '.terraform'), { recursive: true });
  return (await init({ ...options, directory })).exitCode === 0;
}

testWith('terraform', 'tofu').for<[string, Buffer, string?]>([
  ['files in a directory', zip({ ...PROGRAM, 'docs/index.md': 'x' })],
  ['no executable bit', zip(PROGRAM, { mode: 0o100644 }), 'chmod +x'],
  ['the attributes of Windows', zip(PROGRAM, { system: 0 }), 'on Linux or macOS'],
  ['an entry for a directory', zip({ ...PROGRAM, 'docs/': '', 'docs/index.md': 'x' }), 'zip -D'],
  ['./ before a name', zip({ [`./${NAME}`]: SCRIPT }), `add the file as ${NAME}`],
  ['a link', zip({ [NAME]: '../build/widget' }, { mode: 0o120777 }), 'is a symbolic link'],
  ['a file named like the program', zip({ ...PROGRAM, 'terraform-provider-widget.md': '' }), 'would start'],
  ['a program for macOS', zip({ [NAME]: Buffer.from('cffaedfe'.padEnd(64, '0'), 'hex') }), 'GOOS=linux'],
])('publish and the CLIs agree about a zip with %s', async ([, bytes, refusal]) => {
  const mirror = temporaryDirectory();
  const directory = join(mirror, ACME, 'widget');
  mkdirSync(directory, { recursive: true });
  writeFileSync(join(directory, `terraform-provider-widget_1.0.0_${platform}.zip`), bytes);
  const verdicts = await Promise.all(['terraform', 'tofu'].map((cli) => canUse(cli, mirror)));
  const { exitCode, output } = await larder.command(['publish', ACME, directory, '--dry-run']);
  expect(output).toContain(refusal ?? 'would be published');
  expect(verdicts).toEqual([exitCode === 0, exitCode === 0]);
});

// No ingress controller runs: the annotation's value goes into the directive that the controller would write.
testWith('nginx')("nginx's limit is named in the error, and the manual's annotation lifts it", async () => {
  const { text } = readBlocks('docs/operating.md', 'Several replicas').find(({ file }) => file === 'values.yaml');
  const limit = parse(text).ingress.annotations['nginx.ingress.kubernetes.io/proxy-body-size'];
  const { directory } = writeRelease('large', { content: randomBytes(20_000_000) });
  const publishBehind = async (settings: string) => {
    const port = await freePort();
    await startNginx(port, `server { listen 127.0.0.1:${port}; ${settings} location / { proxy_pass ${larder.url}; } }`);
    return larder.command(['publish', ACME, directory], `http://localhost:${port}`);
  };
  const words = /a proxy in front of .* too large.*client_max_body_size/s;
  expect(await publishBehind('')).toEqual({ exitCode: 2, output: expect.stringMatching(words) });
  expect(await publishBehind(`client_max_body_size ${limit};`)).toMatchObject({ exitCode: 0 });
});
