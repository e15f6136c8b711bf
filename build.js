import { cpSync, rmSync } from 'node:fs';
import { build } from 'esbuild';
import { writeLicenses } from './scripts/licenses.js';

rmSync('dist', { recursive: true, force: true });
const common = { bundle: true, format: 'esm', logLevel: 'warning', metafile: true };

// The server includes its packages: finding and reading their files one by one would double the time of a start.
const server = await build({
  ...common,
  entryPoints: ['src/main.ts', 'src/worker.ts'],
  outdir: 'dist',
  platform: 'node',
  target: 'node20',
  splitting: true,
  minifyWhitespace: true, // Node.js keeps the text in memory
  lineLimit: 200,
  legalComments: 'linked',
  banner: { js: "const require = process.getBuiltinModule('module').createRequire(import.meta.url);" },
  external: [
    ...['@cdktn/hcl2json', 'piscina'], // read files beside their own
    ...['@aws-sdk/*', '@keyv/redis'], // OpenTelemetry has to see them load
    'openpgp', // LGPL: it has to stay replaceable
  ],
});

// Only the page Gaps loads request.js, which has large parsers. With `splitting`, every page would need a chunk with a
// hash in its name, which a replica of another release does not have.
const separateRequest = {
  name: 'separate-request',
  setup: ({ onResolve }) =>
    onResolve({ filter: /^\.\.\/terraform\/request\.ts$/ }, () => ({ path: './request.js', external: true })),
};

const ui = await build({
  ...common,
  entryPoints: ['src/ui/application.tsx', 'src/terraform/request.ts', 'src/ui/index.html', 'src/ui/icon.svg'],
  entryNames: '[name]',
  plugins: [separateRequest],
  outdir: 'dist/ui',
  target: 'es2022',
  minify: true,
  loader: { '.html': 'copy', '.svg': 'copy' },
});

writeLicenses([server.metafile, ui.metafile]);
for (const language of ['sh', 'ps1']) cpSync(`src/connect/${language}`, `dist/${language}`, { recursive: true });
const pages = ['README.md', 'CHANGELOG.md', 'CONTRIBUTING.md', 'SECURITY.md', 'bench/README.md'];
for (const path of [...pages, 'docs', 'config/default.yaml'])
  cpSync(path, `dist/ui/manual/${path}`, { recursive: true });
