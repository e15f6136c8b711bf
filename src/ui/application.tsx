import { type FunctionComponent, render, type VNode } from 'preact';
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { User } from '../admin/browse.ts';
import './application.css';
import { percentDecode } from '../common/text.ts';
import type { Connection } from '../connect/snippets.ts';
import { readSession, useData } from './api.ts';
import { Loading } from './components/components.tsx';
import { SearchBar } from './components/search-bar.tsx';
import { finishLogin, signIn, signOut } from './login.ts';
import type { PageProps } from './page.ts';
import { Blocks } from './pages/blocks.tsx';
import { Browse } from './pages/browse.tsx';
import { Connect } from './pages/connect/connect.tsx';
import { Cooldown } from './pages/cooldown.tsx';
import { Failures } from './pages/failures.tsx';
import { Gaps } from './pages/gaps.tsx';
import { Jobs } from './pages/jobs.tsx';
import { Manual } from './pages/manual/manual.tsx';
import { Overview } from './pages/overview/overview.tsx';
import { Seal } from './pages/seal.tsx';
import { SignIn } from './pages/sign-in.tsx';
import { Tokens } from './pages/tokens.tsx';

interface Page {
  /** In lower case it is the page's path. */
  readonly title: string;
  readonly View: FunctionComponent<PageProps>;
  /** Without one, the page is for everybody. */
  readonly role?: 'read' | 'admin';
}

const PAGES: readonly Page[] = [
  { title: 'Connect', View: Connect },
  { title: 'Browse', View: Browse, role: 'read' },
  { title: 'Gaps', View: Gaps, role: 'read' },
  { title: 'Manual', View: Manual },
  { title: 'Overview', View: Overview, role: 'admin' },
  { title: 'Jobs', View: Jobs, role: 'admin' },
  { title: 'Failures', View: Failures, role: 'admin' },
  { title: 'Blocks', View: Blocks, role: 'admin' },
  { title: 'Cooldown', View: Cooldown, role: 'admin' },
  { title: 'Tokens', View: Tokens, role: 'admin' },
  { title: 'Seal', View: Seal, role: 'admin' },
];

/** @param refusal why the sign-in that has led here has failed */
function Application({ refusal }: { refusal: string }): VNode {
  const [access, setAccess] = useState({ session: readSession(), refusal });
  const [connection, setConnection] = useState<Connection>();
  const [error, setError] = useState('');
  const [visit, setVisit] = useState(0);
  useLayoutEffect(() => {
    const showAccess = (refusal: string): void => setAccess({ session: readSession(), refusal });
    addEventListener('hashchange', () => {
      void takeToken().then((refusal) => refusal && showAccess(refusal));
      setVisit((last) => last + 1);
    });
    addEventListener('session', (event) => showAccess((event as CustomEvent<string>).detail));
    addEventListener('storage', () => showAccess('')); // another tab has signed in or out
    fetch('connect.json')
      .then((response) => (response.ok ? response.json() : Promise.reject()))
      .then(setConnection, () => setError('The mirror does not answer. Load this page again.'));
  }, []);
  if (!connection)
    return (
      <main>
        <Loading error={error} />
      </main>
    );
  return <Session key={access.session} {...access} connection={connection} visit={visit} />;
}

interface SessionProps {
  /** Its key; null when nobody is signed in. */
  readonly session: string | null;
  readonly refusal: string;
  readonly connection: Connection;
  /** Counts the links that were followed. */
  readonly visit: number;
}

/** Shows the navigation and the page in the URL, as far as the user's roles allow. */
function Session({ session, refusal, connection, visit }: SessionProps): VNode {
  const { value: user, error } = useData<User>(session ? 'whoami' : undefined);
  const isAdmin = user?.isAdmin ?? false;
  const roles = { read: user !== undefined || !connection.needsToken, admin: isAdmin };
  // Stored was a page of its own until 0.4. Browse takes the same parameters.
  if (/^#\/stored\b/.test(location.hash)) history.replaceState(null, '', location.hash.replace('stored', 'browse'));
  const [, asked, id = ''] = /^#\/([^/?]*)\/?([^?]*)/.exec(location.hash) ?? [];
  const find = (path?: string): Page | undefined => PAGES.find(({ title }) => title.toLowerCase() === path);
  const page = find(asked) ?? (find(isAdmin ? 'overview' : session ? 'browse' : 'connect') as Page);
  const needsSignIn = (asked === 'sign-in' && !session) || (page.role && !roles[page.role]);
  const here = find(asked) ? location.hash.slice('#/'.length) : page.title.toLowerCase();
  const signInLink = asked === 'sign-in' ? location.hash : `#/sign-in/${here}`;

  const main = useRef<HTMLElement>(null);
  useLayoutEffect(() => {
    if (visit > 0) main.current?.focus();
    // On a narrow screen the menu is one row that scrolls sideways.
    document.querySelector('header [aria-current]')?.scrollIntoView({ block: 'nearest', inline: 'center' });
    scrollTo(0, 0);
  }, [visit, isAdmin]);
  useEffect(() => {
    document.title = `${needsSignIn ? 'Sign in' : id || page.title} – ${connection.name ?? 'Larder'}`;
  });

  const link = ({ title }: Page): VNode => (
    <a
      key={title}
      href={`#/${title.toLowerCase()}`}
      aria-current={title === page.title && !needsSignIn ? 'page' : undefined}
    >
      {title}
    </a>
  );
  const content = (): VNode => {
    if (session && !user) return <Loading error={error} />;
    if (needsSignIn)
      return <SignIn connection={connection} refusal={user ? `${user.name} does not have the role admin` : refusal} />;
    return <page.View key={visit} id={percentDecode(id)} connection={connection} isAdmin={isAdmin} />;
  };
  return (
    <>
      <header>
        <div class="brand">
          <a href="#/">
            <img src="icon.svg" alt="" width="26" height="26" />
            {connection.name ?? 'Larder'}
          </a>
          <a class="note" href="#/manual/CHANGELOG">
            {connection.version}
          </a>
        </div>
        <SearchBar key={visit} isOnResults={page.View === Browse && !id && !needsSignIn} />
        <nav aria-label="Pages">
          {PAGES.filter(({ role }) => role !== 'admin').map(link)}
          {isAdmin && <span class="note">Operate</span>}
          {isAdmin && PAGES.filter(({ role }) => role === 'admin').map(link)}
        </nav>
        <div class="account">
          {user && <span class="note">{user.name}</span>}
          {session ? (
            <button type="button" onClick={signOut}>
              Sign out
            </button>
          ) : (
            <a class="button" href={signInLink}>
              Sign in
            </a>
          )}
        </div>
      </header>
      <main ref={main} tabIndex={-1}>
        {content()}
      </main>
    </>
  );
}

/** Takes the token of the first start out of the address, and signs in with it. Returns why that has failed. */
async function takeToken(): Promise<string> {
  const [, token] = /^#token=(.+)$/.exec(location.hash) ?? [];
  if (!token) return '';
  history.replaceState(null, '', '#/sign-in/connect');
  return signIn(token).then(
    () => '',
    ({ message }) => message,
  );
}

render(<Application refusal={(await takeToken()) || (await finishLogin())} />, document.body);
