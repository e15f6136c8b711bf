import type { VNode } from 'preact';
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { withQuery } from '../../api.ts';
import { Failure, Loading } from '../../components/components.tsx';
import { Markdown } from '../../components/markdown.tsx';
import { type PageProps, useParameters } from '../../page.ts';
import { fileOf, followLink, isPage, readMenu } from './manual-menu.ts';

/** Most readers are developers who want to use a mirror that is already running. */
const FIRST_PAGE = 'docs/clients';
/** Screenshots are of no use in the application itself. */
const IMAGE = /^!\[.*\)$/gm;
/** In these pages, `larder.corp.example` means another mirror: one that the reader sets up, or the outer one in a chain. */
const OF_OTHER_MIRRORS = /^(?:config\/|docs\/(?:production|operating|settings|air-gap)$)/;
/** From this width the menu is beside the page, as in operate.css. */
const WIDE = '(min-width: 70rem)';

/** Each link mounts the page anew. With its files and its position kept here, the menu stays as it is. */
const loaded = new Map<string, string>();
let menuScrollTop = 0;

/** Shows the documents of this release, which the build copies, so that they can be read without the internet. */
export function Manual({ id, connection }: PageProps): VNode {
  const page = isPage(id) ? id : FIRST_PAGE;
  const [{ section }] = useParameters('section');
  const { text: written, error } = usePage(page);
  const text = written && !OF_OTHER_MIRRORS.test(page) ? withMirrorName(written, connection.url) : written;
  const resolve = (href: string): string | undefined => {
    const target = followLink(page, href);
    return target && withQuery(`#/manual/${target.page}`, { section: target.section });
  };
  return (
    <div class="manual">
      <Menu current={page} />
      {text === undefined ? <Loading error={error} /> : <Markdown text={text} resolve={resolve} section={section} />}
    </div>
  );
}

/** Replaces `larder.corp.example` with this mirror, except in headings (links point to them) and examples with a port. */
function withMirrorName(text: string, url: string): string {
  const { host } = new URL(url);
  return text
    .replace(/^(?!##).*/gm, (line) =>
      line.replace(/(https:\/\/)?larder\.corp\.example(?!:\d)/g, (_, scheme) => (scheme ? url : host)),
    )
    .replace(
      /(?<=TF_TOKEN_)larder_corp_example/g,
      host.includes(':') ? host : host.replaceAll('-', '__').replaceAll('.', '_'),
    );
}

function Menu({ current }: { current: string }): VNode {
  const { text, error } = usePage('README');
  const groups = useMemo(() => readMenu(text ?? ''), [text]);
  const [isWide, setWide] = useState(matchMedia(WIDE).matches);
  useEffect(() => {
    const query = matchMedia(WIDE);
    query.onchange = () => setWide(query.matches);
    return () => {
      query.onchange = null;
    };
  }, []);
  const menu = useRef<HTMLDetailsElement>(null);
  useLayoutEffect(() => menu.current?.scrollTo(0, menuScrollTop), []);
  const keepPosition = (): void => {
    menuScrollTop = menu.current?.scrollTop ?? 0;
  };
  const link = ({ title, page }: { title: string; page: string }): VNode => (
    <a key={page} href={`#/manual/${page}`} aria-current={page === current ? 'page' : undefined}>
      {title}
    </a>
  );
  return (
    <details ref={menu} open={isWide} onScroll={keepPosition}>
      <summary>Contents</summary>
      <nav aria-label="Manual">
        {link({ title: 'About Larder', page: 'README' })}
        {groups.map(({ title, pages }) => [<b key={title}>{title}</b>, pages.map(link)])}
      </nav>
      <Failure message={error} />
    </details>
  );
}

/** Loads a page as Markdown. A YAML file becomes a block of code. */
function usePage(page: string): { text: string | undefined; error: string } {
  const [state, setState] = useState({ text: loaded.get(page), error: '' });
  useEffect(() => {
    if (loaded.has(page)) return;
    const show = (file: string): void => {
      const text = page.endsWith('.yaml') ? `# ${page}\n\n~~~~yaml\n${file}~~~~\n` : file.replace(IMAGE, '');
      loaded.set(page, text);
      setState({ text, error: '' });
    };
    fetch(`manual/${fileOf(page)}`)
      .then((response) => (response.ok ? response.text() : Promise.reject()))
      .then(show, () => setState({ text: undefined, error: `The page ${page} cannot be loaded.` }));
  }, []);
  return state;
}
