/** The form in which blocks go from one mirror to another: in the manifest of an export, and along a chain. */
import * as z from 'zod';
import { comparable, Pattern } from '../../address/pattern.ts';
import { wildcardSource } from '../../address/wildcards.ts';
import { textAcceptedBy } from '../../storage/state.ts';

/** How often `via` may repeat a store ID. A few mirrors in a chain may run on copies of one store. */
const MAX_REPEATED_STORES = 8;

/** Whether a block is passed around a cycle of mirrors whose IDs have changed. A long chain is not a cycle. */
export function isCircling(via: readonly string[]): boolean {
  const stores = new Set(via.map((mirror) => mirror.split('-')[0]));
  return via.length - stores.size > MAX_REPEATED_STORES;
}

const line = (longest: number): z.ZodString =>
  z
    .string()
    .max(longest)
    .regex(/^\P{Cc}*$/u, 'expected one line');

/** A mirror's ID. The part before the hyphen identifies its store; the rest, its location, tells copies apart. */
const mirrorId = z.string().regex(/^\w{1,64}-\w{1,64}$/);

export const passedBlockSchema = z.object({
  pattern: textAcceptedBy((text) => new Pattern(text)),
  reason: line(500),
  by: z.string().optional(),
  at: line(40).optional(),
  /** The name of the mirror at which it was made. */
  origin: line(300),
  /** The mirrors that it has passed, the origin first. */
  via: z.array(mirrorId),
  /** The only host that it applies to, because it came from the upstream of that host. */
  host: line(300).optional(),
  /** Set when its pattern names something private, so that no mirror shows it to anonymous clients. */
  isPrivate: z.literal(true).optional(),
});
export type PassedBlock = z.infer<typeof passedBlockSchema>;

/** All blocks that are in force at a mirror. One that an earlier list had and this one lacks has been lifted. */
export const blockListSchema = z.object({
  mirror: mirrorId,
  /** When the list was made, by the clock of that mirror. */
  at: z.iso.datetime(),
  blocks: z.array(passedBlockSchema),
  /** Patterns. If there are any, the list has only the blocks that overlap them. */
  addresses: z.array(textAcceptedBy((text) => new Pattern(text))).optional(),
});
export type BlockList = z.infer<typeof blockListSchema>;

/** Returns the list of a mirror that serves a host under the name `from`, as it applies here under the name `to`. */
export function renameHost(list: BlockList, from: string, to: string): BlockList {
  const rename = (text: string): string => {
    const pattern = new Pattern(text);
    return pattern.matchesHost(from) && !pattern.matchesHost(to) ? pattern.movedTo(to).text : text;
  };
  const blocks = list.blocks.map((block) => ({ ...block, pattern: rename(block.pattern) }));
  return { ...list, blocks, addresses: list.addresses?.map(rename) };
}

/** Returns the same text for patterns that differ only in case and spaces. */
export function spell(pattern: string): string {
  const { parts, constraints } = new Pattern(pattern);
  return `${parts.join('/')} ${constraints.replace(/\s/g, '')}`;
}

/** Returns whether an address may match both patterns. Two parts with wildcards count as overlapping. */
export function overlap(one: Pick<Pattern, 'parts'>, other: Pattern): boolean {
  return one.parts.every((part, index) => {
    const otherPart = other.parts[index] ?? '*';
    if (!part.includes('*')) return fits(otherPart, part);
    return otherPart.includes('*') || fits(part, otherPart);
  });
}

function fits(wildcards: string, text: string): boolean {
  return new RegExp(`^${wildcardSource(comparable(wildcards))}$`).test(comparable(text));
}
