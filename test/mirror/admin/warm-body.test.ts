/** What people send to `POST /admin/warm`. */
import { expect, test } from 'vitest';
import { shortNames } from '../../support/freeze.ts';
import { startInProcess } from '../../support/in-process.ts';
import { LARDER_ADMIN_TOKEN } from '../../support/larder.ts';
import { startRegistry } from '../../support/registry.ts';

const registry = await startRegistry();
for (const host of ['registry.terraform.io', 'registry.opentofu.org'])
  registry.provider(`${host}/a/b`, { versions: ['1.1.0', '1.10.0'] });
const larder = await startInProcess({ registry, config: { warm: { client: 'terraform' } } });
const authorization = `Bearer ${LARDER_ADMIN_TOKEN}`;
const FORM = 'application/x-www-form-urlencoded';

function post(body: string, type = 'application/json', query = '') {
  return larder.get(`/admin/warm${query}`, { method: 'POST', headers: { authorization, 'content-type': type }, body });
}

async function warm(...request: Parameters<typeof post>) {
  const response = await post(...request);
  expect(response.status, `${response.body}`).toBe(202);
  const read = () => larder.admin('GET', `/jobs/${response.json().job}`);
  await expect.poll(read).toMatchObject({ state: 'done' });
  const { items, problems } = await read();
  return { warmed: shortNames(items.filter(({ state }) => state !== 'failed')), problems };
}

test.for([
  ['', 'names nothing'],
  ['{}', 'names nothing'],
  ['{"providers": [], "platforms": ["linux_amd64"]}', 'names nothing'],
  ['["a/b"]', 'the body'],
  ['{"providers": {"a/b": "1.0.0"}}', 'providers'],
  ['{"providers": ["a/b:1.0.0"]}', '"b:1.0.0" is not a valid provider type'],
  ['{"providers": ["a/b latest"]}', '"latest" is not a version constraint'],
  ['{"providers": [""]}', 'providers'],
  ['{"providers": [{"name": "a/b"}]}', 'source'],
  ['{"providers": [{"source": "a/b", "versions": ["1.0.0"]}]}', '"versions"'],
  ['{"providers": ["a/b"], "platform": "linux_amd64"}', 'platform'],
  ['{"provider": [{"source": "a/b", "version": "1.0.0"}]}', 'provider'],
  ['{"modules": ["a/b"]}', 'a/b is in no registry'],
  ['{"clis": ["pulumi"]}', 'pulumi'],
  ['{"files": [{"path": "main.tf", "text": "module {{"}]}', 'main.tf'],
])('%s gets 400 with an example, and starts no job', async ([body, cause]) => {
  const before = await larder.admin('GET', '/jobs');
  const response = await post(body);
  expect(response.status).toBe(400);
  const hint = expect.stringContaining('{"providers": ["hashicorp/aws ~> 5.0"]');
  expect(response.json()).toMatchObject({ errors: [expect.stringContaining(cause)], hint });
  expect(`${response.body}`).not.toContain('.json');
  expect(await larder.admin('GET', '/jobs')).toHaveLength(before.length);
});

test.for([
  ['{"providers": [{"source": "a/b", "version": "1.1.0"}], "client": "tofu"}', 'tofu:a/b 1.1.0'],
  ['{"providers": [{"source": "a/b", "version": 1.10}]}', 'tf:a/b 1.10.0'],
  ['{"providers": {"source": "a/b"}}', 'tf:a/b 1.10.0'],
  ['{"providers": "a/b@1.1.0", "platforms": "linux_amd64", "modules": null}', 'tf:a/b 1.1.0'],
])('%s is read as a warm list is', async ([body, item]) => {
  expect(await warm(body)).toEqual({ warmed: [item], problems: [] });
});

test('a body with source and version is warmed despite its mistakes, which the job names', async () => {
  const body = '{"providers": [{"source": "a/b"}, {"name": "c/d"}], "platforms": ["mac"], "comment": "nightly"}';
  const { warmed, problems } = await warm(body);
  expect(warmed).toEqual(['tf:a/b 1.10.0']);
  expect(problems.map(({ file }) => file).sort()).toEqual(['"comment"', 'platforms[0]', 'providers[1]']);
});

test('a lock file and a warm list can be posted as they are', async () => {
  const lock = 'provider "registry.opentofu.org/a/b" {\n  version = "1.1.0"\n}\n';
  const query = '?file=.terraform.lock.hcl&platform=linux_amd64&client=tofu';
  expect(await warm(lock, FORM, query)).toEqual({ warmed: ['tofu:a/b 1.1.0'], problems: [] });
  expect((await warm('providers: [a/b]', FORM, '?file=warm.yaml')).warmed).toEqual(['tf:a/b 1.10.0']);
  expect((await post('providers: []', FORM, '?file=warm.yaml')).status).toBe(400);
});

test('curl -d is told the content type, and GET the method', async () => {
  expect((await post('{"providers": ["a/b"]}', FORM)).json()).toMatchObject({
    errors: [expect.stringContaining(FORM)],
    hint: expect.stringContaining("-H 'Content-Type: application/json'"),
  });
  for (const path of ['/admin/warm', '/admin/gaps']) {
    const response = await larder.get(path, { headers: { authorization } });
    expect(response).toMatchObject({ status: 405, headers: { allow: 'POST' } });
    expect(response.json().errors).toEqual([`${path} takes POST, not GET`]);
  }
});

test('JSON whose quotes a shell has removed gets a hint about quotes', async () => {
  expect((await post('{providers: [a/b]}')).json().hint).toContain('single quotes');
});

test('a request without a token is told the header', async () => {
  const response = await larder.get('/admin/warm', { method: 'POST' });
  expect(response.status).toBe(401);
  expect(response.json().hint).toContain('Authorization: Bearer TOKEN');
});

test.for([
  ['registry.opentofu.org:8443', 'if you mean registry.opentofu.org, leave out the port'],
  ['other.example.test:8443', 'is not mirrored here; an operator can add it'],
])('a job for %s says how to correct the hostname', async ([host, hint]) => {
  const { job } = (await post(`{"providers": ["${host}/a/b"]}`)).json();
  await expect.poll(async () => JSON.stringify(await larder.admin('GET', `/jobs/${job}`))).toContain(hint);
});
