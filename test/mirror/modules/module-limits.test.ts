import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { hashZip } from '../../../src/kinds/providers/hash-zip.ts';
import { startInProcess } from '../../support/in-process.ts';
import { startRegistry } from '../../support/registry.ts';
import { temporaryDirectory } from '../../support/resources.ts';
import { zip } from '../../support/zip.ts';

const registry = await startRegistry();
const larder = await startInProcess({ registry, config: { modules: { unsupported: 'refuse' } } });

/** Makes a zip of 3.8 MB whose 60,000 entries all refer to the same megabyte. */
function overlappingZip(): Buffer {
  const count = 60_000;
  const single = zip({ a: Buffer.alloc(1e6) });
  const end = single.subarray(-22);
  const start = end.readUInt32LE(16);
  const entry = single.subarray(start, -22);
  end.writeUInt16LE(count, 8);
  end.writeUInt16LE(count, 10);
  end.writeUInt32LE(count * entry.length, 12);
  return Buffer.concat([single.subarray(0, start), ...Array(count).fill(entry), end]);
}

function locate(name: string, location: string) {
  registry.module(`acme/${name}/aws`, { '1.0.0': location });
  return larder.get(`/registry/registry.terraform.io/v1/modules/acme/${name}/aws/1.0.0/download`);
}

async function download(name: string, bytes: Buffer) {
  const { headers } = await locate(name, registry.serve(`https://files.example.test/${name}.zip`, bytes));
  return larder.get(new URL(`${headers['x-terraform-get']}`).pathname);
}

test('zips with overlapping entries are refused, and the new module of another client arrives', async () => {
  const bytes = overlappingZip();
  const refused = Promise.all(['a', 'b', 'c', 'd'].map((name) => download(name, bytes)));
  await expect.poll(() => registry.count('.zip'), { timeout: 20_000 }).toBe(4);
  expect((await download('good', zip({ 'main.tf': '' }))).status).toBe(200);
  for (const { body } of await refused) expect(`${body}`).toContain('cannot be packed: the entries of the zip overlap');
});

test('such a zip gets no hash', async () => {
  const file = join(temporaryDirectory(), 'a.zip');
  writeFileSync(file, overlappingZip());
  await expect(hashZip(file)).rejects.toThrow('the entries of the zip overlap');
});

test('modules.unsupported: refuse sends no client elsewhere', async () => {
  const { status, json } = await locate('bucket', 's3::https://s3.example.test/b/a.zip');
  expect(status).toBe(501);
  expect(json().code).toBe('NOT_MIRRORED');
});
