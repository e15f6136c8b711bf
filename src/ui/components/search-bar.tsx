import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { withQuery } from '../api.ts';
import { useParameters } from '../page.ts';

/** The search field of every page. On the list of results it filters while you type. Elsewhere, Enter opens that list. */
export function SearchBar({ isOnResults }: { isOnResults: boolean }): VNode {
  const [{ query }, change] = useParameters('query', 'offset');
  const [draft, setDraft] = useState('');
  const submit = (event: Event): void => {
    event.preventDefault();
    if (!isOnResults) location.hash = withQuery('#/browse', { query: draft });
  };
  return (
    <search>
      <form onSubmit={submit}>
        <svg viewBox="0 0 16 16" aria-hidden="true">
          <circle cx="7" cy="7" r="5" />
          <path d="m11 11 4 4" />
        </svg>
        <input
          type="search"
          aria-label="Search"
          placeholder="Search providers, modules and tools"
          maxLength={300}
          spellcheck={false}
          value={isOnResults ? query : draft}
          onInput={({ currentTarget: { value } }) =>
            isOnResults ? change({ query: value, offset: '' }) : setDraft(value)
          }
        />
      </form>
    </search>
  );
}
