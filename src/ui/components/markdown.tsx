import DOMPurify from 'dompurify';
import { marked } from 'marked';
import type { VNode } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { withoutFrontMatter } from '../../kinds/modules/page/front-matter.ts';
import { safeUrl } from '../links.ts';
import { highlight } from './highlight.ts';

/** Text and its structure. No forms, styles or IDs, with which a publisher could imitate the application. */
const TAGS = `h1 h2 h3 h4 h5 h6 p br hr blockquote pre ul ol li details summary
  table thead tbody tr th td a img code kbd em strong i b del sub sup`;
const ALLOWED = {
  ALLOWED_TAGS: TAGS.split(/\s+/),
  ALLOWED_ATTR: ['href', 'alt', 'start', 'colspan', 'rowspan', 'class'], // see highlightCode
  ALLOW_DATA_ATTR: false,
  ALLOW_ARIA_ATTR: false,
};

interface MarkdownProps {
  readonly text: string;
  /** Returns where a relative link leads. Without a result the link becomes text. */
  readonly resolve?: (href: string) => string | undefined;
  /** The heading to scroll to, as in GitHub's links. */
  readonly section?: string;
}

/** Shows Markdown that need not be trusted. It runs nothing and loads nothing: images become their description. */
export function Markdown({ text, resolve, section }: MarkdownProps): VNode {
  const article = useRef<HTMLElement>(null);
  useLayoutEffect(() => {
    const content = DOMPurify.sanitize(marked.parse(withoutFrontMatter(text), { async: false }), {
      ...ALLOWED,
      RETURN_DOM_FRAGMENT: true,
    });
    if (!content) return;
    highlightCode(content);
    for (const paragraph of content.querySelectorAll('blockquote > p:first-child')) labelAlert(paragraph);
    for (const image of content.querySelectorAll('img')) describeImage(image);
    for (const link of content.querySelectorAll('a')) {
      const written = link.getAttribute('href') ?? '';
      const href = /^https?:\/\//i.test(written) ? safeUrl(written) : resolve?.(written);
      if (href && link.textContent?.trim()) Object.assign(link, { href, rel: 'noreferrer' });
      else link.replaceWith(...link.childNodes);
    }
    for (const wide of content.querySelectorAll<HTMLElement>('table, pre')) wide.tabIndex = 0; // to scroll by keyboard
    const heading = [...content.querySelectorAll('h2, h3')].find((each) => slugOf(each) === section);
    article.current?.replaceChildren(content);
    heading?.scrollIntoView();
  }, [text]);
  return <article class="panel markdown" ref={article} />;
}

/** Highlights each block of code in the language that its class names. No class of the publisher is left. */
function highlightCode(content: DocumentFragment): void {
  for (const element of content.querySelectorAll('[class]')) {
    const [, language] = /^language-(.+)/.exec(element.className) ?? [];
    element.removeAttribute('class');
    if (language && element.matches('pre > code'))
      element.replaceChildren(...highlight(element.textContent ?? '', language));
  }
}

/** Replaces an image by its description, in a frame, so that a row of badges does not read as one sentence. */
function describeImage(image: HTMLImageElement): void {
  const label = Object.assign(document.createElement('span'), { className: 'image', textContent: image.alt.trim() });
  image.replaceWith(...(label.textContent ? [label, ' '] : []));
}

/** Turns the `[!WARNING]` at the start of one of GitHub's alerts into a label. */
function labelAlert(paragraph: Element): void {
  const text = paragraph.firstChild;
  if (!(text instanceof Text)) return;
  const [marker, name] = /^\[!(NOTE|TIP|IMPORTANT|WARNING|CAUTION)\]/.exec(text.data) ?? [];
  if (!marker || !name) return;
  const label = document.createElement('strong');
  label.textContent = `${name[0]}${name.slice(1).toLowerCase()}:`;
  text.deleteData(0, marker.length);
  paragraph.prepend(label);
}

function slugOf({ textContent }: Element): string {
  return (textContent ?? '')
    .toLowerCase()
    .replace(/[^\w -]/g, '')
    .replaceAll(' ', '-');
}
