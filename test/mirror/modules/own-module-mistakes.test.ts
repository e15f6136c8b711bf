/** What operators and clients are told when they name an own module wrongly. No test here runs git. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { startInProcess } from '../../support/in-process.ts';
import { startRegistry } from '../../support/registry.ts';
import { temporaryDirectory } from '../../support/resources.ts';

const [sshKey, knownHosts] = ['key', 'known_hosts'].map((name) => join(temporaryDirectory(), name));
for (const file of [sshKey, knownHosts]) writeFileSync(file, 'never read by ssh\n');
const registry = await startRegistry();
const config = {
  publicUrl: 'https://larder.example.test',
  modules: { namespaces: { platform: { repository: 'git.example.test/platform/{name}.git', system: 'aws' } } },
  git: { 'git.example.test': { sshKey, knownHosts }, 'github.com': { token: 'secret-for-git' } },
};
const larder = await startInProcess({ registry, config });

test.for([
  ['platform/net/google', 'the addresses of this namespace end with /aws'],
  ['larder.example.test/platform/net/google', 'the addresses of this namespace end with /aws'],
  ['platform/net', 'write NAMESPACE/NAME/SYSTEM'],
])('a refresh of %s says what is wrong with the address', async ([address, reason]) => {
  await expect(larder.admin('POST', `/refresh?module=${address}`)).rejects.toThrow(reason);
});

test('doctor refuses a module of another system, and tries no HTTPS at a host with an SSH key', async () => {
  const { output } = await larder.command(['doctor', 'larder.example.test/platform/net/google'], '');
  expect(output).toMatch(/^failed .* tags of platform\/net\/google +the namespace can have no such module/m);
  expect(output).toMatch(/^not checked +git git\.example\.test +credentials +name a private repository/m);
  expect(output).toMatch(/^ok +GitHub +limit for git .* git\.github\.com\.token/m);
  expect(registry.count('git.example.test')).toBe(0);
});
