import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Connection } from '../../connect/snippets.ts';
import { Action, Failure } from '../components/components.tsx';
import { beginLogin, signIn } from '../login.ts';

/** @param refusal why the last attempt has failed */
export function SignIn({ refusal, connection }: { refusal: string; connection: Connection }): VNode {
  const { url, hasLogin } = connection;
  const [error, setError] = useState('');
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    const token = `${new FormData(event.target as HTMLFormElement).get('token')}`.trim();
    signIn(token).catch(({ message }) => setError(message));
  };
  return (
    <form class="panel sign-in" onSubmit={submit}>
      <h1>Sign in</h1>
      <Failure message={(error || refusal) && `Refused: ${error || refusal}`} />
      {hasLogin && <Action name="Sign in with your company account" isMain run={() => beginLogin(url)} />}
      <p>{hasLogin ? 'Or use' : 'Use'} the token that an operator has given you.</p>
      <div class="bar">
        <label class="wide">
          Token
          <input name="token" type="password" autocomplete="current-password" required />
        </label>
        <button type="submit" class={hasLogin ? '' : 'main'}>
          Sign in
        </button>
      </div>
      <p class="note">
        Operators: unless the settings give somebody the role <code>admin</code>, your token is in{' '}
        <code>state/admin-token</code> in the store.
      </p>
    </form>
  );
}
