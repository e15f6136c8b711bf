import { text as readText } from 'node:stream/consumers';
import { expect, test, vi } from 'vitest';
import { startInProcess } from '../../support/in-process.ts';
import { LARDER_ADMIN_TOKEN } from '../../support/larder.ts';
import { startRegistry, status } from '../../support/registry.ts';
import { atEnd } from '../../support/resources.ts';

const registry = await startRegistry();
const larder = await startInProcess({ registry });
const path = '.terraform.lock.hcl';

test('fetch leaves out a platform that only SHA256SUMS names, but not a listed one whose archive is gone', async () => {
  const provider = registry.provider('hashicorp/partial', { platforms: ['linux_amd64', 'linux_arm64', 'plan9_mips'] });
  const platforms = ['amd64', 'arm64'].map((arch) => ({ os: 'linux', arch }));
  const versions = [{ version: '1.0.0', platforms }];
  registry.serve('https://registry.terraform.io/v1/providers/hashicorp/partial/versions', { versions });
  registry.on('/partial/1.0.0/download/plan9', status(404));
  const request = { files: [{ path, text: `provider "${provider}" {\n  version = "1.0.0"\n}\n` }], fetch: true };
  const named = await larder.admin('POST', '/lock', { ...request, platforms: ['linux_amd64', 'plan9_mips'] });
  expect(named.providers).toMatchObject([{ outcome: 'completed', missing: [], unsupported: ['plan9_mips'] }]);
  const all = await larder.admin('POST', '/lock', request);
  expect(all.problems).toEqual([]);
  expect(all.text.match(/"h1:/g)).toHaveLength(2);
  expect(all.text.match(/"zh:/g)).toHaveLength(3);

  const gone = registry.provider('hashicorp/gone', { platforms: ['linux_amd64'] });
  registry.on(gone.archive().name, status(404));
  const files = [{ path, text: `provider "${gone}" {\n  version = "1.0.0"\n}\n` }];
  expect((await larder.admin('POST', '/lock', { files, fetch: true })).providers).toMatchObject([
    { outcome: 'failed' },
  ]);
});

test('a slow download does not leave the connection silent, which clients and proxies would close', async () => {
  // For the server's new intervals, 15 s pass in every 50 ms.
  const clock = setInterval(() => vi.advanceTimersByTime(15_000), 50);
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  atEnd(() => {
    vi.useRealTimers();
    clearInterval(clock);
  });
  const provider = registry.provider('hashicorp/slow');
  const { name, sha256 } = provider.archive();
  const asked = new Promise((resolve) => registry.on(name, (_req, _res, next) => resolve(next), 1));
  const text = `provider "${provider}" {\n  version = "1.0.0"\n}\n`;
  const post = (type: string, body: string) =>
    larder.open('/admin/lock?platform=linux_amd64&fetch=true', {
      method: 'POST',
      headers: { authorization: `Bearer ${LARDER_ADMIN_TOKEN}`, 'content-type': type },
      body,
    });
  const plain = post('application/json', text); // no JSON, so it has to wait in silence, because its status depends on the result
  const release = await asked;
  const answer = await post('application/json', JSON.stringify({ files: [{ path, text }] }));
  release();
  const completed = expect.stringMatching(`^provider [^]*"h1:[^]*"zh:${sha256}`);
  expect(await readText(await plain)).toEqual(completed);
  const body = await readText(answer);
  expect(body).toMatch(/^\n+\{/);
  expect(JSON.parse(body)).toMatchObject({ problems: [], text: completed });
});

test.for([
  ['the usual form', '[\n    "h1:a",\n    "zh:z",\n  ]', '[\n    "h1:a",\n    "NEW",\n    "zh:z",\n  ]'],
  ['CRLF', '[\r\n    "h1:a",\r\n  ]\r\n', '[\r\n    "h1:a",\r\n    "NEW",\r\n  ]\r\n'],
  ['one line', '["h1:a"]', '["h1:a", "NEW",]'],
  ['one line, sorted', '["zh:z"]', '["NEW", "zh:z"]'],
  [
    'comments',
    '[ # "zh:z"\n    "h1:a" // ours\n    /* "zh:z" */\n  ]',
    '[ # "zh:z"\n    "h1:a", // ours\n    /* "zh:z" */\n    "NEW",\n  ]',
  ],
  ['an empty list', '[]', '[\n    "NEW",\n  ]'],
  ['an empty list on two lines', '[\n  ]', '[\n    "NEW",\n  ]'],
] as const)('adds to a list and changes nothing else: %s', async ([, list, expected]) => {
  const provider = registry.provider('hashicorp/form', { platforms: ['linux_amd64'] });
  const block = (list: string) =>
    `# Ours.\nprovider "${provider}" {\n  version = "1.0.0" # kept\n  hashes = ${list}\n}\n\n\n`;
  const broken = 'provider "registry.terraform.io/hashicorp/absent" {\n  version = "1.0.0"\n}';
  const { text, problems } = await larder.admin('POST', '/lock', { files: [{ path, text: block(list) + broken }] });
  expect(text).toBe(block(expected.replace('NEW', `zh:${provider.archive().sha256}`)) + broken);
  expect(problems).toEqual([{ file: path, line: expect.any(Number), message: expect.stringContaining('absent') }]);
});
