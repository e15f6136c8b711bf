import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { create } from 'tar';
import type { Registry } from '../test/support/registry.ts';
import { temporaryDirectory } from '../test/support/resources.ts';

/** Publishes version 1.0.0 of a module as an archive of these files. */
export async function publishModule(
  registry: Registry,
  address: string,
  files: Record<string, Buffer>,
): Promise<string> {
  const directory = temporaryDirectory();
  for (const [name, content] of Object.entries(files)) writeFileSync(join(directory, name), content);
  const packed = await create({ gzip: true, cwd: directory }, Object.keys(files)).concat();
  return registry.module(address, { '1.0.0': registry.serve(`https://files.example.test/${address}.tar.gz`, packed) });
}
