import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { startLarder } from './larder.ts';
import { ROOT } from './manual.ts';
import { startRegistry } from './registry.ts';
import { temporaryDirectory } from './resources.ts';
import { init } from './terraform.ts';
import { zip } from './zip.ts';

/** Copies what a clone has. Packing builds, which must not happen where other tests run the program. */
export function copySources(): string {
  const copy = temporaryDirectory();
  const others = ['.git', 'node_modules', 'dist', 'data', 'release'].map((name) => join(ROOT, name));
  cpSync(ROOT, copy, { recursive: true, filter: (path) => !others.includes(path) });
  return copy;
}

/** Checks that an installed program serves its application, and a real `init` of a provider and a module. */
export async function expectToServe(main: string): Promise<void> {
  const registry = await startRegistry();
  const larder = await startLarder({ registry, main });
  const source = registry.serve('https://files.example.test/net.zip', zip({ 'main.tf': '' }));
  const modules = [registry.module('acme/net/aws', { '1.0.0': source })];
  const { exitCode, output } = await init({
    door: 'host',
    larder,
    providers: [registry.provider('acme/demo')],
    modules,
  });
  expect(exitCode, output + larder.output()).toBe(0);
  for (const path of ['/application.js', '/manual/docs/clients.md', '/manual/SECURITY.md'])
    expect((await larder.get(path)).status).toBe(200);
}
