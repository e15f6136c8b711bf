/** Signs in through the company's provider, by the same protocol as the CLIs. */
import { json, setSession } from './api.ts';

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
  const attempt: Attempt = { state: random(), verifier: random(), target: `${url}/`, page: nextPage() };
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

/** Exchanges the code in the address for a session, if there is one. Returns why that has failed, or an empty text. */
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
  return signIn(answer.access_token, attempt.page).then(
    () => '',
    ({ message }) => message,
  );
}

/** Signs all tabs in with a token, and goes on to a page. @throws Error with what the server says */
export async function signIn(token: string, page: string = nextPage()): Promise<void> {
  if (!/^[!-~]+$/.test(token)) throw new Error('a token has no spaces and no letters other than those of ASCII');
  const { key } = await json<{ key: string }>('POST', 'session', undefined, token);
  history.replaceState(null, '', location.pathname + page);
  setSession(key);
}

/** Signs all tabs out. A token that comes from a sign-in is revoked, unless the mirror is away. */
export async function signOut(): Promise<void> {
  await json('POST', 'sign-out').catch(() => {});
  setSession(null);
}

/** Returns the page that has asked for the sign-in. `#/sign-in/PAGE` names one that does not need it. */
function nextPage(): string {
  return location.hash.replace(/^#\/sign-in\/?/, '#/');
}

function encode(bytes: Uint8Array): string {
  return btoa(String.fromCharCode(...bytes))
    .replaceAll('+', '-')
    .replaceAll('/', '_')
    .replaceAll('=', '');
}
