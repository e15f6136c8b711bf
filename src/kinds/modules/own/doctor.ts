import { rm } from 'node:fs/promises';
import { Module } from '../../../address/address.ts';
import { compareVersions } from '../../../address/version.ts';
import { ignoreNotFound, LarderError } from '../../../common/errors.ts';
import { OwnNamespaces } from '../../../policy/rules/own-namespaces.ts';
import { readRules } from '../../../policy/rules/rules.ts';
import { connectionSteps } from '../../../upstream/doctor/connection-steps.ts';
import type { Examination, Outcome, Step } from '../../../upstream/doctor/examination.ts';
import { findDirectories } from '../../../upstream/git/directories.ts';
import { fetchRevision } from '../../../upstream/git/fetch.ts';
import { ALL_RIGHTS, gitUpstream, Remote, type RemoteOptions, settingsOf } from '../../../upstream/git/remote.ts';
import type { DoctorParts } from '../../kind.ts';
import { repositoryUrl } from '../../repositories/address.ts';
import { createScratch, GIT_MS } from '../../repositories/host-checks.ts';
import { Bindings } from './bindings.ts';
import { describeReleases } from './describe-releases.ts';
import { readReleases } from './releases.ts';
import { readTemplates, type Templates } from './templates.ts';

/** Checks the git host of each own namespace, and the modules among the targets. @throws INVALID_ADDRESS */
export function examineNamespaces(parts: DoctorParts, targets: readonly string[]): Examination[] {
  const { config, upstreamClient } = parts;
  const own = new OwnNamespaces(config);
  const modules = targets.flatMap((target) => {
    const [hostname = '', namespace = '', name = '', system, ...rest] = target.split('/');
    if (target.includes('://') || !system || rest.length > 0) return [];
    return own.resolve(Module.parse(hostname, namespace, name, system));
  });
  return Array.from(readTemplates(config.modules), ([namespace, templates]): Examination => {
    const { host, monorepo } = templates;
    const settings = settingsOf(config.git, { host });
    const subject = `${own.hostname}/${namespace}`;
    const named = modules.filter((module) => `${module}`.startsWith(`${subject}/`));
    const checks = named.map((module): Step => [`tags of ${module.path}`, () => checkModule(parts, templates, module)]);
    const checkAny = async (): Outcome =>
      monorepo
        ? checkTags(parts, templates, monorepo)
        : { notChecked: `name a module, as in larder doctor ${subject}/network/aws` };
    const upstream = gitUpstream(upstreamClient.network.variables, host, settings, ALL_RIGHTS);
    const usesSsh = settings.sshKey && !settings.url;
    return {
      subject,
      steps: usesSsh ? [] : connectionSteps(upstreamClient, upstream, new URL(settings.url ?? `https://${host}`)),
      targets: [
        ...(checks.length > 0 ? checks : [['tags', checkAny] as const]),
        ...listCooldownChecks(parts, subject, named),
        ...listPackageChecks(parts, templates, named),
        ['bindings', () => checkBindings(parts, namespace)],
      ],
    };
  });
}

/** Returns a check for each named module that has a cooldown, or else for the namespace if it has one. */
function listCooldownChecks(parts: DoctorParts, namespace: string, named: readonly Module[]): Step[] {
  const { ages } = readRules(parts.config);
  const hasCooldown = (address: string): boolean =>
    Boolean(ages.find(({ pattern, age }) => (age ? pattern.matches(address) : pattern.covers({ address })))?.age);
  if (named.length === 0) return hasCooldown(namespace) ? [['cooldown', async () => warnOfCooldown('MODULE')]] : [];
  return named
    .filter((module) => hasCooldown(`${module}`))
    .map((module) => [`cooldown of ${module.path}`, () => checkCooldown(parts, module)]);
}

/** Lists only a module that has been listed before, because the first list binds its versions to their commits. */
async function checkCooldown({ stateStore, listOffered }: DoctorParts, module: Module): Outcome {
  const isKnown = Object.keys(await new Bindings(stateStore).read(module.path)).length > 0;
  if (!listOffered || !isKnown) return warnOfCooldown(module.path);
  const releases = await readReleases(`${module}`, () => listOffered(`${module}`));
  const found = describeReleases(releases);
  return releases.held.length > 0 || releases.refusal ? { warning: found } : `${found}; none is held back now`;
}

/** Returns a check for each named module of a monorepo. Any other package contains its whole repository. */
function listPackageChecks(parts: DoctorParts, { settings }: Templates, named: readonly Module[]): Step[] {
  if (!settings.directory) return [];
  return named.map((module) => [`package of ${module.path}`, () => checkPackage(parts, module)]);
}

