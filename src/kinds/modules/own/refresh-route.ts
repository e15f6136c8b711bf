import { setTimeout as delay } from 'node:timers/promises';
import { bulkhead } from 'cockatiel';
import type { Request } from 'express';
import * as z from 'zod';
import { Module } from '../../../address/address.ts';
import { unlessLate } from '../../../common/async.ts';
import { explain, ignoreNotFound, LarderError } from '../../../common/errors.ts';
import { clientOf } from '../../../http/access.ts';
import { addToAudit, type Route, route } from '../../../http/route.ts';
import type { View } from '../../../mirror/view.ts';
import { type Client, EVERYTHING, OPERATOR } from '../../../policy/identity/client.ts';
import type { OwnNamespaces } from '../../../policy/rules/own-namespaces.ts';
import type { Infer } from '../../../schemas.ts';
import type { SharedParts } from '../../kind.ts';
import type { MirroredRepository } from '../../repositories/mirrored-repository.ts';
import type { MirroredModule } from '../mirrored-module.ts';
import type { OwnModules } from './own-modules.ts';
import { type Releases, readReleases, releasesSchema } from './releases.ts';

/** GitHub and GitLab give a webhook 10 s. */
const LONGEST_MS = 8_000;
const AT_ONCE = 8;
/** The headers with which GitLab, GitHub, Gitea, Forgejo and Bitbucket mark a webhook. */
const WEBHOOK_HEADER = /^x-(?:(?:gitlab|github|gitea|forgejo)-event|event-key|gitlab-token)$/;

const withUrls = z.looseObject({ clone_url: z.string().optional(), git_http_url: z.string().optional() });
/** The relevant fields of the webhooks of GitHub, GitLab, Gitea and Forgejo. Any other body is ignored. */
const eventSchema = z
  .looseObject({
    ref: z.string().optional(),
    ref_type: z.string().optional(),
    repository: withUrls.optional(),
    project: withUrls.optional(),
  })
  .optional()
  .catch(undefined);
type Event = z.output<typeof eventSchema>;

const refreshedSchema = z.object({
  repositories: z.number().describe('How many are fetched again'),
  isDone: z.boolean().describe('False when that takes more than 8 s, and goes on; also with a failure'),
  failure: z.string().optional().describe('Only for a webhook, in place of an error of the mirror or the git host'),
  modules: z
    .array(releasesSchema)
    .optional()
    .describe(
      'The versions of the named modules; for an admin who names none, of all known modules in the repositories',
    ),
  warnings: z.array(z.string()).optional().describe('Names each monorepo that has tags, of which none fits'),
});
export type Refreshed = Infer<typeof refreshedSchema>;

interface RefreshParts extends Pick<SharedParts, 'ownNamespaces' | 'views' | 'timing'> {
  /** Undefined unless the settings have a namespace with a repository. */
  readonly own: OwnModules | undefined;
  readonly open: (module: Module, view: View) => MirroredModule;
}

/** The request with which a pipeline or a webhook says that a tag has been pushed. */
export function refreshRoute(parts: RefreshParts): Route {
  return route({
    method: 'post',
    path: '/refresh',
    summary: 'Look for new tags of own modules now: those named, those of the repository in a webhook, or else all',
    group: 'Own modules',
    role: 'refresh',
    isChange: 'without body',
    query: z.object({
      module: z
        .union([z.string(), z.array(z.string())])
        .optional()
        .describe('NAMESPACE/NAME/SYSTEM, with or without the hostname; may be repeated'),
    }),
    body: eventSchema,
    answer: refreshedSchema,
    handle: async ({ query, body, req, res }) => {
      const { own, ownNamespaces, views } = parts;
      if (!own)
        throw new LarderError('INVALID_REQUEST', 'this mirror makes no modules from git tags', {
          hint: 'see modules.namespaces',
        });
      const client = clientOf(res);
      const modules = [query.module ?? []].flat().map((text) => parseOwn(text, own, ownNamespaces));
      const beyond = modules.find((module) => !mayRefresh(client, `${module}`));
      if (beyond) throw new LarderError('FORBIDDEN', `${client.name} may not refresh ${beyond}`);
      try {
        if (views.forMaintenance().isSealed())
          throw new LarderError('SEALED', 'the mirror is sealed and asks no git host');
        const selection = await select(own, client, modules, body);
        addToAudit(res, {
          modules: [...new Set([...modules, ...selection.known].map(String))].sort(),
          repositories: selection.repositories.map(({ address }) => address),
        });
        // A token that may only refresh is not told the names of modules.
        const isReported = ({ address }: Releases): boolean =>
          modules.length > 0 ? modules.some((module) => `${module}` === address) : Boolean(client.isAdmin);
        const { modules: all = [], ...outcome } = await refresh(own, parts, selection);
        const reported = all.filter(isReported);
        return { ...outcome, ...(reported.length > 0 && { modules: reported }) };
      } catch (error) {
        // GitLab disables a webhook after a few errors, and it stays disabled after the seal or the outage has ended.
        if (!(error instanceof LarderError) || !isWebhook(req, body)) throw error;
        const failure = explain(error);
        addToAudit(res, { failure });
        return { repositories: 0, isDone: false, failure };
      }
    },
  });
}

/** What one request refreshes. */
interface Selection {
  /** The modules that the request names. */
  readonly modules: readonly Module[];
  /** The modules that have a bound version in the repositories. */
  readonly known: readonly Module[];
  readonly repositories: readonly MirroredRepository[];
  /** Whether it is for all repositories, also for those of which no module is known yet. */
  readonly isAll: boolean;
  /** Finds the modules of a webhook's repository, which may be new. */
  readonly findPushed?: () => Promise<Module[]>;
}

