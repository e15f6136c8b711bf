import { randomUUID, X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { access, constants } from 'node:fs/promises';
import { isIP } from 'node:net';
import { dirname, join, resolve } from 'node:path';
import * as z from 'zod';
import { Module, type Provider, parseAddress } from '../address/address.ts';
import { compareVersions } from '../address/version.ts';
import { within } from '../common/async.ts';
import { LarderError } from '../common/errors.ts';
import { KIND_CLASSES } from '../kinds/index.ts';
import type { DoctorParts, SharedParts } from '../kinds/kind.ts';
import { withCooldown } from '../mirror/cooldown-check.ts';
import { checkFirstSeen } from '../mirror/first-seen.ts';
import { fetchKeys, type IssuerConfig } from '../policy/identity/issuer-keys.ts';
import type { SignIn } from '../policy/identity/sign-in.ts';
import { OwnNamespaces } from '../policy/rules/own-namespaces.ts';
import { hasCooldowns } from '../policy/rules/rules.ts';
import { SEAL_FILE } from '../policy/rules/seal.ts';
import type { Infer } from '../schemas.ts';
import { isActingForOwner } from '../storage/owner.ts';
import { dayOf } from '../upstream/doctor/connection-steps.ts';
import { checkSchema, type Examination, examine, type Outcome, type Step } from '../upstream/doctor/examination.ts';
import { runGit } from '../upstream/git/process.ts';
import type { UpstreamClient } from '../upstream/http-client.ts';
import type { Connections } from '../upstream/network/connections.ts';
import { hostOf } from '../upstream/network/proxy.ts';
import { readAuthorities } from '../upstream/network/trust.ts';
import { checkAuditLog } from './audit-log.ts';
import { Downloads } from './download.ts';
import { downloadHostSchema } from './download-hosts.ts';
import { type Arrival, ofPublicUrl } from './public-url.ts';
import { ofRegistry } from './registry.ts';

/** The first version of git that reads its configuration from environment variables, which is how Larder passes it. */
const OLDEST_GIT = '2.31';
const REDIS_MS = 2_000;
const STATE_FAILED = { notChecked: 'the check "state" has failed' };

export const diagnosisSchema = z.object({
  checks: z.array(checkSchema),
  hosts: z.array(downloadHostSchema).describe('The registries, and the hosts that the checked downloads have led to'),
});
export type Diagnosis = Infer<typeof diagnosisSchema>;

export interface Dependencies extends DoctorParts, Pick<SharedParts, 'files' | 'redis'> {
  readonly signIn: SignIn | null;
  readonly isSealed: () => boolean;
  /** Returns the server's certificate in PEM format, if it is in a file. */
  readonly readCertificate: () => Promise<string | undefined>;
}

/**
 * Checks all that the mirror depends on. Changes nothing, except that it lists a named own module that has a cooldown.
 * @param targets addresses of any kind, and URLs of repositories, with which credentials and downloads are checked
 * @param arrival how the request has reached the server; undefined when `doctor` runs without one
 * @throws INVALID_ADDRESS, NOT_ALLOWED for a target
 */
export async function diagnose(
  dependencies: Dependencies,
  targets: readonly string[],
  arrival?: Arrival,
): Promise<Diagnosis> {
  const { config, files, signIn } = dependencies;
  const { audit } = config.log;
  // A new client, so that open connections and remembered outages do not hide the present state.
  const upstreamClient = dependencies.upstreamClient.clone();
  try {
    const downloads = new Downloads(dependencies);
    const remote = listRemote({ ...dependencies, upstreamClient }, targets, downloads);
    const store = config.s3.bucket ? `bucket ${config.s3.bucket}` : 'data directory';
    const notChecked = await explainSeal(dependencies);
    const loss = dependencies.stateStore.describeLoss();
    await upstreamClient.health.readPauses();
    const all = [
      ...(notChecked
        ? remote.map(({ subject }) => single(subject, 'connection', async () => ({ notChecked })))
        : remote),
      ...upstreamClient.health
        .listPauses()
        .map(({ host, message }) => single(host, 'pause', async () => ({ warning: message }))),
      ...config.access.issuers.filter(({ keysFile }) => keysFile).map((issuer) => ofIssuer(upstreamClient, issuer)),
      ...config.access.issuers.flatMap(ofAdminRules),
      ...(signIn ? [ofSignIn(signIn)] : []),
      single('git', 'program', checkGit),
      single('Redis', 'write', () => checkRedis(dependencies)),
      {
        subject: store,
        steps: [],
        targets: [
          ['state', () => checkState(dependencies, arrival === undefined)],
          ...(config.publicUrl || loss ? [['ID', () => checkStoreId(dependencies, loss)] satisfies Step] : []),
          ...(hasCooldowns(config) ? [['cooldown', () => checkDates(dependencies)] satisfies Step] : []),
          ['write', () => checkStore(dependencies)],
        ] satisfies Step[],
      },
      ...(audit ? [single('audit log', 'write', () => checkAuditLog(audit))] : []),
      single('certificate', 'names', () => checkCertificate(dependencies)),
      ofPublicUrl({ config, files, arrival, connections: () => connectToSelf({ ...dependencies, upstreamClient }) }),
    ];
    const checks = (await Promise.all(all.map(examine))).flat();
    return { checks, hosts: downloads.hosts.list() };
  } finally {
    await upstreamClient.close();
  }
}

function single(subject: string, ...step: Step): Examination {
  return { subject, steps: [step] };
}

/** Says why no upstream may be asked; undefined when they may. */
async function explainSeal({ config, stateStore }: Dependencies): Promise<string | undefined> {
  const sealState = stateStore.follow(SEAL_FILE);
  const state = await sealState.read().catch(() => undefined); // the check "state" reports this error
  if (config.sealed || (sealState.isKnown && sealState.value.sealed)) return 'the mirror is sealed';
  return state ? undefined : 'state/seal.json cannot be read, so the mirror may be sealed; see the check "state"';
}

/** Lists the checks of all hosts that a sealed mirror does not ask. */
function listRemote(dependencies: Dependencies, targets: readonly string[], downloads: Downloads): Examination[] {
  const { config, upstreamClient, upstreams } = dependencies;
  const namespaces = new OwnNamespaces(config);
  const named = targets.filter((target) => !KIND_CLASSES.some((kind) => kind.ownsTarget?.(target))).map(parseAddress);
  const addresses = named.flatMap((address): (Provider | Module)[] => {
    // `larder refresh` takes an own module without its hostname. Here, that reads as a provider of an unknown registry.
    if (
      Object.hasOwn(config.modules.namespaces, address.hostname) &&
      !Object.hasOwn(config.upstreams.hosts, address.hostname)
    )
      throw new LarderError('INVALID_ADDRESS', `${address.hostname} is an own namespace, and no hostname`, {
        hint: `write ${namespaces.hostname}/${address}`,
      });
    if (!(address instanceof Module)) {
      const refusal = namespaces.providers.refusalAtPublicRegistry(`${address}`);
      if (refusal) throw refusal;
      return namespaces.providers.isPublishedHere(`${address}`) ? [] : [address];
    }
    const module = namespaces.resolve(address);
    const refusal = namespaces.refusalAtPublicRegistry(`${module}`);
    if (refusal) throw refusal;
    return module.hostname === namespaces.hostname ? [] : [module]; // `Modules` checks own modules
  });
  const registries = new Set([...Object.keys(config.upstreams.hosts), ...addresses.map(({ hostname }) => hostname)]);
  const published = named.filter((one) => !(one instanceof Module) && namespaces.providers.isPublishedHere(`${one}`));
  const notChecked =
    'an own provider has no upstream; larder ls lists its versions, and larder verify checks its files';
  const remote = published.map((provider) => single(`${provider}`, 'versions', async () => ({ notChecked })));
  for (const host of registries) {
    const own = addresses.filter(({ hostname }) => hostname === host);
    const upstream = upstreams.get(host);
    const examination = ofRegistry(upstreamClient, upstream, {
      addresses: own,
      downloads,
      needsSample: targets.length === 0,
    });
    remote.push(withCooldown(examination, config, upstreamClient, upstream));
  }
  for (const kind of KIND_CLASSES) remote.push(...kind.examinations(dependencies, targets));
  for (const issuer of config.access.issuers.filter(({ keysFile }) => !keysFile))
    remote.push(ofIssuer(upstreamClient, issuer));
  return remote;
}

/** Returns connections that trust the mirror's own certificate, beside the usual authorities. */
async function connectToSelf({ config, upstreamClient, readCertificate }: Dependencies): Promise<Connections> {
  const generated = config.tls.mode === 'selfsigned' ? readAuthorities(join(config.data, 'tls/ca.pem')) : [];
  const ca = (await readCertificate().catch(() => undefined)) ?? generated.join('\n');
  return upstreamClient.connectionsOf({
    certificates: () => ({ ca, cert: undefined, key: undefined }),
    privateNetwork: true,
  });
}

function ofIssuer(upstreamClient: UpstreamClient, config: IssuerConfig): Examination {
  const count = async (): Outcome => `${(await fetchKeys(config, upstreamClient)).keys.length} to verify tokens with`;
  return single(config.issuer, 'keys', count);
}

/** Warns of each rule that lets CI jobs issue tokens, which may last much longer than a job. */
function ofAdminRules({ issuer, rules }: IssuerConfig, position: number): Examination[] {
  return rules.flatMap(({ roles }, index) => {
    const rule = `access.issuers.${position}.rules.${index}`;
    const warning = `${rule} gives CI jobs the role admin, with which they can issue tokens for up to 730 days; for warm and gaps, write roles: [read, warm]`;
    return roles.includes('admin') ? [single(issuer, 'rule', async () => ({ warning }))] : [];
  });
}

function ofSignIn(signIn: SignIn): Examination {
  const unknown = { notChecked: 'the provider does not tell; only a sign-in shows it' };
  const checkProvider = (): Outcome => signIn.discover().then(() => 'the provider answers');
  const checkClient = async (): Outcome => {
    const accepted = await signIn.checkClient();
    return accepted ? `${signIn.config.clientId} is accepted with ${accepted}` : unknown;
  };
  const checkCallback = async (): Outcome =>
    (await signIn.checkCallback()) ? `${signIn.callback} is accepted` : unknown;
  return {
    subject: signIn.config.issuer,
    steps: [
      ['sign-in', checkProvider],
      ['client', checkClient],
      ['redirect URI', checkCallback],
    ],
  };
}

async function checkGit(): Outcome {
  const found = await runGit('/', ['version']).catch(() => {
    throw new LarderError('NOT_FOUND', 'git cannot be run', { hint: 'install it, and put it on PATH' });
  });
  if (compareVersions(/\d+\.\d+/.exec(found)?.[0] ?? '0', OLDEST_GIT) >= 0) return found;
  throw new LarderError('INVALID_REQUEST', `${found} is too old`, { hint: `install ${OLDEST_GIT} or newer` });
}

async function checkRedis({ redis }: Dependencies): Outcome {
  if (!redis) return { notChecked: 'redis.url is not set; one replica needs none' };
  await redis.ready;
  const writing = redis.client.set('larder1:lease:doctor', '', { expiration: { type: 'PX', value: REDIS_MS } });
  await within(REDIS_MS, writing, () => new Error('it does not answer')).catch(({ message }) => {
    throw new LarderError('STORAGE', message, {
      hint: 'check its memory, and the rights of its user (docs/operating.md#redis)',
    });
  });
  return 'a key was written';
}

async function checkState({ config, stateStore }: Dependencies, isAlone: boolean): Outcome {
  await stateStore.check();
  const found = 'seal, blocks, tokens, keys and pins can be read';
  if (!isAlone || config.s3.bucket || process.geteuid?.() !== 0) return found;
  const asRoot = `${found} by root; what the server's user can read was not checked, so use --server or run this as that user`;
  return isActingForOwner() ? { notChecked: asRoot } : asRoot;
}

async function checkStoreId({ config, stateStore }: Dependencies, loss: string | undefined): Outcome {
  if (stateStore.failure) return STATE_FAILED;
  if (loss) return { warning: loss };
  if (config.storeId) return 'it is the store that storeId names';
  const id = stateStore.storeId ?? 'ID, with the ID that larder status shows after the first start';
  return { notChecked: `to keep a new machine from starting on an empty store by mistake, set storeId: ${id}` };
}

async function checkDates({ files, stateStore }: Dependencies): Outcome {
  if (stateStore.failure) return STATE_FAILED;
  const roots = KIND_CLASSES.map(({ layout }) => layout.root);
  return `the first-seen dates of ${await checkFirstSeen(files, roots)} addresses can be read`;
}

async function checkStore({ config, files, stateStore }: Dependencies): Outcome {
  // The volume may be unmounted, and a write would then go to the disk below it.
  if (stateStore.failure) return STATE_FAILED;
  if (!config.s3.bucket && !existsSync(join(config.data, 'state'))) return checkNewStore(resolve(config.data));
  const name = `doctor-${randomUUID()}`;
  await files.writeText(`state/${name}`, name);
  try {
    if ((await files.readText(`state/${name}`)) === name && (await files.list('state')).includes(name))
      return 'a file was written, read, listed and removed';
    throw new LarderError('STORAGE', 'a new file does not show at once', { hint: 'use a store that is consistent' });
  } finally {
    await files.remove(`state/${name}`);
  }
}

/** Checks that a store can be created. Creates nothing, because `doctor` may run as another user than the server. */
async function checkNewStore(directory: string): Outcome {
  if (!existsSync(directory)) return checkNewStore(dirname(directory));
  await access(`${directory}/`, constants.W_OK).catch(({ code }) => {
    throw new LarderError('STORAGE', `no store can be created in ${directory}: ${code}`, { hint: 'check data' });
  });
  return 'there is no store yet, and the first start can create it';
}

async function checkCertificate({ config: { tls, publicUrl }, readCertificate }: Dependencies): Outcome {
  if (tls.mode === 'off') return { notChecked: 'tls.mode is off, so your proxy has it' };
  const pem = await readCertificate();
  if (!pem) return 'each start makes one for this machine, publicUrl and the registries';
  const certificate = new X509Certificate(pem);
  const names = certificate.subjectAltName?.replace(/DNS:|IP Address:/g, '') ?? 'no name';
  const found = `it is for ${names}, until ${dayOf(certificate.validTo)}`;
  if (!publicUrl) return { notChecked: `${found}; set publicUrl to have the mirror's name looked for` };
  const name = hostOf(new URL(publicUrl));
  // Only the alternative names count, because Terraform and OpenTofu ignore a certificate's common name.
  if (isIP(name) ? certificate.checkIP(name) : certificate.checkHost(name, { subject: 'never' })) return found;
  throw new LarderError('INVALID_REQUEST', `${found}, but not for ${name}`, {
    hint: 'have one issued with this name, unless a proxy with its own certificate is in front',
  });
}
