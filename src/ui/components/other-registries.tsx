import type { VNode } from 'preact';
import type { Proposal } from '../../policy/rules/other-registries.ts';
import { useData, withQuery } from '../api.ts';

interface OtherRegistriesProps {
  /** The route that lists the patterns in force. */
  readonly path: 'blocks' | 'allowed';
  readonly pattern: string;
  readonly onChoose: (proposed: string) => void;
}

/** Warns of a pattern that leaves the same release at other registries out, and offers one that does not. */
export function OtherRegistries({ path, pattern, onChoose }: OtherRegistriesProps): VNode | null {
  const { value } = useData<{ proposals?: Proposal[] }>(withQuery(path, { pattern }), { isLive: false });
  const proposal = value?.proposals?.find((each) => each.pattern === pattern);
  if (!proposal) return null;
  return (
    <div class="notice warning title">
      <span>
        This pattern does not cover the same release at {new Intl.ListFormat('en').format(proposal.otherRegistries)}.
      </span>
      <button type="button" onClick={() => onChoose(proposal.proposed)}>
        Use all registries
      </button>
    </div>
  );
}