/** Chooses the repositories of the named modules, else of the webhook, else all; within the client's addresses. */
async function select(own: OwnModules, client: Client, modules: readonly Module[], event: Event): Promise<Selection> {
  if (modules.length === 0 && isAboutBranch(event)) return { modules, known: [], repositories: [], isAll: false };
  const hasNamespace = (namespace: string): boolean => mayRefresh(client, `${own.hostname}/${namespace}/*/*`);
  const allowed = (await own.listKnown()).filter(({ module }) => mayRefresh(client, `${module}`));
  const ofKnown = allowed.map(({ repository }) => repository);
  const url = URL.parse(event?.project?.git_http_url ?? event?.repository?.clone_url ?? '');
  const choose = (): MirroredRepository[] => {
    if (modules.length > 0) return modules.map((module) => own.originOf(module).repository);
    if (!url) return [...own.listMonorepos(hasNamespace), ...ofKnown];
    const pushed = own.findRepositories(url, () => true).map(({ address }) => address);
    return [...own.findRepositories(url, hasNamespace), ...ofKnown.filter(({ address }) => pushed.includes(address))];
  };
  const repositories = new Map(choose().map((repository) => [repository.address, repository]));
  return {
    modules,
    known: allowed.filter(({ repository }) => repositories.has(repository.address)).map(({ module }) => module),
    repositories: [...repositories.values()],
    isAll: modules.length === 0 && !url && mayRefresh(client, `${own.hostname}/*/*/*`),
    ...(url && modules.length === 0 && { findPushed: () => own.findPushed(url, hasNamespace) }),
  };
}

/** Fetches repositories, and lists their known modules, which binds new versions and finds moved tags. */
async function refresh(
  own: OwnModules,
  { open, views, timing }: RefreshParts,
  selection: Selection,
): Promise<Refreshed> {
  const { modules, known, repositories, isAll } = selection;
  if (repositories.length === 0 && !isAll) return { repositories: 0, isDone: true };
  await own.expire(isAll ? undefined : repositories.map(({ address }) => address));
  const hasSpread = delay(timing.allReplicasMs);
  const limit = bulkhead(AT_ONCE, Number.POSITIVE_INFINITY);
  const found = new Map<string, Releases>();
  const warnings: string[] = [];
  const look = (module: Module): Promise<void> =>
    limit.execute(async () => {
      await own.originOf(module).versions(undefined); // reports the failures that an old list would hide
      await open(module, views.forMaintenance()).versions(); // puts the list into the cache
      found.set(`${module}`, await readReleases(`${module}`, () => open(module, views.for(OPERATOR)).versions()));
    });
  const work = async (): Promise<true> => {
    const fetches = repositories.map((repository) =>
      limit.execute(async () => warnings.push(...(await own.fetch(repository)))),
    );
    const hasFetched = (await Promise.allSettled(fetches)).every(({ status }) => status === 'fulfilled');
    // Listing a new module binds its versions, and from then on the search finds it.
    const pushed = (hasFetched && (await selection.findPushed?.())) || [];
    const others = new Map([...known, ...pushed].map((module) => [`${module}`, module]));
    // A known module may have lost its last tag, which is no failure of this request.
    const looks = [
      ...modules.map(look),
      ...Array.from(others.values(), (module) => look(module).catch(ignoreNotFound)),
    ];
    await Promise.allSettled([...looks, hasSpread]);
    await Promise.all([...looks, ...fetches]); // only now, so that one failure keeps nothing else from being done
    return true;
  };
  const isDone = (await unlessLate(LONGEST_MS, work())) ?? false;
  const releases = [...found.values()].sort((a, b) => (a.address < b.address ? -1 : 1));
  return { repositories: repositories.length, isDone, modules: releases, ...(warnings.length > 0 && { warnings }) };
}

/** @param address may contain `*`, which is matched only by a `*` in the client's patterns */
function mayRefresh({ isAdmin, refreshAddresses = [] }: Client, address: string): boolean {
  return (isAdmin ? EVERYTHING : refreshAddresses).some((pattern) => pattern.matches(address));
}

function isAboutBranch(event: Event): boolean {
  return event?.ref?.startsWith('refs/heads/') || event?.ref_type === 'branch';
}

function isWebhook({ headers }: Request, event: Event): boolean {
  return Object.keys(headers).some((name) => WEBHOOK_HEADER.test(name)) || Boolean(event?.project ?? event?.repository);
}

/** @throws INVALID_ADDRESS, INVALID_REQUEST */
function parseOwn(text: string, own: OwnModules, namespaces: OwnNamespaces): Module {
  const parts = text.split('/');
  const [hostname = '', namespace = '', name = '', system = '', ...rest] =
    parts.length === 3 ? [own.hostname, ...parts] : parts;
  if (!system || rest.length > 0) {
    const message = `${JSON.stringify(text.slice(0, 100))} is no module`;
    throw new LarderError('INVALID_ADDRESS', message, { hint: 'write NAMESPACE/NAME/SYSTEM' });
  }
  const module = namespaces.resolve(Module.parse(hostname, namespace, name, system));
  if (module.hostname === own.hostname) return module;
  throw new LarderError(
    'INVALID_REQUEST',
    `this mirror does not make ${text} from git tags, but has it from ${module.hostname}`,
  );
}
