import type { VNode } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { highlight } from './highlight.ts';

/** Shows highlighted code that need not be trusted. */
export function Code({ text, language = 'hcl' }: { text: string; language?: string }): VNode {
  const code = useRef<HTMLElement>(null);
  useLayoutEffect(() => code.current?.replaceChildren(...highlight(text, language)), [text, language]);
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: long lines have to scroll by keyboard
    <pre class="code" tabIndex={0}>
      <code ref={code} />
    </pre>
  );
}
