/** What the tokens of CI jobs, people and pipelines may do, and how that ends. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, inject, test } from 'vitest';
import { IssuedTokens } from '../../../src/policy/identity/issued-tokens.ts';
import { DiskFiles } from '../../../src/storage/files.ts';
import { toolSettings } from '../../support/github.ts';
import { startInProcess } from '../../support/in-process.ts';
import { AUDIENCE, publishIssuer } from '../../support/oidc.ts';
import { GIT_HOST, MONOREPO, READER_TOKEN, startCompanyGit } from '../../support/own-modules.ts';
import { temporaryDirectory } from '../../support/resources.ts';
import { openStore } from '../../support/state.ts';

const { registry, repositories, startOwn } = await startCompanyGit(startInProcess);
repositories.commit('platform/terraform-aws-net.git', { 'main.tf': '' }, 'v1.0.0');
repositories.commit(MONOREPO, { 'modules/queue/main.tf': '' }, 'modules/queue/v1.0.0');
const widget = registry.provider('acme/widget', { platforms: ['linux_amd64', 'darwin_arm64'] });
const other = registry.provider('other/gadget');
const { issuer, sign } = await publishIssuer(registry, 'https://ci.example.test');
const rules = [
  { claims: { project: 'acme/*' }, name: 'ci:{project}', addresses: ['*/acme/*'] },
  { claims: { project: 'acme/warm*' }, roles: ['warm'], addresses: ['*/acme/*'] },
  { claims: { project: 'acme/release' }, roles: ['refresh'], addresses: ['*/platform/*'] },
  { claims: { project: 'acme/admin' }, roles: ['read', 'admin'] },
];
const audit = join(temporaryDirectory(), 'audit.log');
const access = {
  tokens: [{ name: 'reader', token: READER_TOKEN }],
  issuers: [{ issuer, audience: AUDIENCE, ca: join(inject('identity'), 'ca.pem'), rules }],
};
const tools = toolSettings([{ repository: 'hidden-owner/deployer', private: true }]);
const larder = await startOwn({ access, tools, log: { audit } }, undefined, { timing: { allReplicasMs: 0 } });

/** @param request such as `POST /admin/warm` */
function ask(request: string, token?: string, body: unknown = {}, headers = {}, at = larder) {
  const [method, path] = request.split(' ');
  const all = { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }), ...headers };
  const text = typeof body === 'string' ? body : JSON.stringify(body);
  return at.get(path, { method, headers: all, body: method === 'GET' ? undefined : text });
}
const statusOf = async (...args: Parameters<typeof ask>) => (await ask(...args)).status;
const exchange = async (project: string) => (await ask('POST /setup/token', await sign({ project }))).json().token;
const readAudit = () =>
  readFileSync(audit, 'utf8')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
const expectAudited = (line: object) => expect.poll(readAudit).toContainEqual(expect.objectContaining(line));

/** Returns the token of `larder login`, as the provider's answer would lead to it. */
async function signIn(grant: object): Promise<string> {
  const tokens = new IssuedTokens(openStore(new DiskFiles(larder.data, temporaryDirectory())));
  const code = await tokens.createCode({ person: 'sub', isSession: true, ...grant }, 'proof', 600_000);
  return (await tokens.redeemCode(code, 'proof')).token;
}

