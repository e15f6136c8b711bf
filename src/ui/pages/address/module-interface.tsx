import type { ComponentChildren, VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Contents } from '../../../kinds/modules/page/contents.ts';
import { Code } from '../../components/code.tsx';
import { Field, plural } from '../../components/components.tsx';
import { type Column, Pager, Table } from '../../components/table.tsx';
import { linkTo } from '../../page.ts';

const PAGE_LENGTH = 300;
/** A type or a default with more lines is folded. */
const MAX_OPEN_LINES = 8;

type Declared = Contents['outputs'][number] & Partial<Contents['inputs'][number]>;

interface DeclarationsProps {
  readonly noun: 'input' | 'output';
  readonly items: readonly Declared[];
  /** False when a file could not be read, so that there may be more. */
  readonly isComplete: boolean;
}

/** Lists the inputs or the outputs of a module, with a filter for names and descriptions. */
export function Declarations({ noun, items, isComplete }: DeclarationsProps): VNode {
  const [{ filter, offset }, setView] = useState({ filter: '', offset: 0 });
  if (items.length === 0)
    return (
      <p class="empty">
        {isComplete ? `This module has no ${noun}s.` : `The ${noun}s are not known. See the errors above.`}
      </p>
    );
  const words = filter.toLowerCase().split(/\s+/);
  const hasWords = (text: string): boolean => words.every((word) => text.toLowerCase().includes(word));
  const found = [
    ...items.filter(({ name }) => hasWords(name)),
    ...items.filter(({ name, description }) => !hasWords(name) && hasWords(`${name} ${description}`)),
  ];
  const required = items.filter((item) => item.required).length;
  const total = plural(items.length, noun) + (noun === 'input' ? `, ${required || 'none'} required` : '');
  return (
    <>
      <div class="bar">
        <Field
          name={`Filter ${noun}s`}
          type="search"
          example="a part of the name or the description"
          isWide
          value={filter}
          onChange={(filter) => setView({ filter, offset: 0 })}
        />
      </div>
      <p class="note" role="status">
        {filter ? `${found.length} of ${plural(items.length, noun)}` : total}
      </p>
      <ul class="declarations">
        {found.slice(offset, offset + PAGE_LENGTH).map((item) => (
          <Declaration key={item.name} {...item} />
        ))}
      </ul>
      <Pager
        page={{ total: found.length, offset, limit: PAGE_LENGTH }}
        onChange={(offset) => setView({ filter, offset })}
      />
    </>
  );
}

function Declaration({ name, description, sensitive, required, type, default: fallback }: Declared): VNode {
  return (
    <li>
      <h3>
        <code>{name}</code> {required && <span class="tag warning">required</span>}{' '}
        {sensitive && <span class="tag bad">sensitive</span>}
      </h3>
      {description && <p>{withCodeSpans(description)}</p>}
      {type && (
        <div class="values">
          <Value name="Type" code={type} />
          {fallback !== undefined && <Value name="Default" code={fallback} />}
        </div>
      )}
    </li>
  );
}

function Value({ name, code }: { name: string; code: string }): VNode {
  const lines = code.split('\n');
  const [isOpen, setOpen] = useState(lines.length <= MAX_OPEN_LINES);
  const label = <span class="note">{name}</span>;
  if (lines.length === 1)
    return (
      <span>
        {label} <code>{code}</code>
      </span>
    );
  return (
    <details open={isOpen} onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
      <summary>
        {label}{' '}
        {!isOpen && (
          <>
            <code>{`${lines[0]} … ${lines.at(-1)}`}</code> <span class="note">{plural(lines.length, 'line')}</span>
          </>
        )}
      </summary>
      {isOpen && <Code text={code} />}
    </details>
  );
}

/** Shows what is between backticks as code. Nothing else in a description has a meaning. */
function withCodeSpans(text: string): ComponentChildren {
  return text.split(/`([^`\n]+)`/).map((part, index) => (index % 2 === 1 ? <code key={index}>{part}</code> : part));
}

interface RequirementsProps extends Pick<Contents, 'providers' | 'cliVersion'> {
  readonly isComplete: boolean;
  /** The registry of a provider whose source has no hostname. */
  readonly hostname: string;
}

/** Shows the versions of the CLI and of the providers that a module requires. */
export function Requirements({ providers, cliVersion, isComplete, hostname }: RequirementsProps): VNode {
  const unconstrained = isComplete ? 'any version' : 'not known';
  const describeSource = (source: string): ComponentChildren => {
    if (!/^(?:[\w.-]+(?::\d+)?\/)?[\w-]+\/[\w-]+$/.test(source)) return source;
    return <a href={linkTo(source.split('/').length === 2 ? `${hostname}/${source}` : source)}>{source}</a>;
  };
  const columns: Column<Contents['providers'][number]>[] = [
    { name: 'Provider', cell: ({ name }) => <code>{name}</code> },
    { name: 'Source', cell: ({ source }) => describeSource(source) },
    { name: 'Version', cell: ({ version }) => (version ? <code>{version}</code> : unconstrained) },
  ];
  return (
    <>
      <p>Terraform or OpenTofu: {cliVersion ? <code>{cliVersion}</code> : unconstrained}</p>
      <Table
        columns={columns}
        items={providers}
        keyOf={({ name }) => name}
        empty={
          isComplete ? 'This module requires no provider itself.' : 'The providers are not known. See the errors above.'
        }
      />
      <p class="note">The modules that it calls may require more providers.</p>
    </>
  );
}
