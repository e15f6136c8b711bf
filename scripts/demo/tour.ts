/** The steps of the demo: the five jobs that the README names, and an outage. */
import { existsSync, mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createClient } from '@keyv/redis';
import { runProgram, waitUntil } from './programs.ts';
import { formatSize, formatTimeSince, heading, say, send, show, showGet } from './show.ts';
import { LATENCY_MS, PLATFORM, PLATFORMS, PRIVATE_NAME, PRIVATE_SETTINGS, type Stage, setUpStage } from './stage.ts';

export { stopPrograms } from './programs.ts';

const VERSION = '3.7.2';
const providerPath = ({ host }: Stage): string => `/providers/${host}/hashicorp/random`;
const archivePath = (stage: Stage): string =>
  `${providerPath(stage)}/terraform-provider-random_${VERSION}_${PLATFORM}.zip`;

/** @param main the built Larder */
export async function runTour(main: string, directory: string): Promise<Stage> {
  const start = performance.now();
  heading('Larder, a caching mirror for OpenTofu and Terraform');
  say(`Larder is real here, and so are all requests, responses and times. The registries are simulated:
they run on this machine, serve made-up files, and wait ${LATENCY_MS} ms before each response.
The demo uses no network. Its files are in ${directory}, which it removes at the end.`);
  const stage = await setUpStage(main, directory);
  say(`Larder is running at ${stage.url}, with an empty cache.`);

  const archive = await discover(stage);
  await useAsNetworkMirror(stage);
  await lookIntoCache(stage);
  await usePrivateRegistry(stage);
  await warm(stage);
  await surviveOutage(stage, archive);

  heading(`Done in ${((performance.now() - start) / 1000).toFixed(1)} s`);
  say('To mirror the real registries, run npm start. docs/getting-started.md has these steps for your own terminal.');
  return stage;
}

export function invite({ url, adminToken }: Stage): void {
  say(`Larder and the simulated registries stay up until you press Ctrl-C. The web UI shows what is now cached:

  ${url}/#token=${adminToken}

Your browser will ask you to accept the certificate, because Larder has made it itself.`);
}

/** Returns the archive that it has downloaded. */
async function discover(stage: Stage): Promise<Buffer> {
  heading('1. Discover a provider on demand');
  say("Nobody has told Larder about this provider. The first request makes it find the registry's API.");
  await showGet(stage, `${providerPath(stage)}/index.json`);
  say('The first download is a miss. Larder fetches the archive, and verifies its checksum and signature.');
  const archive = await showGet(stage, archivePath(stage));
  // Larder stores an archive a moment after its client has it.
  await waitUntil('the archive to be stored', () => existsSync(join(stage.directory, `data${archivePath(stage)}.h1`)));
  say('The second download is a hit.');
  await showGet(stage, archivePath(stage));
  return archive;
}

/** Only on Linux can a variable make a CLI trust Larder's CA. Elsewhere, the demo would have to change the system. */
const canRunInit = ({ cli }: Stage): boolean => cli !== undefined && process.platform === 'linux';

async function useAsNetworkMirror(stage: Stage): Promise<void> {
  heading('2. Use it as a network mirror');
  say('One block in the CLI configuration sends all requests for providers to Larder.');
  const settings = `provider_installation {\n  network_mirror { url = "${stage.url}/providers/" }\n}`;
  writeFileSync(join(stage.directory, 'cli.tfrc'), settings);
  show('cli.tfrc', settings);

  const path = `${providerPath(stage)}/${VERSION}.json`;
  const { body, summary } = await send(stage, path);
  const { archives } = JSON.parse(`${body}`);
  if (canRunInit(stage)) {
    say(`A project that requires hashicorp/random ${VERSION} needs no change, and neither does its lock file.`);
    writeProject(stage, archives[PLATFORM].hashes);
    await showInit(stage);
    return;
  }
  const reason = stage.cli
    ? `On this system, ${stage.cli} would trust Larder's CA only after a change to the machine`
    : 'Neither tofu nor terraform can be run here';
  say(`${reason}, so the demo skips init.\nBetween the two requests of step 1, a CLI would send this one:`);
  show(`GET ${path}`, summary, JSON.stringify({ archives: { [PLATFORM]: archives[PLATFORM] } }, null, 2), '...');
}

