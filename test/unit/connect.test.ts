import { join } from 'node:path';
import { expect, test } from 'vitest';
import { githubStep, gitlabInclude, jobLines, setupLine } from '../../src/connect/lines.ts';
import { renovateBot } from '../../src/connect/renovate.ts';
import { fillTemplate, readTemplate } from '../../src/connect/scripts.ts';
import * as snippets from '../../src/connect/snippets.ts';
import { readBlocks } from '../support/manual.ts';

const open = {
  url: 'https://larder.corp.example',
  registries: ['registry.opentofu.org'],
  otherServices: { 'registry.opentofu.org': {} },
  gitHosts: ['github.com'],
  needsToken: false,
  hasOwnAuthority: false,
};
const closed = { ...open, needsToken: true, hasOwnAuthority: true };

test.for([
  ['the line', setupLine(open, 'Linux')],
  ['the line for Windows', setupLine(open, 'Windows')],
  ['the Action', githubStep(closed, 'tofu@1.12.6')],
  ['the template', gitlabInclude(closed, 'tofu@1.12.6')],
  ['any other job', jobLines(closed, 'tofu@1.12.6')],
  ['host blocks', snippets.hostBlocks(open)],
  [
    'network_mirror',
    snippets.networkMirror({ ...open, registries: ['registry.opentofu.org', 'registry.terraform.io'] }),
  ],
  ['oci_mirror', snippets.ociMirror(open)],
  ['git', snippets.gitConfig(closed)],
  ["Terragrunt's variable", snippets.terragrunt(closed)],
  ["Terragrunt's token", snippets.terragruntCredentials(closed)],
  ['tfenv', snippets.tfenv(closed)],
])('the manual has what "Connect" shows for %s', ([_name, text]) => {
  const blocks = ['clients', 'integrations', 'modules', 'tools'].flatMap((page) => readBlocks(`docs/${page}.md`));
  expect(blocks.map((block) => block.text)).toContain(text);
});

test("a person's new token replaces the placeholder everywhere, but is in no job's lines", () => {
  const connection = { ...closed, token: 'larder_secret' };
  const { hostBlocks, networkMirror, ociMirror, gitConfig, terragruntCredentials, tfenv, tenv } = snippets;
  const texts = [hostBlocks, networkMirror, ociMirror, gitConfig, terragruntCredentials, tfenv, tenv].map((write) =>
    write(connection),
  );
  for (const text of [...texts, setupLine(connection, 'macOS'), setupLine(connection, 'Windows')]) {
    expect(text).toContain('larder_secret');
    expect(text).not.toContain('YOUR TOKEN');
  }
  for (const write of [githubStep, gitlabInclude, jobLines])
    expect(write(connection, 'tofu')).not.toContain('larder_secret');
});

test('a registry with a token of its own does not get that of the mirror', async () => {
  const registries = ['a.example', 'cloud.example', 'forwarded.example'];
  const connection = {
    ...closed,
    registries,
    otherServices: { 'cloud.example': { 'tfe.v2': 'x' } },
    forwarded: ['forwarded.example'],
  };
  expect(
    fillTemplate(await readTemplate(join(import.meta.dirname, '../../src/connect'), 'sh'), 'sh', connection, ''),
  ).toContain("\nTOKEN_REGISTRIES='a.example' ");
});

test('a value that looks like a placeholder stays as it is', () => {
  expect(
    fillTemplate("'@URL@' '@NEEDS_TOKEN@'", 'sh', { ...closed, url: "https://a.example/'@NEEDS_TOKEN@'$&" }, ''),
  ).toBe("'https://a.example/'\\''@NEEDS_TOKEN@'\\''$&' 'yes'");
});

test("the configuration of the Renovate bot never has a person's token", () => {
  expect(renovateBot({ ...closed, token: 'of-a-person' })).toContain('"token": "YOUR TOKEN"');
});
