import { useEffect, useState } from 'preact/hooks';
import { explain } from '../errors.ts';

const TOKEN = 'larder-token';
const REFRESH_MS = 10_000;

export function readToken(): string | null {
  return sessionStorage.getItem(TOKEN);
}

/** Keeps a token until the tab is closed, or forgets it. @param reason why it is forgotten */
export function setToken(token: string | null, reason = ''): void {
  if (token === null) sessionStorage.removeItem(TOKEN);
  else sessionStorage.setItem(TOKEN, token);
  dispatchEvent(new CustomEvent('token', { detail: reason }));
}

/** Asks the admin API. @throws Error with what the server says */
export async function json<T>(method: string, path: string, document?: unknown): Promise<T> {
  const token = readToken();
  const headers = { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }) };
  const body = document === undefined ? null : JSON.stringify(document);
  const response = await fetch(`admin/${path}`, { method, headers, body }).catch(() => {
    throw new Error('The mirror does not answer.');
  });
  if (response.ok) return response.json();
  const { errors = [`the mirror answered ${response.status}`], hint } = await response.json().catch(() => ({}));
  // Elsewhere these statuses may be about one address, or come from a registry.
  if (path === 'whoami' && [401, 403].includes(response.status)) setToken(null, errors[0]);
  throw new Error(explain({ message: errors[0], hint }));
}

/** Adds the parameters that have a value to a path. */
export function withQuery(path: string, parameters: Record<string, string | number | undefined>): string {
  const given = Object.entries(parameters).flatMap(([name, value]) => (value ? [[name, `${value}`]] : []));
  return given.length > 0 ? `${path}?${new URLSearchParams(given)}` : path;
}

/** Starts a job and goes to its page. */
export async function startJob(operation: 'warm' | 'verify', needs?: unknown): Promise<void> {
  const { job } = await json<{ job: string }>('POST', operation, needs);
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
