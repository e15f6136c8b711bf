import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { TokenList } from '../../admin/tokens.ts';
import type { CreatedToken, IssuedToken } from '../../policy/identity/issued-tokens.ts';
import { json, useData } from '../api.ts';
import { Action, Choice, Failure, Field, Form, Snippet, Time } from '../components/components.tsx';
import { actionsColumn, type Column, FilteredTable } from '../components/table.tsx';
import { describeExpiry, tokenColumns } from '../components/token-columns.tsx';

/** Lists, creates and revokes the tokens that the mirror issues. */
export function Tokens(): VNode {
  const { value, error, reload } = useData<TokenList>('tokens');
  const revoke = async ({ id, name }: IssuedToken): Promise<void> => {
    if (confirm(`Revoke this token of ${name}?`)) await json('DELETE', 'tokens', { tokens: [id] }).then(reload);
  };
  const columns: Column<IssuedToken>[] = [
    {
      name: 'Name',
      cell: ({ name, id, by, label, createdAt }) => (
        <span class="address">
          <span>
            <b>{name}</b> <span class="note">{id}</span>
          </span>{' '}
          <span class="note">
            {by === undefined ? 'signed in' : `created by ${by}${label ? ` for ${label}` : ''}`},{' '}
            <Time iso={createdAt} />
          </span>
        </span>
      ),
    },
    { name: 'Roles', type: 'short', cell: ({ roles }) => roles.join(', ') },
    ...tokenColumns(value?.usesSince),
    actionsColumn((token) => <Action name="Revoke" to={token.name} run={() => revoke(token)} />),
  ];
  return (
    <>
      <h1>Tokens</h1>
      <p class="lead">
        Create tokens for programs that have no{' '}
        <a href="#/manual/docs/access?section=single-sign-on">identity of their own</a>. Tokens from the configuration
        file are not listed here.
      </p>
      <NewToken onCreated={reload} />
      <h2>Issued</h2>
      <Failure message={error} />
      {value && (
        <FilteredTable
          columns={columns}
          items={value.tokens}
          keyOf={({ id, name }) => `${id} ${name}`}
          empty="No token is issued."
        />
      )}
    </>
  );
}

function NewToken({ onCreated }: { onCreated: () => void }): VNode {
  const [name, setName] = useState('');
  const [patterns, setPatterns] = useState('');
  const [lifetime, setLifetime] = useState('90d');
  const [role, setRole] = useState<'read' | 'warm' | 'publish' | 'admin' | 'refresh'>('read');
  const [created, setCreated] = useState<CreatedToken>();
  const create = async (): Promise<void> => {
    const addresses = patterns.match(/[^\s,]+/g) ?? undefined;
    const roles = role === 'admin' ? ['read', 'admin'] : [role];
    setCreated(await json('POST', 'tokens', { name, roles, addresses, lifetime }));
    setName('');
    onCreated();
  };
  return (
    <div class="panel">
      <Form action="Create" run={create}>
        <Field name="Name" example="renovate" value={name} onChange={setName} isRequired />
        <Field name="Addresses" example="all" value={patterns} onChange={setPatterns} />
        <Field name="Lifetime" value={lifetime} onChange={setLifetime} isRequired />
        <Choice name="Role" options={['read', 'warm', 'publish', 'admin', 'refresh']} value={role} onChange={setRole} />
      </Form>
      {created && (
        <div class="secret">
          <p>
            Copy the token of {created.name} now. It cannot be shown again. {describeExpiry(created)}
          </p>
          <Snippet name="the token" text={created.token} />
        </div>
      )}
    </div>
  );
}
