/** Lets commands take `hashicorp/aws`, as configurations write it. The API takes only patterns with a hostname. */

import { isHostname } from '../../address/pattern.ts';
import { shellWord } from '../../common/text.ts';
import type { ServerOptions } from '../client/admin-client.ts';
import { printError } from '../output/print.ts';

/** Returns whether a pattern begins with a namespace. A single name is not enough: it could be a namespace or a provider. */
export function isShortAddress(text: string): boolean {
  const [, first] = /^([^\s/]+)\/[^\s/]/.exec(text.trim()) ?? [];
  return first !== undefined && first !== '**' && !isHostname(first);
}

/**
 * Makes each short address a pattern for all hosts, and says so. Terraform and OpenTofu look the same address up at
 * different registries, so a pattern for one registry would miss the users of the other CLI.
 */
export function expandShortAddresses(
  texts: readonly string[],
  { json }: Pick<ServerOptions, 'json'>,
  isShort = isShortAddress,
): string[] {
  return texts.map((text) => {
    if (!isShort(text)) return text;
    const pattern = `*/${text.trim()}`;
    const [path] = text.trim().split(/[\s@<>=!]|~>/);
    const addresses = `registry.terraform.io/${path}, registry.opentofu.org/${path} and the same name at any other host`;
    if (!json) printError([`larder: using ${shellWord(pattern)}, which matches ${addresses}`]);
    return pattern;
  });
}
