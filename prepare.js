// npm runs this after it installs a checkout's packages, before it packs, and when it installs Larder from git.
import { execSync } from 'node:child_process';
import { existsSync, lstatSync, mkdirSync, realpathSync, unlinkSync } from 'node:fs';
import { join } from 'node:path';

const { env } = process;
const isGlobal = env.npm_config_global === 'true' || env.npm_config_location === 'global';
const isCloneOfNpm = Boolean(env._PACOTE_NO_PREPARE_);
const hasBundler = existsSync('node_modules/esbuild');

// For `npm install --global GIT_URL`, npm clones the repository and runs `npm install` in the clone. That second npm
// inherits --global. So it installs no packages, and replaces the target directory with a link to the temporary clone.
// This corrects both. npm then runs this script again to build, and packs the clone.
if (isGlobal && isCloneOfNpm) {
  const target = join(execSync('npm root --global', { encoding: 'utf8' }).trim(), 'larder');
  if (lstatSync(target, { throwIfNoEntry: false })?.isSymbolicLink() && realpathSync(target) === realpathSync('.')) {
    unlinkSync(target);
    mkdirSync(target);
  }
  execSync('npm ci --global=false --location=project --include=dev --ignore-scripts --no-audit --no-fund', {
    stdio: 'inherit',
  });
  process.exit(0);
}

// `npx larder` and `npm ci --omit=dev` use the build that is there. A running server may be reading it.
const keepsBuild = existsSync('dist/main.js') && (env.npm_command === 'exec' || !hasBundler);
if (keepsBuild) process.exit(0);

if (!hasBundler) {
  console.error('Building Larder needs its development packages. Run npm ci --include=dev first.');
  process.exit(1);
}

await import('./build.js');