describe('a job token', () => {
  test('does not keep the role refresh, and its exchange is audited', async () => {
    const refresh = 'POST /admin/refresh?module=platform/net/aws';
    expect(await statusOf(refresh, await sign({ project: 'acme/release' }))).toBe(200);
    const token = await exchange('acme/release');
    expect(await statusOf(refresh, token)).toBe(403);
    await expectAudited({ event: 'job token issued', client: 'ci:acme/release' });
    expect(readFileSync(audit, 'utf8')).not.toContain(token);
  });

  test('is revoked by its name at all replicas, with its links; other jobs and later ones go on', async () => {
    const second = await startInProcess({
      registry,
      config: { access: { ...access, anonymous: 'none' }, data: larder.data },
    });
    const [token, ofOther] = [await exchange('acme/leaked'), await exchange('acme/fine')];
    const release = `GET /providers/${widget}/1.0.0.json`;
    const { archives } = (await ask(release, token, {}, {}, second)).json();
    const link = `GET ${archives.linux_amd64.url.replace('../../../..', '')}`;
    expect(await statusOf(link)).toBe(200);
    expect((await larder.command(['tokens'])).output).toMatch(/ci:acme\/leaked +job tokens/);

    const revoked = await larder.command(['revoke-token', 'ci:acme/leaked']);
    expect(revoked).toEqual({ exitCode: 0, output: expect.stringContaining('its job tokens are revoked') });
    expect((await ask('GET /admin/whoami', token)).json().errors).toEqual(["the job's token has been revoked"]);
    expect(await statusOf(link)).toBe(403);
    await expect.poll(() => statusOf(release, token, {}, {}, second)).toBe(401);
    await second.restart();
    expect(await statusOf(release, token, {}, {}, second)).toBe(401);
    expect(await statusOf(release, ofOther, {}, {}, second)).toBe(200);
    expect(await statusOf(release, await exchange('acme/leaked'), {}, {}, second)).toBe(200);
  });

  test('is not said to be revoked for a mistyped name, or for its secret', async () => {
    const mistyped = await larder.command(['revoke-token', 'ci:acme/laeked']);
    expect(mistyped).toEqual({ exitCode: 2, output: expect.stringContaining('nothing was revoked') });
    const bySecret = await larder.command(['revoke-token', await exchange('acme/fine')]);
    expect(bySecret).toEqual({ exitCode: 2, output: expect.stringContaining("revoked by its job's name") });
  });
});

describe('the role warm', () => {
  const run = (token: string, command: string, provider: object) =>
    larder.command([command, '--provider', `${provider}`, '--platform', 'darwin_arm64'], larder.url, {
      LARDER_TOKEN: token,
    });

  test('gives a job warm and gaps within its addresses, and no right to issue tokens', async () => {
    const token = await exchange('acme/warm');
    expect(await run(token, 'gaps', widget)).toMatchObject({ exitCode: 1 });
    expect(await run(token, 'warm', widget)).toMatchObject({ exitCode: 0 });
    expect(await run(token, 'gaps', widget)).toMatchObject({ exitCode: 0 });
    expect(await run(token, 'warm', other)).toEqual({ exitCode: 1, output: expect.stringContaining('may not read') });
    expect(registry.count('other/gadget')).toBe(0);
    expect(await statusOf('POST /admin/tokens', await sign({ project: 'acme/warm' }), { name: 'more' })).toBe(403);
    expect(await statusOf('POST /admin/warm', await exchange('acme/fine'))).toBe(403);
  });

  test("shows and cancels no other client's job", async () => {
    const token = (await larder.command(['create-token', 'nightly', '--warm'])).output.split('\n')[0];
    const needs = { providers: [`${widget}`] };
    const { job } = (await ask('POST /admin/warm', await sign({ project: 'acme/warm' }), needs)).json();
    expect((await ask('GET /admin/jobs', token)).json()).toEqual([]);
    for (const request of [`GET /admin/jobs/${job}`, `GET /admin/jobs/${job}/events`, `POST /admin/jobs/${job}/cancel`])
      expect(await statusOf(request, token), request).toBe(403);
    expect(await run(token, 'warm', widget)).toMatchObject({ exitCode: 0 });
  });

  test('is what doctor suggests for a rule with the role admin, which keeps its rights', async () => {
    const sealed = await startInProcess({ registry, config: { access, sealed: true } });
    const { checks } = await sealed.admin('POST', '/doctor');
    const detail = expect.stringMatching(/^access.issuers.0.rules.3 .*can issue tokens.*roles: \[read, warm\]/);
    expect(checks.filter(({ name }) => name === 'rule')).toEqual([
      { subject: issuer, name: 'rule', verdict: 'warning', detail },
    ]);
    expect(await statusOf('POST /admin/tokens', await sign({ project: 'acme/admin' }), { name: 'more' })).toBe(201);
  });
});

