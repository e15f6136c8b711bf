import { setTimeout as delay } from 'node:timers/promises';
import { bulkhead } from 'cockatiel';
import * as z from 'zod';
import { Module } from '../../../address/address.ts';
import { unlessLate } from '../../../async.ts';
import { ignoreNotFound, LarderError } from '../../../errors.ts';
import { type Route, route } from '../../../http/route.ts';
import type { OwnNamespaces } from '../../../policy/own-namespaces.ts';
import type { Infer } from '../../../schemas.ts';
import type { Timing } from '../../../timing.ts';
import type { MirroredRepository } from '../../repositories/mirrored-repository.ts';
import type { OwnModules } from './own-modules.ts';

/** GitHub and GitLab give a webhook 10 s. */
const LONGEST_MS = 8_000;
const AT_ONCE = 8;

const withUrls = z.looseObject({ clone_url: z.string().optional(), git_http_url: z.string().optional() });
/** What matters in the webhooks of GitHub, GitLab, Gitea and Forgejo. Any other body counts as none. */
const eventSchema = z
  .looseObject({
    ref: z.string().optional(),
    ref_type: z.string().optional(),
    repository: withUrls.optional(),
    project: withUrls.optional(),
  })
  .optional()
  .catch(undefined);

const refreshedSchema = z.object({
  repositories: z.number().describe('How many are fetched again'),
  isDone: z.boolean().describe('False when that takes more than 8 s, and goes on'),
});
export type Refreshed = Infer<typeof refreshedSchema>;

interface RefreshParts {
  /** Undefined unless the settings have a namespace with a repository. */
  readonly own: OwnModules | undefined;
  readonly namespaces: OwnNamespaces;
  readonly isSealed: () => boolean;
  /** Lists the versions of a module into the cache. */
  readonly list: (module: Module) => Promise<unknown>;
  readonly timing: Timing;
}

/** The request with which a pipeline or a webhook says that a tag has been pushed. */
export function refreshRoute(parts: RefreshParts): Route {
  return route({
    method: 'post',
    path: '/refresh',
    summary: 'Look for new tags of own modules now: those named, those of the repository in a webhook, or else all',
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
    handle: async ({ query, body }) => {
      const { own, namespaces } = parts;
      if (!own)
        throw new LarderError('INVALID_REQUEST', 'this mirror makes no modules from git tags', {
          hint: 'see modules.namespaces',
        });
      if (parts.isSealed()) throw new LarderError('SEALED', 'the mirror is sealed and asks no git host');
      const modules = [query.module ?? []].flat().map((text) => parseOwn(text, own, namespaces));
      const named = modules.length > 0 ? modules.map((each) => own.originOf(each).repository) : findInEvent(own, body);
      return named?.length === 0 ? { repositories: 0, isDone: true } : refresh(own, parts, modules, named);
    },
  });
}

/**
 * Fetches repositories, and lists their known modules, which binds new versions and finds moved tags.
 * @param named undefined for all repositories
 */
async function refresh(
  own: OwnModules,
  { list, timing }: RefreshParts,
  modules: readonly Module[],
  named: readonly MirroredRepository[] | undefined,
): Promise<Refreshed> {
  const addresses = named?.map(({ address }) => address);
  await own.expire(addresses);
  const hasSpread = delay(timing.allReplicasMs);
  const known = (await own.listKnown()).filter(({ repository }) => addresses?.includes(repository.address) ?? true);
  const all = named ?? [...own.listMonorepos(), ...known.map(({ repository }) => repository)];
  const repositories = new Map(all.map((repository) => [repository.address, repository]));
  const limit = bulkhead(AT_ONCE, Number.POSITIVE_INFINITY);
  const look = (module: Module): Promise<void> =>
    limit.execute(async () => {
      await own.originOf(module).versions(undefined); // reports the failures that an old list would hide
      await list(module);
    });
  const work = async (): Promise<true> => {
    const fetches = Array.from(repositories.values(), (repository) => limit.execute(() => own.fetch(repository)));
    await Promise.allSettled(fetches);
    // A known module may have lost its last tag, which is no failure of this request.
    const looks = [...modules.map(look), ...known.map(({ module }) => look(module).catch(ignoreNotFound))];
    await Promise.allSettled([...looks, hasSpread]);
    await Promise.all([...looks, ...fetches]); // only now, so that one failure keeps nothing else from being done
    return true;
  };
  return { repositories: repositories.size, isDone: (await unlessLate(LONGEST_MS, work())) ?? false };
}

/** Returns the repositories whose tags a webhook is about; undefined when the body does not tell. */
function findInEvent(own: OwnModules, event: z.output<typeof eventSchema>): MirroredRepository[] | undefined {
  if (event?.ref?.startsWith('refs/heads/') || event?.ref_type === 'branch') return [];
  const url = URL.parse(event?.project?.git_http_url ?? event?.repository?.clone_url ?? '');
  return url ? own.findRepositories(url) : undefined;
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
