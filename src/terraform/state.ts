import { LarderError } from '../common/errors.ts';

/**
 * Lists the sources of the providers that a state has resources of. `init` installs them.
 * @throws INVALID_REQUEST, whose message quotes nothing from the state
 */
export function providersInState(text: string): string[] {
  if (text.trim() === '') return []; // an empty file is left after a move to a backend
  const sources = parseResources(text).map((resource) => {
    const [, source] = /(?:^|\.)provider\["([^"]+)"\]/.exec(`${resource?.provider}`) ?? [];
    if (source === undefined) throw unreadable();
    return source;
  });
  return [...new Set(sources)];
}

function parseResources(text: string): ({ provider?: unknown } | null)[] {
  try {
    const { version, resources = [] } = JSON.parse(text.trim());
    if (version === 4) return [...resources];
  } catch {
    // The parser's message would quote the text, which has secrets.
  }
  throw unreadable();
}

function unreadable(): LarderError {
  return new LarderError('INVALID_REQUEST', 'the state is encrypted, damaged or older than Terraform 0.13');
}
