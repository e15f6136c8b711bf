import type { VNode } from 'preact';
import type { IssuedToken } from '../../policy/identity/issued-tokens.ts';
import { moment, Time } from './components.tsx';
import type { Column } from './table.tsx';

/** The columns that every list of tokens has. @param usesSince undefined when the uses could not be read */
export function tokenColumns(usesSince: string | undefined): Column<IssuedToken>[] {
  const lastUse = ({ lastUsedAt, createdAt }: IssuedToken): VNode => {
    if (lastUsedAt) return <Time iso={lastUsedAt} />;
    if (!usesSince) return <span class="note">not known</span>;
    return <span class="note">{createdAt < usesSince ? `not since ${moment(usesSince)}` : 'not yet'}</span>;
  };
  return [
    {
      name: 'Addresses',
      cell: ({ addresses = ['*'] }) =>
        addresses.map((address) => (
          <code key={address} class="pattern">
            {address.split(/(?<=\/)(?!\*$)/).map((part) => [part, <wbr key={part} />])}
          </code>
        )),
    },
    { name: 'Last used', type: 'number', cell: lastUse },
    {
      name: 'Expires',
      type: 'number',
      cell: ({ expiresAt, expiresSoon }) => (
        <>
          {expiresSoon && <span class="tag warning">soon</span>} <Time iso={expiresAt} />
        </>
      ),
    },
  ];
}

/** Says when a token that was just created expires, in the reader's time zone. */
export function describeExpiry({ expiresAt }: IssuedToken): string {
  return `It expires on ${new Date(expiresAt).toLocaleString(undefined, { dateStyle: 'long', timeStyle: 'short' })}.`;
}