describe('the role refresh', () => {
  const push = (path: string) => ({
    ref: 'refs/tags/v1.0.0',
    project: { git_http_url: `https://${GIT_HOST}/${path}` },
  });

  test('holds only for its addresses, and the audit log names the modules', async () => {
    const created = await larder.command(['create-token', 'hook', '--refresh', '--address', '*/platform/*']);
    const token = created.output.split('\n')[0];
    const modules = [`${larder.name}/platform/net/aws`];
    expect(await statusOf('POST /admin/refresh?module=infra/queue/aws', token)).toBe(403);
    expect(await statusOf('POST /admin/refresh?module=infra/queue/aws', await sign({ project: 'acme/release' }))).toBe(
      403,
    );
    expect((await ask('POST /admin/refresh', token, push(MONOREPO))).json()).toMatchObject({ repositories: 0 });
    expect((await ask('POST /admin/refresh?module=platform/net/aws', token)).json()).toMatchObject({ repositories: 1 });
    expect((await ask('POST /admin/refresh', token)).json()).toEqual({ repositories: 1, isDone: true });
    expect(registry.count(MONOREPO)).toBe(0);
    await expectAudited({
      client: 'hook',
      path: '/admin/refresh',
      modules,
      repositories: [`${GIT_HOST}/platform/terraform-aws-net`],
    });
  });

  test('is enough for a person to sign in, refresh and sign out, in a file that earlier releases read', async () => {
    const token = await signIn({
      name: 'releaser',
      roles: ['refresh'],
      addresses: [],
      refreshAddresses: ['*/platform/*'],
    });
    expect((await ask('GET /admin/whoami', token)).json()).toMatchObject({ name: 'releaser' });
    expect(await statusOf('POST /admin/refresh?module=platform/net/aws', token)).toBe(200);
    expect(await statusOf('POST /admin/refresh?module=infra/queue/aws', token)).toBe(403);
    expect(await statusOf(`GET /providers/${widget}/index.json`, token)).toBe(403);
    expect(readFileSync(join(larder.data, 'state/tokens.json'), 'utf8')).not.toMatch(/refresh|warm/);
    expect(await statusOf('POST /admin/sign-out', token)).toBe(200);
    expect(await statusOf('GET /admin/whoami', token)).toBe(401);
    await expectAudited({ event: 'signed out', client: 'releaser' });
  });

  test('of a webhook gets no error from a sealed mirror, while a pipeline and the command do', async () => {
    const sealed = await startOwn({ sealed: true });
    const { token } = await sealed.admin('POST', '/tokens', { name: 'hook', roles: ['refresh'] });
    const headers = { 'x-gitlab-event': 'Tag Push Hook', 'x-gitlab-token': token };
    const answer = await ask('POST /admin/refresh', undefined, push(MONOREPO), headers, sealed);
    expect(answer.status).toBe(200);
    expect(answer.json()).toMatchObject({ repositories: 0, isDone: false, failure: expect.stringContaining('sealed') });
    expect(await statusOf('POST /admin/refresh', token, {}, {}, sealed)).toBe(503);
    expect(await sealed.command(['refresh'])).toEqual({ exitCode: 2, output: expect.stringContaining('is sealed') });
  });

  test('of a webhook gets no error from a git host that fails', async () => {
    const answer = await ask(
      'POST /admin/refresh',
      await sign({ project: 'acme/release' }),
      push('platform/terraform-aws-gone.git'),
    );
    expect(answer.status).toBe(200);
    expect(answer.json()).toMatchObject({ isDone: false, failure: expect.stringContaining('terraform-aws-gone') });
  });
});

test('only a client that may read a private tool learns its owner from its short name', async () => {
  const text = 'deployer 1.0.0';
  const askBoth = async (token?: string) => [
    `${(await ask('POST /setup/tools?format=.tool-versions', token, text)).body}`,
    `${(await ask('POST /admin/gaps', token, { files: [{ path: '.tool-versions', text }] })).body}`,
  ];
  for (const answer of [...(await askBoth()), ...(await askBoth(await exchange('acme/fine')))]) {
    expect(answer).toContain('deployer needs a token that may read it');
    expect(answer).not.toContain('hidden-owner');
  }
  for (const answer of await askBoth(READER_TOKEN)) expect(answer).toContain('hidden-owner/deployer');
});

test('refusals name their limit', async () => {
  const large = await ask('POST /setup/tools?format=.tool-versions', undefined, '#'.repeat(300_000));
  expect(large.json().errors).toEqual(['the request is over the limit of 256 KiB']);
  const addresses = Array(100).fill('registry.terraform.io/acme/*');
  const long = await ask('POST /admin/own-tokens', READER_TOKEN, { label: 'laptop', addresses });
  expect(long.json().errors[0]).toContain('over the limit of 2,000 characters');
});
