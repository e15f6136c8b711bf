/** Signs in through the company's provider, by the same protocol as the CLIs. */
import { json, setToken } from './api.ts';

const ATTEMPT = 'larder-login';

interface Attempt {
  readonly state: string;
  readonly verifier: string;
  readonly target: string;
  /** Where to go on. */
  readonly page: string;
}

/** Leaves for the provider. @param url of the mirror */
export async function beginLogin(url: string): Promise<void> {
  const random = (): string => encode(crypto.getRandomValues(new Uint8Array(32)));
  const page = location.hash === '#/sign-in' ? '#/' : location.hash;
  const attempt: Attempt = { state: random(), verifier: random(), target: `${url}/`, page };
  sessionStorage.setItem(ATTEMPT, JSON.stringify(attempt));
  const challenge = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(attempt.verifier));
  const query = new URLSearchParams({
    client_id: 'application',
    response_type: 'code',
    redirect_uri: attempt.target,
    state: attempt.state,
    code_challenge: encode(new Uint8Array(challenge)),
    code_challenge_method: 'S256',
  });
  location.assign(`${url}/login/authorize?${query}`);
}

/** Exchanges the code in the address for a token, if there is one. Returns why that has failed, or an empty text. */
export async function finishLogin(): Promise<string> {
  const query = new URLSearchParams(location.search);
  const code = query.get('code');
  if (code === null) return '';
  const attempt: Attempt | null = JSON.parse(sessionStorage.getItem(ATTEMPT) ?? 'null');
  sessionStorage.removeItem(ATTEMPT);
  history.replaceState(null, '', `${location.pathname}#/sign-in`);
  if (attempt?.state !== query.get('state')) return 'this sign-in was begun elsewhere; begin again';

  const form = {
    grant_type: 'authorization_code',
    code,
    code_verifier: attempt.verifier,
    redirect_uri: attempt.target,
  };
  const answer = await fetch('login/token', { method: 'POST', body: new URLSearchParams(form) })
    .then((response) => response.json())
    .catch(() => ({ error_description: 'the mirror does not answer' }));
  if (!answer.access_token) return answer.error_description;
  history.replaceState(null, '', location.pathname + attempt.page);
  setToken(answer.access_token);
  return '';
}

/** Forgets the token. One that comes from a sign-in is revoked, unless the mirror is away. */
export async function signOut(): Promise<void> {
  await json('POST', 'sign-out').catch(() => {});
  setToken(null);
}

function encode(bytes: Uint8Array): string {
  return btoa(String.fromCharCode(...bytes))
    .replaceAll('+', '-')
    .replaceAll('/', '_')
    .replaceAll('=', '');
}
