import { readFileSync } from 'node:fs';
import { TOOL_HOST } from '../address/tool.ts';
import { LarderError } from '../errors.ts';
import { type Config, readToken } from '../settings/schema.ts';
import type { Upstream } from './upstream.ts';

/** Returns GitHub as the upstream of tools, or the Larder that is asked in its place. */
export function githubUpstream(settings: Config['tools']['github']): Upstream {
  const { url, ca } = settings;
  return {
    hostname: TOOL_HOST,
    token: () => readToken(settings, TOOL_HOST),
    loginSetting: 'tools.github.token',
    forwardsToken: false,
    certificates: () => ({ ca: ca && readAuthority(ca), cert: undefined, key: undefined }),
    privateNetwork: url !== undefined, // an operator has named it
    signatures: 'verify',
    url,
  };
}

function readAuthority(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch (cause) {
    throw new LarderError('UPSTREAM_UNREACHABLE', 'tools.github.ca cannot be read', { cause });
  }
}
