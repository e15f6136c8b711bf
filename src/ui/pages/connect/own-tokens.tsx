import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { User } from '../../../admin/browse.ts';
import type { OwnTokenList } from '../../../admin/own-tokens.ts';
import type { CreatedToken, IssuedToken } from '../../../policy/identity/issued-tokens.ts';
import { isSignedIn, json, useData } from '../../api.ts';
import { Action, Failure, Field, Form, Loading, Snippet, Time } from '../../components/components.tsx';
import { actionsColumn, type Column, Table } from '../../components/table.tsx';
import { describeExpiry, tokenColumns } from '../../components/token-columns.tsx';

interface OwnTokensProps {
  /** Gets the secret of each new token, and undefined when that token is revoked. */
  readonly onChange: (token: string | undefined) => void;
}

/** Lets a person create, see and revoke their own tokens. Tells everybody else how to get a token. */
export function OwnTokens(props: OwnTokensProps): VNode {
  const { value: user, error } = useData<User>(isSignedIn() ? 'whoami' : undefined, { isLive: false });
  if (!isSignedIn())
    return (
      <p>
        <a href="#/sign-in/connect">Sign in to get a token</a>, or use one that an operator has given you.
      </p>
    );
  if (!user) return <Loading error={error} />;
  if (user.hasOwnTokens) return <PersonalTokens {...props} />;
  if (user.isAdmin)
    return (
      <p>
        Your token can change the mirror, so keep it out of clients. <a href="#/tokens">Create one that only reads</a>.
      </p>
    );
  return <p>Use the token that you have signed in with. Only a company account can create further ones.</p>;
}

function PersonalTokens({ onChange }: OwnTokensProps): VNode {
  const { value, error, reload } = useData<OwnTokenList>('own-tokens');
  const [label, setLabel] = useState('');
  const [patterns, setPatterns] = useState('');
  const [lifetime, setLifetime] = useState('');
  const [created, setCreated] = useState<CreatedToken>();
  const create = async (): Promise<void> => {
    const request = { label, addresses: patterns.match(/[^\s,]+/g) ?? undefined, lifetime: lifetime || undefined };
    const answer = await json<CreatedToken>('POST', 'own-tokens', request);
    setCreated(answer);
    setLabel('');
    reload();
    onChange(answer.token);
  };
  const revoke = async (token: IssuedToken): Promise<void> => {
    if (!confirm(`Revoke “${labelOf(token)}”? Whatever uses this token stops working.`)) return;
    await json('DELETE', 'own-tokens', { ids: [token.id] });
    reload();
    if (created?.id !== token.id) return;
    setCreated(undefined);
    onChange(undefined);
  };
  const columns: Column<IssuedToken>[] = [
    { name: 'Used for', cell: labelOf },
    { name: 'Created', type: 'number', cell: ({ createdAt }) => <Time iso={createdAt} /> },
    ...tokenColumns(value?.usesSince),
    actionsColumn((token) => <Action name="Revoke" to={labelOf(token)} run={() => revoke(token)} />),
  ];
  if (!value) return <Loading error={error} />;
  return (
    <>
      <div class="panel">
        <Form action="Create a token" run={create}>
          <Field name="Used for" example="laptop" value={label} onChange={setLabel} isRequired />
          <Field name="Addresses" example="all that you may read" value={patterns} onChange={setPatterns} />
          <Field name="Lifetime" example={value.longestLifetime} value={lifetime} onChange={setLifetime} />
        </Form>
        {created && (
          <div class="secret">
            <p>Copy your token now. It only reads, and it cannot be shown again. {describeExpiry(created)}</p>
            <Snippet name="your token" text={created.token} />
          </div>
        )}
      </div>
      <Failure message={error} />
      <Table columns={columns} items={value.tokens} keyOf={({ id }) => id} />
    </>
  );
}

function labelOf({ label }: IssuedToken): string {
  return label ?? 'another sign-in';
}
