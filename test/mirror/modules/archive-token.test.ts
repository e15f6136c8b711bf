import { expect, test } from 'vitest';
import { withFields } from '../../clients/differential/case.ts';
import { startInProcess } from '../../support/in-process.ts';
import { startRegistry } from '../../support/registry.ts';

const HOST = 'registry.example.test';
const registry = await startRegistry();
const upstreams = { hosts: { [HOST]: { credentials: { token: 'secret' } } } };
const larder = await startInProcess({ registry, config: { upstreams } });

test.for([
  ['own', true, HOST, 'Bearer secret'],
  ['unasked', false, HOST, undefined],
  ['foreign', true, 'files.example.test', undefined],
])('use_mirror_credentials: the %s archive', async ([name, use_mirror_credentials, host, authorization]) => {
  const provider = registry.provider(`${HOST}/acme/${name}`);
  const { name: file, bytes } = provider.archive();
  const download_url = registry.serve(`https://${host}/${name}.zip`, bytes);
  registry.on(`/acme/${name}/1.0.0/download/`, withFields({ download_url, use_mirror_credentials }));
  expect((await larder.get(`/providers/${provider}/${file}`)).body).toEqual(bytes);
  const sent = registry.requests.filter(({ path }) => path === `/${name}.zip`).map((each) => each.authorization);
  expect(new Set(sent)).toEqual(new Set([authorization]));
});
