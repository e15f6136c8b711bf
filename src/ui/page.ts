import { useLayoutEffect, useState } from 'preact/hooks';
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

/** Parameters in the URL of a page. Each is empty by default. */
export type View<Name extends string> = Readonly<Record<Name, string>>;

/** Keeps state in the URL, so that links and the back button restore it. All components that call this share the state. */
export function useParameters<Name extends string>(
  ...names: Name[]
): [View<Name>, (change: Partial<View<Name>>) => void] {
  const [given, setGiven] = useState(readParameters);
  useLayoutEffect(() => {
    const readAgain = (): void => setGiven(readParameters());
    addEventListener('parameters', readAgain);
    return () => removeEventListener('parameters', readAgain);
  }, []);
  const update = (change: Partial<View<Name>>): void => {
    const [path] = location.hash.split('?');
    history.replaceState(null, '', withQuery(path || '#/', { ...readParameters(), ...change }));
    dispatchEvent(new Event('parameters'));
  };
  const defaults = Object.fromEntries(names.map((name) => [name, ''])) as View<Name>;
  return [{ ...defaults, ...given }, update];
}

function readParameters(): Record<string, string> {
  return Object.fromEntries(new URLSearchParams(location.hash.split('?')[1]));
}
