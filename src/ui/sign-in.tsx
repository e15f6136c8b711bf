import type { VNode } from 'preact';
import { setToken } from './api.ts';
import { Failure } from './components.tsx';

/** @param refusal why the last token was not accepted */
export function SignIn({ refusal }: { refusal: string }): VNode {
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    setToken(`${new FormData(event.target as HTMLFormElement).get('token')}`.trim());
  };
  return (
    <form class="panel sign-in" onSubmit={submit}>
      <h1>Sign in</h1>
      <p>Use the token that an operator has given you.</p>
      <Failure message={refusal && `The token was refused: ${refusal}`} />
      <div class="bar">
        <label class="wide">
          Token
          <input name="token" type="password" autocomplete="current-password" required />
        </label>
        <button type="submit" class="main">
          Sign in
        </button>
      </div>
      <p class="note">
        Operators: unless the settings have a token with the role <code>admin</code>, yours is in{' '}
        <code>state/admin-token</code> in the store.
      </p>
    </form>
  );
}
