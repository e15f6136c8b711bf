import { Provider } from '../address/address.ts';
import { Pattern } from '../address/pattern.ts';
import { explain, hasCode, LarderError } from '../common/errors.ts';
import type { Config } from '../settings/schema.ts';
import type { Examination, Outcome } from '../upstream/doctor/examination.ts';
import type { UpstreamClient } from '../upstream/http-client.ts';
import { discover } from '../upstream/registry/discovery.ts';
import { datesHint, fetchDates, hasDates } from '../upstream/registry/publication-dates.ts';
import type { Upstream } from '../upstream/upstream.ts';

/**
 * If a host has a cooldown, adds a check that reports how the cooldown applies to an address at its first request.
 */
export function withCooldown(
  examination: Examination,
  { cooldown }: Config,
  client: UpstreamClient,
  upstream: Upstream,
): Examination {
  const { hostname } = upstream;
  const rules = [...cooldown.patterns, { address: '*', age: cooldown.default }].map(({ address, age }) => ({
    pattern: new Pattern(address),
    age,
  }));
  const decisive = rules.find(({ pattern, age }) =>
    age ? pattern.matchesHost(hostname) : pattern.covers({ address: hostname }),
  );
  if (!decisive?.age) return examination;

  const check = async (): Outcome => {
    if (hasDates(upstream)) {
      const known = Provider.parse(hostname, 'hashicorp', 'random'); // both public registries have it
      const dates = await fetchDates(client, upstream, await discover(client, upstream), known).catch((error) => {
        // Another mirror may not offer this provider.
        if ((upstream.url || upstream.services) && hasCode(error, 'NOT_FOUND', 'UPSTREAM_REFUSED')) return null;
        const hint = `until that works, all versions of a new address are held back; ${datesHint(upstream)}`;
        throw new LarderError(error.code, explain(error), { hint });
      });
      if (dates === null) return { notChecked: `the other mirror does not offer ${known}, whose dates are asked for` };
      if (dates && Object.keys(dates).length > 0) return 'versions count from their dates of publication';
      if (dates) throw new LarderError('UPSTREAM_INVALID', `${known} has no dates`, { hint: datesHint(upstream) });
    }
    if (cooldown.undated === 'hold')
      return 'it has no dates of publication, so all versions of an address are held back when it is first asked for';
    const offered =
      'it has no dates of publication, so what it lists when an address is first asked for is offered at once';
    return { warning: `${offered}, however new; set cooldown.undated: hold to hold that back` };
  };
  return { ...examination, targets: [...(examination.targets ?? []), ['cooldown', check]] };
}
