import type { Days } from '../activity/days.ts';
import type { Failures } from '../activity/failures.ts';
import type { TokenUses } from '../activity/token-uses.ts';
import type { Traffic } from '../activity/traffic.ts';
import type { Usage } from '../activity/usage.ts';
import type { ArtifactCache } from '../cache/artifact-cache.ts';
import type { Background } from '../common/background.ts';
import type { Dependencies } from '../doctor/doctor.ts';
import type { Access } from '../http/access.ts';
import type { Browse } from '../inventory/browse.ts';
import type { Store } from '../inventory/inventory.ts';
import type { Jobs } from '../jobs/jobs.ts';
import type { Kind, SharedParts } from '../kinds/kind.ts';
import type { Mirrors } from '../kinds/mirrors.ts';
import type { IssuedTokens } from '../policy/identity/issued-tokens.ts';
import type { Issuers } from '../policy/identity/issuers.ts';
import type { Tickets } from '../policy/identity/tickets.ts';
import type { Allowances } from '../policy/rules/allowances.ts';
import type { Policy } from '../policy/rules/policy.ts';
import type { Rules } from '../policy/rules/rules.ts';
import type { Seal } from '../policy/rules/seal.ts';
import type { Catalog } from '../storage/catalog.ts';
import type { State } from '../storage/state.ts';
import type { Workers } from '../terraform/syntax/parser.ts';

/** What the admin API works on. Each group of routes picks the parts that it needs. */
export interface AdminParts extends Dependencies {
  readonly background: Background;
  readonly seal: Seal;
  readonly workers: Workers;
  readonly allKinds: readonly Kind[];
  readonly mirrors: Mirrors;
  readonly catalog: Catalog;
  readonly inventory: Store;
  readonly pins: State<readonly string[]>;
  readonly browse: Browse;
  readonly jobs: Jobs;
  readonly counts: { traffic: Traffic; days: Days; usage: Usage; failures: Failures; tokenUses: TokenUses };
  readonly shared: SharedParts;
  readonly artifacts: ArtifactCache;
  readonly issued: IssuedTokens;
  readonly issuers: Issuers;
  readonly tickets: Tickets;
  readonly access: Access;
  readonly rules: Rules;
  readonly policy: Policy;
  readonly allowances: Allowances;
}
