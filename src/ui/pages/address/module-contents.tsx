import type { VNode } from 'preact';
import { moduleCall } from '../../../connect/module-call.ts';
import type { Contents } from '../../../kinds/modules/page/contents.ts';
import { useData, withQuery } from '../../api.ts';
import { Code } from '../../components/code.tsx';
import { Choice, Failure, Loading, Problems, Snippet } from '../../components/components.tsx';
import { Markdown } from '../../components/markdown.tsx';
import { linkTo, type View } from '../../page.ts';
import { Declarations, Requirements } from './module-interface.tsx';

/** The parameters in the URL of a module's page. */
type ModuleView = View<'directory' | 'tab' | 'client'>;

export interface ContentsProps {
  readonly address: string;
  /** The address as a configuration writes it. */
  readonly source: string;
  readonly version: string;
  readonly view: ModuleView;
  readonly onChange: (change: Partial<ModuleView>) => void;
  /** Who has downloaded it; for operators. */
  readonly downloads: VNode | false;
}

interface Tab {
  /** In lower case it is the parameter `tab`. */
  readonly name: string;
  readonly count?: number | string;
  readonly content: VNode;
}

/** Shows a cached module, or one of its submodules or examples. */
export function ModuleContents(props: ContentsProps): VNode {
  const { address, source, version, view, onChange } = props;
  const { directory, client } = view;
  const path = withQuery('contents', { address, version, directory, client });
  const { value, error } = useData<Contents>(path, { isLive: false });
  const heading = directory && (
    <div class="title directory">
      <h2>{directory}</h2>
      <a href={linkTo(address, version)}>Back to the module</a>
    </div>
  );
  if (!value)
    return (
      <>
        {heading}
        {error && !directory && <Snippet name="declaration" text={moduleCall({ source, version })} />}
        <Loading error={error} />
        {error && props.downloads}
      </>
    );
  const tabs = listTabs(value, props).filter((tab) => tab !== false);
  const current = tabs.find(({ name }) => name.toLowerCase() === view.tab) ?? tabs[0];
  return (
    <>
      {heading}
      <Failure message={error} />
      {value.client && (
        <Choice
          name="This module has .tofu files. Show it for"
          options={['Terraform', 'OpenTofu']}
          value={value.client === 'terraform' ? 'Terraform' : 'OpenTofu'}
          onChange={(name) => onChange({ client: name.toLowerCase() })}
        />
      )}
      {value.problems.length > 0 && (
        <p class="notice warning">Some files could not be read, so the snippet and the lists may be incomplete.</p>
      )}
      <Problems problems={value.problems} />
      {value.files.length === 0 && (
        <p class="notice warning">
          This directory has no configuration files{value.client && ' for this CLI'}.
          {value.submodules.length > 0 && !directory && ' Use one of the submodules.'}
        </p>
      )}
      {!value.examples.includes(directory) && (
        <Snippet name="declaration" text={moduleCall({ ...value, source, version })} />
      )}
      <nav class="tabs" aria-label="Parts of the module">
        {tabs.map(({ name, count }) => (
          <button
            key={name}
            type="button"
            aria-current={name === current?.name}
            onClick={() => onChange({ tab: name.toLowerCase() })}
          >
            {name} {count !== undefined && <span class="note">{count}</span>}
          </button>
        ))}
      </nav>
      <div key={current?.name}>{current?.content}</div>
    </>
  );
}

/** The first tab is the default. */
function listTabs(contents: Contents, { address, version, downloads }: ContentsProps): (Tab | false)[] {
  const { directory, readme, note, inputs, outputs, submodules, examples, files, problems } = contents;
  const isComplete = problems.length === 0;
  const countOf = ({ length }: readonly unknown[]): number | string => (isComplete ? length : `${length || ''}?`);
  const linkToDirectory = (directory: string): string => withQuery(`#/browse/${address}`, { version, directory });
  const resolve = (href: string): string | undefined => {
    const target = findTarget(href, directory);
    const isKnown = target !== undefined && ['', ...submodules, ...examples].includes(target);
    return isKnown && target !== directory ? linkToDirectory(target) : undefined;
  };
  const directories = (name: string, paths: readonly string[]): Tab | false =>
    paths.length > 0 && {
      name,
      count: paths.length,
      content: (
        <ul class="declarations">
          {paths.map((path) => (
            <li key={path}>
              <a href={linkToDirectory(path)} aria-current={path === directory ? 'page' : undefined}>
                {path}
              </a>
            </li>
          ))}
        </ul>
      ),
    };
  const isOfOpenTofu = contents.client === 'opentofu' || address.startsWith('registry.opentofu.org/');
  const hostname = isOfOpenTofu ? 'registry.opentofu.org' : 'registry.terraform.io';
  return [
    examples.includes(directory) && { name: 'Code', content: <Files files={files} /> },
    {
      name: 'README',
      content: readme ? (
        <Markdown text={readme} resolve={resolve} />
      ) : (
        <p class="empty">{note ?? 'The README is empty.'}</p>
      ),
    },
    {
      name: 'Inputs',
      count: countOf(inputs),
      content: <Declarations noun="input" items={inputs} isComplete={isComplete} />,
    },
    {
      name: 'Outputs',
      count: countOf(outputs),
      content: <Declarations noun="output" items={outputs} isComplete={isComplete} />,
    },
    { name: 'Requirements', content: <Requirements {...contents} isComplete={isComplete} hostname={hostname} /> },
    directories('Submodules', submodules),
    directories('Examples', examples),
    downloads && { name: 'Downloads', content: downloads },
  ];
}

/** Returns the directory that a relative link in a README names, also by its README.md. */
function findTarget(href: string, from: string): string | undefined {
  try {
    const base = `https://package.invalid/${from.split('/').map(encodeURIComponent).join('/')}${from && '/'}`;
    const { origin, pathname } = new URL(href, base);
    if (origin !== new URL(base).origin) return undefined;
    return decodeURIComponent(pathname)
      .replace(/\/(?:readme\.md)?$/i, '')
      .slice(1);
  } catch {
    return undefined; // it is no URL
  }
}

/** Shows the files of an example, with `main.tf` first. */
function Files({ files }: Pick<Contents, 'files'>): VNode[] {
  const isMain = ({ name }: { name: string }): number => Number(name.startsWith('main.'));
  return files
    .toSorted((a, b) => isMain(b) - isMain(a))
    .map(({ name, text }) => (
      <section key={name}>
        <h3 class="file">{name}</h3>
        {text ? (
          <Code text={text} language={name.endsWith('.json') ? 'json' : 'hcl'} />
        ) : (
          <p class="note">{text === undefined ? 'This file is too large to show.' : 'This file is empty.'}</p>
        )}
      </section>
    ));
}
