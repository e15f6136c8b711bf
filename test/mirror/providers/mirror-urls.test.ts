/** The URLs that people write into `network_mirror`, and the links that lead from there to the archives. */
import { expect, test, vi } from 'vitest';
import { ResponseCache } from '../../../src/http/response-cache.ts';
import { MIRROR_AT_ROOT } from '../../../src/kinds/providers/mirror-at-root.ts';
import { startInProcess } from '../../support/in-process.ts';
import { startRegistry } from '../../support/registry.ts';
import { atEnd } from '../../support/resources.ts';

const registry = await startRegistry();
const widget = registry.provider('acme/widget', { versions: ['1.0.0', '2.0.0'] });
const { name } = widget.archive('1.0.0');
const tokens = [{ name: 'team', token: 'token-of-team', roles: ['read'], addresses: ['registry.terraform.io/acme/*'] }];
const asTeam = { headers: { authorization: 'Bearer token-of-team' } };
const open = await startInProcess({ registry });
const closed = await startInProcess({ registry, config: { access: { anonymous: 'none', tokens } } });
const BASES = ['/providers/', '/'];

test('requests at the root count as those of the network mirror, and their responses are cached', async () => {
  const keep = vi.spyOn(ResponseCache.prototype, 'keep');
  atEnd(() => keep.mockRestore());
  const isRouted = async (): Promise<boolean> => {
    keep.mockClear();
    expect((await open.get(`/${widget}/index.json`)).json()).toEqual({ versions: { '1.0.0': {}, '2.0.0': {} } });
    return keep.mock.calls.length > 0;
  };
  expect(await isRouted()).toBe(true);
  await expect.poll(isRouted).toBe(false);
  await expect.poll(async () => `${(await open.get('/metrics')).body}`).toMatch(/door="mirror".*\} [1-9]/);
});

test.for(BASES)('below %s, a link without a ticket is the name of the file', async (base) => {
  const { archives } = (await open.get(`${base}${widget}/1.0.0.json`)).json();
  expect(archives.linux_amd64.url).toBe(name);
  expect((await open.get(`${base}${widget}/${name}`)).status).toBe(200);
});

test.for(BASES)('below %s, a link with a ticket stays under the sub-path of a proxy', async (base) => {
  const path = `${base}${widget}/1.0.0.json`;
  const { archives } = (await closed.get(path, asTeam)).json();
  const { pathname } = new URL(archives.linux_amd64.url, `${closed.url}/larder${path}`);
  expect(pathname).toMatch(/^\/larder\/get\//);
  expect((await closed.get(pathname.replace('/larder', ''))).status).toBe(200);
});

test.for(['index.json', '1.0.0.json', name])('at the root, %s needs a token that allows it', async (file) => {
  expect((await closed.get(`/${widget}/${file}`, asTeam)).status).toBe(200);
  expect((await closed.get(`/${widget}/${file}`)).status).toBe(401);
  expect((await closed.get(`/registry.terraform.io/other/widget/${file}`, asTeam)).status).toBe(403);
});

test('a block holds at the root', async () => {
  await open.admin('PUT', '/blocks', { patterns: [`${widget} 2.0.0`], reason: 'it is bad' });
  expect((await open.get(`/${widget}/index.json`)).json()).toEqual({ versions: { '1.0.0': {} } });
  expect((await open.get(`/${widget}/${widget.archive('2.0.0').name}`)).status).toBe(410);
});

test.for([
  ['/localhost/acme/widget/index.json?a=b', true],
  ['/git.corp.example/acme/widget/1.0.0-rc.1.json', true],
  ['/registry/registry.terraform.io/v2/index.json', false],
  ['/providers/acme/widget/index.json', false],
  ['/terraform/1.9.0/index.json', false],
  ['/?a/b/c/index.json', false],
] as const)('%s is a request for the network mirror at the root: %s', ([url, isMatch]) => {
  expect(MIRROR_AT_ROOT.test(url)).toBe(isMatch);
});

test.for(['/providers/', '/providers'])('%s tells a person without a token what it is', async (path) => {
  const { status, headers, body } = await closed.get(path);
  expect([status, headers['content-type']]).toEqual([200, 'text/plain; charset=utf-8']);
  expect(`${body}`).toContain(`url     = "${closed.url}/providers/"`);
  expect(`${body}`).toContain(`credentials "${closed.host}"`);
});

test("the start prints the mirror's URL", () => {
  expect(open.output()).toContain(`network_mirror { url = "${open.url}/providers/" }`);
});
