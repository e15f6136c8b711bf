import { listReplacementUrls } from '../kinds/index.ts';
import { rememberNamespaces } from '../kinds/providers/own/remember-namespaces.ts';
import { upgradeRecords } from '../kinds/providers/own/upgrade-records.ts';
import { OuterBlocks } from '../mirror/outer-blocks.ts';
import { ALLOWANCES_FILE, Allowances } from '../policy/rules/allowances.ts';
import { BLOCKS_FILE, Blocks } from '../policy/rules/blocks.ts';
import { INHERITED_BLOCKS_FILE, InheritedBlocks, mirrorIdOf } from '../policy/rules/inherited-blocks.ts';
import { NAMESPACE_HISTORY_FILE } from '../policy/rules/namespace-history.ts';
import { Policy } from '../policy/rules/policy.ts';
import { type Rules, readRules } from '../policy/rules/rules.ts';
import { SEAL_FILE } from '../policy/rules/seal.ts';
import type { ActivityParts } from './activity.ts';

export interface RuleParts extends ActivityParts {
  readonly rules: Rules;
  readonly allowances: Allowances;
  readonly policy: Policy;
  readonly outerBlocks: OuterBlocks;
}

/** Creates the parts that decide which versions a client may have. */
export async function createRules(parts: ActivityParts): Promise<RuleParts> {
  const { config, stateStore, audit, logger } = parts;
  const blocks = stateStore.follow(BLOCKS_FILE);
  const inheritedBlocks = stateStore.follow(INHERITED_BLOCKS_FILE);
  const namespaceHistory = stateStore.follow(NAMESPACE_HISTORY_FILE);
  // Nothing can be served without these four. Without other state, only the requests that need it are refused.
  for (const state of [stateStore.follow(SEAL_FILE), blocks, inheritedBlocks, namespaceHistory])
    if (!state.isKnown) await state.read();
  const rules = readRules(config, namespaceHistory);
  const allowances = new Allowances(rules, stateStore.follow(ALLOWANCES_FILE));
  const inherited = new InheritedBlocks(inheritedBlocks, mirrorIdOf(stateStore.storeId ?? '', config.data));
  const policy = new Policy(rules, new Blocks(config, rules, blocks, inherited), allowances);
  await policy.start(parts.background);
  await rememberNamespaces(rules.ownNamespaces.providers, parts.files, parts.background);
  upgradeRecords(parts, rules.ownNamespaces.providers, parts.background);
  const outerBlocks = new OuterBlocks({
    ...parts,
    replacementUrls: listReplacementUrls(config, parts.environment.variables),
    inherited,
    onChange: (host, changes) => {
      logger.info('the blocks of the outer mirror have changed', { host, ...changes });
      audit.recordInherited(host, changes);
    },
  });
  return { ...parts, rules, allowances, policy, outerBlocks };
}
