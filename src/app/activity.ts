import { Days } from '../activity/days.ts';
import { Failures } from '../activity/failures.ts';
import { Overload } from '../activity/overload.ts';
import { TokenUses } from '../activity/token-uses.ts';
import { Traffic } from '../activity/traffic.ts';
import { Usage } from '../activity/usage.ts';
import { Audit } from '../http/audit.ts';
import { ClientAddresses } from '../http/client-address.ts';
import type { StorageParts } from './storage.ts';

export interface ActivityParts extends StorageParts {
  readonly counts: { traffic: Traffic; days: Days; usage: Usage; failures: Failures; tokenUses: TokenUses };
  readonly addresses: ClientAddresses;
  readonly audit: Audit;
  readonly overload: Overload;
}

/** Creates the parts that record what clients have done: the counts in the store, the audit log and the load. */
export function createActivity(parts: StorageParts): ActivityParts {
  const { config, files, background, metrics, logger } = parts;
  const days = new Days(files, logger, metrics);
  const counts = {
    traffic: new Traffic(files, logger, metrics),
    days,
    usage: new Usage(files, logger, days),
    failures: new Failures(files, logger),
    tokenUses: new TokenUses(files, logger),
  };
  for (const each of Object.values(counts)) each.start(background);
  const addresses = new ClientAddresses(config.trustedProxies);
  const audit = new Audit(config.log.audit, logger, counts.usage, addresses);
  return { ...parts, counts, addresses, audit, overload: new Overload(logger, metrics) };
}
