/** When versions were published. The registry protocols do not say, but the two public registries have other APIs that do. */
import * as z from 'zod';
import { Module, type Provider } from '../../address/address.ts';
import { canonicalModuleVersion, type Version } from '../../address/version.ts';
import { hasCode, LarderError } from '../../common/errors.ts';
import type { UpstreamClient } from '../http-client.ts';
import { listOf } from '../json.ts';
import type { Upstream } from '../upstream.ts';
import { apiUrl, type Services, serviceUrl } from './discovery.ts';

/** In milliseconds since the epoch. */
export type Dates = Record<Version, number>;

const TERRAFORM = 'registry.terraform.io';
const OPENTOFU = 'registry.opentofu.org';

/** Returns whether dates are requested for the registry. A mirror that is used in its place may still have none. */
export function hasDates({ hostname, dates }: Upstream): boolean {
  return dates !== false && (hostname === TERRAFORM || hostname === OPENTOFU);
}

/** Returns whether a publisher can choose the date. OpenTofu's registry reports that of the git tag. */
export function canBeBackdated({ hostname }: Upstream): boolean {
  return hostname !== TERRAFORM;
}

/** Says how to do without dates that cannot be read. */
export function datesHint({ hostname }: Upstream): string {
  return `to go without dates, an operator can set dates: false for ${hostname}`;
}

/**
 * Fetches the dates from a registry that `hasDates`. Versions for which it has no date are left out.
 * @returns undefined when another mirror is used in its place, and has no dates at all
 * @throws what the client throws
 */
export async function fetchDates(
  client: UpstreamClient,
  upstream: Upstream,
  services: Services,
  address: Provider | Module,
): Promise<Dates | undefined> {
  const kind = address instanceof Module ? 'module' : 'provider';
  const read = async <T>(schema: z.ZodType<T>, url: URL, asked = upstream): Promise<T> => {
    const parsed = schema.safeParse((await client.getJson(asked, url)).json);
    if (parsed.success) return parsed.data;
    throw new LarderError('UPSTREAM_INVALID', `${url.host} did not answer with the dates of ${address.path}`);
  };

  if (upstream.url || upstream.services) {
    const base = serviceUrl(services, `${kind}s.v1`, upstream.hostname);
    if (!base.endsWith(`/registry/${upstream.hostname}/v1/${kind}s/`)) return undefined; // it is no Larder
    const answer = await read(larderDocument, new URL(`../../dates/${address.path}`, base)).catch((error) => {
      // Larder 0.3 and older serve no dates.
      if (!hasCode(error, 'NOT_FOUND') || error.answer?.meaning !== 'no such API') throw error;
    });
    return answer?.hasDates ? toDates(answer.releases.map((each) => [each.version, each.releasetimestamp])) : undefined;
  }
  if (upstream.hostname === TERRAFORM) {
    const url = apiUrl(services, `v2/${kind}s/${address.path}?include=${kind}-versions`, upstream.hostname);
    const { included } = await read(terraformDocument, url);
    return toDates(included.map(({ attributes }) => [attributes.version, attributes['published-at']]));
  }
  const url = new URL(`https://api.opentofu.org/registry/docs/${kind}s/${address.path.toLowerCase()}/index.json`);
  // This is another host than the registry, so it gets none of the registry's credentials.
  const certificates = () => ({ ...upstream.certificates(), cert: undefined, key: undefined });
  const { versions } = await read(openTofuDocument, url, { ...upstream, token: async () => undefined, certificates });
  return toDates(versions.map(({ id, published }) => [id, published]));
}

/** Leaves out Go's zero time, which OpenTofu's registry writes when it cannot tell. Of two dates the later one counts. */
function toDates(entries: readonly (readonly [version: string, date: string])[]): Dates {
  const dates: Dates = {};
  for (const [spelling, date] of entries) {
    const version = canonicalModuleVersion(spelling);
    const time = Date.parse(date);
    if (version && time > (dates[version] ?? 0)) dates[version] = time;
  }
  return dates;
}

const date = z.iso.datetime({ offset: true });
const terraformDocument = z.object({
  included: listOf(z.object({ attributes: z.object({ version: z.string(), 'published-at': date }) })),
});
const openTofuDocument = z.object({ versions: listOf(z.object({ id: z.string(), published: date })) });
const larderDocument = z.object({
  hasDates: z.boolean(),
  releases: listOf(z.object({ version: z.string(), releasetimestamp: date })),
});
