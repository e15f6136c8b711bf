import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { withQuery } from './api.ts';
import { Loading } from './components.tsx';
import { Markdown } from './markdown.tsx';
import { type PageProps, useParameters } from './page.ts';

/** Screenshots are of no use in the application itself. */
const IMAGE = /^!\[.*\)$/gm;

/** Shows the documents of this release, which the build copies, so that they can be read without the internet. */
export function Manual({ id }: PageProps): VNode {
  const path = /^(?:docs\/)?[\w-]+$/.test(id) ? id : 'README';
  const [{ section }] = useParameters({ section: '' });
  const [text, setText] = useState<string>();
  const [error, setError] = useState('');
  useEffect(() => {
    fetch(`manual/${path}.md`)
      .then((response) => (response.ok ? response.text() : Promise.reject()))
      .then(
        (page) => setText(page.replace(IMAGE, '')),
        () => setError(`The page ${path} cannot be loaded.`),
      );
  }, []);
  const resolve = (href: string): string | undefined => {
    const { pathname, hash } = new URL(href, `file:///${path}.md`);
    const [, page] = /^\/((?:docs\/)?[\w-]+)\.md$/.exec(pathname) ?? [];
    return page && withQuery(`#/manual/${page}`, { section: hash.slice(1) });
  };
  return text === undefined ? <Loading error={error} /> : <Markdown text={text} resolve={resolve} section={section} />;
}
