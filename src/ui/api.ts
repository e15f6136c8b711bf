import { useEffect, useState } from 'preact/hooks';
import type { StartedJob } from '../admin/jobs.ts';
import { explain } from '../common/errors.ts';

/** Mirrors below two paths of one host share the local storage. */
const SESSION = `larder-session ${new URL('.', location.href).pathname}`;
const REFRESH_MS = 10_000;

/** Returns the key that belongs to the cookie of the session. All tabs share both; see http/session.ts. */
export function readSession(): string | null {
  return localStorage.getItem(SESSION);
}

export function isSignedIn(): boolean {
  return readSession() !== null;
}

/** Keeps the key of a session, or forgets it. @param reason why it is forgotten */
export function setSession(key: string | null, reason = ''): void {
  if (key === null) localStorage.removeItem(SESSION);
  else localStorage.setItem(SESSION, key);
  dispatchEvent(new CustomEvent('session', { detail: reason }));
}

/** Asks the admin API. @param token is sent instead of the session @throws Error with what the server says */
export async function json<T>(method: string, path: string, document?: unknown, token?: string): Promise<T> {
  const key = token === undefined ? readSession() : null;
  const headers = {
    'content-type': 'application/json',
    ...(token && { authorization: `Bearer ${token}` }),
    ...(key && { 'larder-session': key }),
  };
  const body = document === undefined ? null : JSON.stringify(document);
  const response = await fetch(`admin/${path}`, { method, headers, body }).catch(() => {
    throw new Error('The mirror does not answer.');
  });
  if (response.ok) return response.json();
  const { errors = [`the mirror answered ${response.status}`], code, hint } = await response.json().catch(() => ({}));
  if (code === 'TOKEN_REFUSED' && key && key === readSession()) setSession(null, errors[0]);
  // The hints about a token are for commands.
  throw new Error(explain({ message: errors[0], hint: token === undefined ? hint : undefined }));
}

/** Adds the parameters that have a value to a path. */
export function withQuery(path: string, parameters: Record<string, string | number | undefined>): string {
  const given = Object.entries(parameters).flatMap(([name, value]) => (value ? [[name, `${value}`]] : []));
  return given.length > 0 ? `${path}?${new URLSearchParams(given)}` : path;
}

/** Starts a job and goes to its page. */
export async function startJob(operation: 'warm' | 'verify', needs?: unknown): Promise<void> {
  const { job } = await json<StartedJob>('POST', operation, needs);
  location.hash = `#/jobs/${job}`;
}

interface Data<T> {
  /** The last answer. It stays while the next one is on its way, even for another path. */
  readonly value?: T;
  readonly error?: string | undefined;
  reload(): void;
}

/** Reads from the admin API, again whenever `reload` is called, and every 10 s if the data `isLive`. */
export function useData<T>(path: string | undefined, { isLive = true } = {}): Data<T> {
  const [state, setState] = useState<Omit<Data<T>, 'reload'>>({});
  const [turn, setTurn] = useState(0);
  useEffect(() => {
    if (path === undefined) return;
    let isOver = false;
    const read = async () => {
      const next = await json<T>('GET', path).then(
        (value) => ({ value }),
        ({ message: error }) => ({ error }),
      );
      if (!isOver) setState((last) => ({ ...last, error: undefined, ...next }));
    };
    void read();
    const timer = isLive ? setInterval(() => document.hidden || read(), REFRESH_MS) : undefined;
    return () => {
      isOver = true;
      clearInterval(timer);
    };
  }, [path, turn]);
  return { ...state, reload: () => setTurn((last) => last + 1) };
}