function writeProject({ directory, host }: Stage, hashes: string[]): void {
  const project = join(directory, 'project');
  mkdirSync(project);
  const required_providers = { random: { source: 'hashicorp/random', version: VERSION } };
  writeFileSync(join(project, 'main.tf.json'), JSON.stringify({ terraform: { required_providers } }));
  const lock = `version = "${VERSION}"\nconstraints = "${VERSION}"\nhashes = ${JSON.stringify(hashes.toSorted())}`;
  writeFileSync(join(project, '.terraform.lock.hcl'), `provider "${host}/hashicorp/random" {\n${lock}\n}\n`);
}

/** Runs `init` as in a new checkout. */
async function showInit({ cli = '', cliVariables, directory, ca }: Stage): Promise<void> {
  const project = join(directory, 'project');
  rmSync(join(project, '.terraform'), { recursive: true, force: true });
  const variables = { ...cliVariables, TF_CLI_CONFIG_FILE: join(directory, 'cli.tfrc'), SSL_CERT_FILE: ca };
  const start = performance.now();
  // With TF_IN_AUTOMATION, the CLI leaves out its advice on what to run next.
  const output = await runProgram(cli, ['init', '-no-color'], project, { ...variables, TF_IN_AUTOMATION: '1' });
  show(`$ ${cli} init`, ...output.split('\n').filter(Boolean), `(${formatTimeSince(start)})`);
}

async function lookIntoCache(stage: Stage): Promise<void> {
  heading('3. Look into the cache');
  say('The archive, its hash and the signed checksums of the release are plain files.');
  const shown = `data${providerPath(stage)}`;
  const directory = join(stage.directory, shown);
  const describe = (name: string): string => `${formatSize(statSync(join(directory, name)).size).padStart(7)}  ${name}`;
  show(`${shown}/`, ...readdirSync(directory).sort().map(describe));
  if (!stage.redisUrl) {
    say("redis-server cannot be run here, so Larder keeps the registry's responses on disk alone.");
    return;
  }
  say("The registry's responses are in Redis, with a copy on disk.");
  const redis = await createClient({ url: stage.redisUrl, socket: { reconnectStrategy: false } })
    .on('error', () => {}) // the commands reject with it
    .connect();
  show('redis> KEYS larder1::*', ...(await redis.keys('larder1::*')).sort());
  await redis.close();
}

async function usePrivateRegistry(stage: Stage): Promise<void> {
  heading('4. Add a private registry');
  say("This registry is on its own port, and responds with 401 unless it gets its token. Larder's settings have it.");
  show('larder.yaml', PRIVATE_SETTINGS);
  say(`For the source ${PRIVATE_NAME}/platform/vault, a CLI sends this request, with no port and no token.
Larder adds the token for the registry's host and port, and not for the host of the files.`);
  const provider = `/providers/${PRIVATE_NAME}/platform/vault`;
  await showGet(stage, `${provider}/terraform-provider-vault_1.0.0_${PLATFORM}.zip`);
}

async function warm(stage: Stage): Promise<void> {
  heading('5. Warm the cache through the admin API');
  say('A job fetches providers and modules before any client needs them.');
  const { host } = stage;
  const needs = {
    providers: [`${host}/hashicorp/null 3.2.4`, `${host}/hashicorp/tls ~> 4.0`],
    modules: [`${host}/acme/network/aws 1.2.0`],
    platforms: PLATFORMS,
  };
  const start = performance.now();
  const started = await send(stage, '/admin/warm', needs);
  const fields = Object.entries(needs).map(([name, values]) => `  "${name}": ${JSON.stringify(values)}`);
  show(`POST /admin/warm {\n${fields.join(',\n')}\n}`, started.summary, `${started.body}`);

  const path = `/admin/jobs/${JSON.parse(`${started.body}`).job}`;
  const readJob = async () => JSON.parse(`${(await send(stage, path)).body}`);
  await waitUntil('the job to end', async () => (await readJob()).outcome !== 'running');
  const { outcome, items }: { outcome: string; items: { item: string; state: string }[] } = await readJob();
  const lines = items.map(({ item, state }) => `${state}  ${item}`);
  show(`GET ${path}`, ...lines, `${outcome} after ${formatTimeSince(start)}`);
  if (outcome !== 'succeeded') throw new Error(`the job has not succeeded: ${JSON.stringify(items)}`);
}

async function surviveOutage(stage: Stage, earlier: Buffer): Promise<void> {
  heading('And when the registry is down');
  await stage.registry.stop();
  say('The simulated registries are now stopped, and refuse all connections. This is the download of step 1 again.');
  if (!earlier.equals(await showGet(stage, archivePath(stage)))) throw new Error('the archive has other bytes now');
  if (canRunInit(stage)) {
    say('In a new checkout, init works as before.');
    await showInit(stage);
  }
  await stage.registry.start();
}
