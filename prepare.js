// npm runs this after it installs a checkout's packages, before it packs, and when it installs Larder from git.
import { existsSync } from 'node:fs';

const { env } = process;
const isGlobal = env.npm_config_global === 'true' || env.npm_config_location === 'global';
const hasBundler = existsSync('node_modules/esbuild');

// `npx larder` and `npm ci --omit=dev` use the build that is there. A running server may be reading it.
const keepsBuild = existsSync('dist/main.js') && (env.npm_command === 'exec' || !hasBundler);
if (keepsBuild) process.exit(0);

if (!hasBundler) {
  const fromGit = `With --global, npm does not install the packages that build Larder. Pack it first:

  npm install --global "./$(npm pack --silent GIT_URL)"`;
  console.error(isGlobal ? fromGit : 'Building Larder needs its development packages. Run npm ci --include=dev first.');
  process.exit(1);
}

await import('./build.js');