/** Repeats the warnings about the package of the highest version. Packs nothing. */
async function checkPackage({ stateStore, describeModule }: DoctorParts, module: Module): Outcome {
  const fix = `larder warm --module ${module} names the paths that a package lacks`;
  if (!describeModule) return { notChecked: `only a running mirror checks packages; ${fix}` };
  const bound = Object.keys(await new Bindings(stateStore).read(module.path));
  const version = bound.sort(compareVersions).at(-1);
  const details = version === undefined ? undefined : await describeModule(module, version).catch(ignoreNotFound);
  if (!details?.sha256) return { notChecked: `the highest version is not stored; ${fix}` };
  if (details.warnings?.length) return { warning: `in ${version}, ${details.warnings.join('; ')}` };
  return `no path that ${version} names is missing from its package`;
}

function warnOfCooldown(module: string): { warning: string } {
  const fix = `larder refresh ${module} says until when; to offer them at once, exempt own modules in cooldown.patterns`;
  return { warning: `the cooldown holds back new tags; ${fix}` };
}

async function checkModule(parts: DoctorParts, templates: Templates, module: Module): Outcome {
  const reason = templates.explainRefusal(module);
  if (reason) throw new LarderError('NOT_FOUND', `the namespace can have no such module; ${reason}`);
  return checkTags(parts, templates, templates.repositoryOf(module), module);
}

/** Lists the tags at the git host, and stores nothing. @param module by default all modules of a monorepo */
async function checkTags(parts: DoctorParts, templates: Templates, repository: URL, module?: Module): Outcome {
  const { config, upstreamClient } = parts;
  const url = repositoryUrl(config.git, repository);
  const rightsFor = ({ host }: URL) =>
    host === url.host ? ALL_RIGHTS : { privateNetwork: false, withheld: 'it has moved to another host' };
  const scratch = await createScratch(parts);
  const options = {
    hosts: config.git,
    client: upstreamClient,
    rightsFor,
    scratch,
    signal: AbortSignal.timeout(GIT_MS),
  };
  return readTags(url, options, templates, module).finally(() => rm(scratch, { recursive: true, force: true }));
}

/** Counts the matching tags. If `directory` is set, checks that the commit of the highest version has it. */
async function readTags(url: URL, options: RemoteOptions, templates: Templates, module?: Module): Outcome {
  const remote = new Remote(url, options);
  // This check must show that git itself works, and `listRefs` may succeed without running it.
  const listed = await remote.requireRefs(options.scratch);
  const tags = Array.from(listed.matchAll(/\trefs\/tags\/([^\n^]+)$/gm), ([, tag = '']) => tag);
  const fitting = tags.flatMap((tag) => {
    const parsed = templates.parseTag(tag);
    return parsed && (!module || templates.keyOf(parsed) === templates.keyOf(module)) ? [{ tag, ...parsed }] : [];
  });
  const form = module ? templates.describeTags(module) : templates.settings.tag;
  const newest = fitting.sort((a, b) => compareVersions(a.version, b.version)).at(-1);
  if (!newest) {
    const example = tags.length > 0 ? `; one of them is ${JSON.stringify(tags.at(-1)?.slice(0, 100))}` : '';
    throw new LarderError('NOT_FOUND', `none of the ${tags.length} tags of ${remote} fits ${form}${example}`, {
      hint: 'push a tag with a version like 1.2.3, or correct the setting tag',
    });
  }
  const found = `${fitting.length} of the ${tags.length} tags of ${remote} fit ${form}`;
  const { name = '{name}', system = templates.settings.system ?? '{system}' } = { ...module, ...newest };
  const directory = templates.directoryOf({ name, system });
  if (directory === '') return found;
  if (directory.includes('{')) return { notChecked: `${found}; name a module to have its directory checked` };
  const revision = await fetchRevision(url, `refs/tags/${newest.tag}`, options);
  const [spelling] = await findDirectories(revision.directory, [{ commit: revision.commit, directory }]);
  if (spelling) return `${found}, and ${newest.tag} has the directory ${spelling}`;
  throw new LarderError('NOT_FOUND', `the tag ${newest.tag} of ${remote} has no directory ${directory}`, {
    hint: 'a tag without that directory does not count as a version; check the name of the module, and the setting directory',
  });
}

async function checkBindings({ stateStore }: DoctorParts, namespace: string): Outcome {
  const { modules, failures } = await new Bindings(stateStore).readAll();
  if (failures.length > 0) throw failures[0];
  const bound = [...modules]
    .filter(([path]) => path.startsWith(`${namespace}/`))
    .flatMap(([, each]) => Object.values(each));
  const conflicts = bound.filter(({ conflicts }) => conflicts).length;
  const found = `${bound.length} versions are bound to their commits`;
  return conflicts > 0
    ? { warning: `${found}, and a tag disagrees with ${conflicts} of them; larder status lists them` }
    : found;
}
