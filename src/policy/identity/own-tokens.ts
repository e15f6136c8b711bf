/** Limits the rights of the personal tokens that people create for themselves. */
import { Pattern } from '../../address/pattern.ts';
import { LarderError } from '../../common/errors.ts';
import type { Grant } from './client.ts';

/**
 * Returns the rights of a person's own token. It only reads, because clients keep it in plain files, and it has the
 * person's name, so that revoking that name ends it.
 * @param addresses by default all that the person may read
 * @throws FORBIDDEN, INVALID_ADDRESS
 */
export function narrowGrant(person: Grant, addresses: readonly string[] | undefined = person.addresses): Grant {
  const { name } = person;
  if (!person.roles.includes('read')) throw new LarderError('FORBIDDEN', `no rule gives ${name} the role read`);
  const granted = (person.addresses ?? ['*']).map((text) => new Pattern(text));
  // Read as an address, a pattern fits another one only if each of its `*` lies within a `*` of that one.
  const isGranted = (text: string) => granted.some((pattern) => pattern.matches(new Pattern(text).parts.join('/')));
  const beyond = addresses?.find((text) => !isGranted(text));
  if (beyond === undefined) return { name, roles: ['read'], addresses };
  throw new LarderError('FORBIDDEN', `${name} may not read all of ${beyond}`, {
    hint: `choose addresses within ${granted.map(({ text }) => text).join(', ')}`,
  });
}
