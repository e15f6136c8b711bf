import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject } from 'vitest';
import { startChain, TOKEN } from '../../support/chain.ts';
import { writeFiles } from '../../support/freeze.ts';
import { startInProcess } from '../../support/in-process.ts';
import type { Larder } from '../../support/larder.ts';
import { testWith } from '../../support/resources.ts';
import { init } from '../../support/terraform.ts';

const test = testWith('terraform');
const ca = join(inject('identity'), 'ca.pem');

/** Runs `init` through the inner mirror, with the settings of docs/clients.md. */
function initInside(inner: Larder, files: Record<string, string>): ReturnType<typeof init> {
  const hosts = ['registry.terraform.io', 'registry.opentofu.org'];
  const gitConfig = `[url "${inner.url}/git/github.com/"]\n  insteadOf = https://github.com/
[http "${inner.url}/"]\n  sslCAInfo = ${ca}\n  extraHeader = Authorization: Bearer ${TOKEN}\n`;
  const blocks = hosts.map((host) => {
    const base = `${inner.url}/registry/${host}/v1`;
    const services = `"modules.v1" = "${base}/modules/", "providers.v1" = "${base}/providers/"`;
    return `host "${host}" { services = { ${services} } }\ncredentials "${host}" { token = "${TOKEN}" }\n`;
  });
  const directory = writeFiles({ ...files, '.gitconfig': gitConfig, 'cli.tfrc': blocks.join('') });
  const env = { TF_CLI_CONFIG_FILE: join(directory, 'cli.tfrc'), NO_PROXY: 'localhost' };
  return init({ door: 'host', larder: inner, directory, env, timeoutMs: 90_000 });
}

test('init gets through two mirrors what it gets directly, and origins send each archive once', async () => {
  const { registry, inner, publish, downloadsOf } = await startChain(startInProcess);
  const files = publish('acme');
  const runs = await Promise.all([initInside(inner, files), initInside(inner, files)]);
  for (const { exitCode, output } of runs) expect(exitCode, output).toBe(0);
  expect(downloadsOf('/acme/')).toEqual(['net', 'one', 'two']);
  expect(registry.requests.filter(({ authorization }) => authorization)).toEqual([]);

  const direct = await init({ door: 'direct', registry, directory: writeFiles(files), env: { GIT_SSL_CAINFO: ca } });
  expect(direct.lock, direct.output).toContain('registry.opentofu.org/acme/two');
  for (const { lock, directory } of runs) {
    expect(lock).toBe(direct.lock);
    for (const path of ['packed/main.tf', 'listed/sub/main.tf', 'cloned/main.tf']) {
      const read = (root: string): string => readFileSync(join(root, '.terraform/modules', path), 'utf8');
      expect(read(directory)).toBe(read(direct.directory));
    }
  }
});
