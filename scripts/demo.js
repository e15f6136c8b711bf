// `npm run demo` shows the built Larder at work. This file loads the demo, which is in demo/, and cleans up after it.
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { constants, tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build, stop } from 'esbuild';

const root = join(import.meta.dirname, '..');
const main = join(root, 'dist/main.js');
if (!existsSync(main)) {
  console.error('demo: Larder is not built yet. Run npm run build first.');
  process.exit(1);
}

/** Resolves to the exit code if the user ends the demo, or closes its output as `head` does. */
const interrupted = new Promise((resolve) => {
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(name, () => resolve(128 + constants.signals[name]));
  process.stdout.on('error', () => resolve(0));
});

const directory = mkdtempSync(join(tmpdir(), 'larder-demo-'));
process.on('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }));

let demo;
try {
  demo = await load();
  const tour = demo.runTour(main, directory);
  process.exitCode = await Promise.race([interrupted, tour.then(() => 0)]);
  if (process.exitCode === 0 && process.stdout.isTTY && !process.env.CI) {
    demo.invite(await tour);
    await interrupted;
  }
} catch (error) {
  console.error(`\ndemo: ${error.message}`);
  process.exitCode = 1;
}
await demo?.stopPrograms();
process.exit();

/** Compiles the demo and the tests' simulated registry, because Node.js 20 cannot run TypeScript. */
async function load() {
  const outfile = join(directory, 'demo.mjs');
  const findPackage = ({ path }) =>
    path === 'vitest'
      ? { path: join(root, 'scripts/demo/without-vitest.ts') }
      : { path: import.meta.resolve(path), external: true };
  await build({
    entryPoints: [join(root, 'scripts/demo/tour.ts')],
    outfile,
    bundle: true,
    format: 'esm',
    platform: 'node',
    target: 'node20',
    plugins: [{ name: 'packages', setup: ({ onResolve }) => onResolve({ filter: /^[\w@][^\\]*$/ }, findPackage) }],
  }).finally(stop);
  return import(pathToFileURL(outfile).href);
}
