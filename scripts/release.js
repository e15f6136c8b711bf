// `npm run release` makes the files of a release in release/. It publishes nothing.
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { delimiter, join, resolve } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { parseArgs } from 'node:util';
import { LICENSES_FILE } from './licenses.js';
import { createSbom } from './sbom.js';

const HELP = `Usage: npm run release [-- OPTIONS]

Make the npm package, the image, the Helm chart, the list of licenses, the SBOM and the checksums in release/.

  --builder NAME  Build the image with docker, podman or buildah. Default: the first of these that is installed.
  --ca FILE       Trust the CAs in this PEM file during the image build. Default: NODE_EXTRA_CA_CERTS.
  --tag TAG       Stop unless this git tag is "v" followed by the version in package.json.

The image build also reads NODE_IMAGE, NPM_CONFIG_REGISTRY, HTTPS_PROXY, HTTP_PROXY and NO_PROXY.`;

const OUTPUT = 'release';
const CHART = 'deploy/helm/larder';
const BUILDERS = ['docker', 'podman', 'buildah'];
const PROXY_VARIABLES = ['HTTPS_PROXY', 'HTTP_PROXY', 'NO_PROXY'].flatMap((name) => [name, name.toLowerCase()]);
const STEP_TIMEOUT = 30 * 60_000;

const { env } = process;
const { version } = JSON.parse(fs.readFileSync('package.json', 'utf8'));

try {
  const text = { type: 'string' };
  const { values } = parseArgs({ options: { builder: text, ca: text, tag: text, help: { type: 'boolean' } } });
  if (values.help) console.log(HELP);
  else await release(values);
} catch (error) {
  console.error(`release: ${error.message}`);
  process.exitCode = 1;
}

async function release({ builder = BUILDERS.find(isInstalled), ca = env.NODE_EXTRA_CA_CERTS, tag }) {
  checkVersions(tag);
  checkPrograms(builder);
  if (ca && !fs.existsSync(ca)) throw new Error(`the CA file ${ca} does not exist. Name another file with --ca.`);

  fs.rmSync(OUTPUT, { recursive: true, force: true });
  fs.mkdirSync(OUTPUT);
  await makeChart(); // first, because helm gives it the file name that the npm package has
  await makePackage();
  await makeImage(builder, ca);
  await writeChecksums();

  console.log(`\nLarder ${version} is in ${OUTPUT}/:`);
  for (const name of fs.readdirSync(OUTPUT).sort()) console.log(`  ${name}`);
}

function checkVersions(tag) {
  if (tag !== undefined && tag !== `v${version}`)
    throw new Error(`the tag is ${tag}, but package.json has version ${version}. Use the tag v${version}.`);
  const lines = fs.readFileSync(join(CHART, 'Chart.yaml'), 'utf8').split(/\r?\n/);
  for (const line of [`version: ${version}`, `appVersion: ${version}`])
    if (!lines.includes(line)) throw new Error(`${CHART}/Chart.yaml does not match package.json. Set "${line}".`);
}

function checkPrograms(builder) {
  if (builder !== undefined && !BUILDERS.includes(builder))
    throw new Error(`--builder is ${builder}, but must be docker, podman or buildah.`);
  const missing = [];
  if (!isInstalled('helm')) missing.push('helm (for the chart)');
  if (!builder || !isInstalled(builder)) missing.push(`${builder ?? 'docker, podman or buildah'} (for the image)`);
  if (missing.length > 0) throw new Error(`not found on PATH: ${missing.join('; ')}. Install it and try again.`);
}

async function makeChart() {
  await run('helm', ['package', CHART, '--destination', OUTPUT]);
  fs.renameSync(join(OUTPUT, `larder-${version}.tgz`), join(OUTPUT, `larder-chart-${version}.tgz`));
}

async function makePackage() {
  // npm builds Larder before it packs, unless the user's configuration turns scripts off.
  await run('npm', ['pack', '--ignore-scripts=false', '--loglevel', 'warn', '--pack-destination', OUTPUT]);
  fs.copyFileSync(LICENSES_FILE, join(OUTPUT, 'THIRD-PARTY-LICENSES.txt'));
  fs.writeFileSync(join(OUTPUT, `larder-${version}.cdx.json`), `${JSON.stringify(createSbom(), null, 2)}\n`);
}

async function makeImage(builder, ca) {
  // With its full name, the image loads as larder:VERSION, whichever program has built it.
  const image = `docker.io/library/larder:${version}`;
  const archive = join(OUTPUT, `larder-image-${version}.tar`);
  // apt reads only the lowercase names.
  for (const name of PROXY_VARIABLES) if (env[name]) env[name.toLowerCase()] ||= env[name];
  // Each argument takes its value from the environment, so that a proxy's password is not on the command line.
  const variables = ['NODE_IMAGE', 'NPM_CONFIG_REGISTRY', ...PROXY_VARIABLES].filter((name) => env[name]);
  await run(builder, [
    'build',
    ...(builder === 'docker' ? [] : ['--format', 'docker']), // the OCI format has no HEALTHCHECK
    ...variables.flatMap((name) => ['--build-arg', name]),
    ...(ca ? ['--secret', `id=ca,src=${resolve(ca)}`] : []),
    ...['--tag', image, '.'],
  ]);
  if (builder === 'buildah') await run(builder, ['push', image, `docker-archive:${archive}:${image}`]);
  else await run(builder, ['save', '--output', archive, image]);
}

/** Writes the format that `sha256sum --check` reads. */
async function writeChecksums() {
  let lines = '';
  for (const name of fs.readdirSync(OUTPUT).sort()) {
    const hash = createHash('sha256');
    await pipeline(fs.createReadStream(join(OUTPUT, name)), hash);
    lines += `${hash.digest('hex')}  ${name}\n`;
  }
  fs.writeFileSync(join(OUTPUT, 'SHA256SUMS'), lines);
}

function isInstalled(program) {
  return (env.PATH ?? '').split(delimiter).some((directory) => fs.existsSync(join(directory, program)));
}

async function run(program, args) {
  const child = spawn(program, args, { stdio: 'inherit', timeout: STEP_TIMEOUT });
  const [status, signal] = await once(child, 'exit');
  if (status === 0) return;
  if (child.killed) throw new Error(`${program} ${args[0]} did not finish in ${STEP_TIMEOUT / 60_000} minutes.`);
  const reason = signal ?? `exit code ${status}`;
  throw new Error(`${program} ${args[0]} failed (${reason}). Its output is above. For options, add -- --help.`);
}
