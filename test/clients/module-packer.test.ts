/** The formats that Larder unpacks with another program. */
import { execFileSync } from 'node:child_process';
import { expect } from 'vitest';
import { startPacker } from '../support/packer.ts';
import { temporaryDirectory, testWith } from '../support/resources.ts';

const { packArchive, packBytes } = await startPacker();

for (const filter of ['xz', 'bzip2'] as const) {
  testWith(filter)(`makes the same bytes from a tar that ${filter} has compressed`, async () => {
    const files = { 'main.tf': 'main', 'a/b.tf': 'b', 'a/link.tf': '-> b.tf', [`${'long/'.repeat(40)}x`]: 'x' };
    const plain = await packArchive(files);
    expect(plain.files).toMatchObject({ 'main.tf': 'main', 'a/link.tf': 'b' });
    expect(await packArchive(files, { filter })).toEqual(plain);
  });
}

testWith('xz')('refuses a truncated tar.xz', async () => {
  const script = 'seq 99999 >x; tar -cJ x | head -c 9000';
  const bytes = execFileSync('sh', ['-c', script], { cwd: temporaryDirectory(), stdio: ['ignore', 'pipe', 'ignore'] });
  await expect(packBytes(bytes)).rejects.toMatchObject({
    code: 'UPSTREAM_INVALID',
    message: expect.not.stringMatching(/secret|larder-test-/),
  });
});
