import { useState } from 'preact/hooks';
import type { Connection } from '../connect/snippets.ts';
import { withQuery } from './api.ts';

/** What every page gets. Its URL ends with `#/PAGE/ID?PARAMETERS`. */
export interface PageProps {
  /** Such as a job's ID or a provider's address; empty on the page's list. */
  readonly id: string;
  readonly connection: Connection;
  readonly isAdmin: boolean;
}

/** Returns the URL of the page of a provider or a module. */
export function linkTo(address: string, version?: string): string {
  return withQuery(`#/browse/${address}`, { version });
}

/** Keeps state in the URL, so that links and the back button restore it. */
export function useParameters<T extends Record<string, string>>(defaults: T): [T, (change: Partial<T>) => void] {
  const [path = '', query] = location.hash.split('?');
  const [given, setGiven] = useState<Partial<T>>(Object.fromEntries(new URLSearchParams(query)) as T);
  const update = (change: Partial<T>): void => {
    const next = { ...given, ...change };
    history.replaceState(null, '', withQuery(path || '#/', next));
    setGiven(next);
  };
  return [{ ...defaults, ...given }, update];
}
