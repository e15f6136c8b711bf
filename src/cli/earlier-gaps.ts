import type { NamedItem } from '../terraform/needs.ts';

/** What `export` has to know about an item. */
export type ItemVersion = Pick<NamedItem, 'item' | 'address' | 'version'>;

/**
 * Reads the address and the version from the name of an item, because a server of 0.3 answers `gaps` with names alone.
 * For an item without a version, `version` is the start of its constraints or its git ref, which fits no stored version.
 */
export function parseItemName(item: string): ItemVersion {
  const [address = '', version] = item.split(' ');
  return { item, address, version };
}
