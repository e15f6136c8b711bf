import * as z from 'zod';
import { explain, hasCode, LarderError } from '../../common/errors.ts';
import { GITHUB_API } from '../credentials/github-credential.ts';
import type { UpstreamClient } from '../http-client.ts';
import type { Upstream } from '../upstream.ts';
import type { Outcome } from './examination.ts';

const rateLimitSchema = z.object({
  resources: z.object({ core: z.object({ limit: z.number(), remaining: z.number(), reset: z.number() }) }),
});

/**
 * Says for `doctor` which limit GitHub's API applies, and how much of it is left. This request does not count, and GitHub
 * refuses it with a bad token.
 * @param credential the setting that the token of the upstream comes from; undefined without one
 */
export async function checkRateLimit(client: UpstreamClient, api: Upstream, credential: string | undefined): Outcome {
  const url = new URL(`${GITHUB_API}/rate_limit`);
  let json: unknown;
  try {
    ({ json } = await client.call(api, url));
  } catch (error) {
    if (hasCode(error, 'UPSTREAM_UNREACHABLE') && error.retryAfter) return { warning: explain(error) };
    throw error;
  }
  const { data } = rateLimitSchema.safeParse(json);
  if (!data) throw new LarderError('UPSTREAM_INVALID', `${url.host} does not answer with its rate limit`);
  const { limit, remaining, reset } = data.resources.core;
  const found = `${remaining} of ${limit} requests to the API are left until ${new Date(reset * 1_000).toISOString()}`;
  if (!credential) return { warning: `${found}, for all who share this IP address; set github.token or github.app` };
  return remaining > 0 ? `${credential} is accepted, and ${found}` : { warning: `with ${credential}, ${found}` };
}
