import type { ComponentChildren, VNode } from 'preact';
import { useEffect, useId, useState } from 'preact/hooks';
import type { Subject } from '../../address/pattern.ts';
import type { Problem } from '../../terraform/input.ts';
import { type Link, safeUrl } from '../links.ts';
import { linkTo } from '../page.ts';

/** @param count in bytes */
export function bytes(count: number): string {
  const units = [
    ['kB', 1e3],
    ['MB', 1e6],
    ['GB', 1e9],
    ['TB', 1e12],
  ] as const;
  const [unit, size] = units.findLast(([, size]) => count >= size) ?? units[0];
  return `${(count / size).toLocaleString(undefined, { maximumFractionDigits: 1 })} ${unit}`;
}

export function plural(count: number, noun: string): string {
  return `${count.toLocaleString()} ${noun}${count === 1 ? '' : 's'}`;
}

/** Returns a moment in the reader's zone: the time only when it is today. */
export function moment(iso: string): string {
  const date = new Date(iso);
  const isToday = date.toDateString() === new Date().toDateString();
  return date.toLocaleString(undefined, isToday ? { timeStyle: 'short' } : { dateStyle: 'medium' });
}

export function dateAndTime(iso: string): string {
  return new Date(iso).toLocaleString(undefined, { dateStyle: 'medium', timeStyle: 'short' });
}

export function Time({ iso }: { iso: string }): VNode {
  return (
    <time dateTime={iso} title={new Date(iso).toLocaleString()}>
      {moment(iso)}
    </time>
  );
}

/** Says who has done something, and when if that is known. */
export function Byline({ by, at }: { by: string; at: string | undefined }): VNode | string {
  if (!at) return by;
  return (
    <>
      {by}, <Time iso={at} />
    </>
  );
}

/** Shows an address with its host below. Providers and modules link to their page. */
export function Address({ kind, address, version }: Subject): VNode {
  const [hostname, ...parts] = address.split('/');
  const path = parts.join('/');
  return (
    <span class="address">
      {kind === 'repository' ? <b>{path}</b> : <a href={linkTo(address, version)}>{path}</a>}{' '}
      <span class="note">{hostname}</span>
    </span>
  );
}

/** Links to other sites, such as the repository of a release. */
export function Links({ links }: { links: readonly Link[] }): VNode | null {
  const safe = links.filter(({ url }) => safeUrl(url));
  if (safe.length === 0) return null;
  return (
    <ul class="links">
      {safe.map(({ name, url }) => (
        <li key={url}>
          <a href={url} rel="noreferrer">
            {name}
          </a>
        </li>
      ))}
    </ul>
  );
}

/** Stands in for data that has not arrived. */
export function Loading({ error }: { error: string | undefined }): VNode {
  return error ? (
    <Failure message={error} />
  ) : (
    <p class="note loading" role="status">
      Loading…
    </p>
  );
}

export function Failure({ message }: { message: string | undefined }) {
  return message ? (
    <p class="notice bad" role="alert">
      {message}
    </p>
  ) : null;
}

export function Problems({ problems }: { problems: readonly Problem[] }) {
  const describe = ({ file, line, message }: Problem) => `${file}${line ? `:${line}` : ''}: ${message}`;
  return problems.map(describe).map((message) => <Failure key={message} message={message} />);
}

interface ActionProps {
  readonly name: string;
  /** What it is done to, for readers who do not see what is beside it. */
  readonly to?: string;
  readonly run: () => Promise<unknown>;
  readonly isMain?: boolean;
  /** Runs the action when the button appears, without a click. */
  readonly startsAtOnce?: boolean;
}

/** Runs an action, and keeps whether it is under way and why it has failed. */
function useAction(run: () => Promise<unknown>): { start: (event?: Event) => void; isBusy: boolean; error: string } {
  const [state, setState] = useState({ isBusy: false, error: '' });
  const start = (event?: Event): void => {
    event?.preventDefault();
    setState({ isBusy: true, error: '' });
    run().then(
      () => setState({ isBusy: false, error: '' }),
      ({ message }) => setState({ isBusy: false, error: message }),
    );
  };
  return { ...state, start };
}

/** A button that shows why its action fails. */
export function Action({ name, to, run, isMain, startsAtOnce }: ActionProps): VNode {
  const { start, isBusy, error } = useAction(run);
  useEffect(() => (startsAtOnce ? start() : undefined), []);
  const label = to && `${name} ${to}`;
  return (
    <>
      <button type="button" class={isMain ? 'main' : ''} aria-label={label} disabled={isBusy} onClick={start}>
        {name}
      </button>
      <Failure message={error} />
    </>
  );
}

interface ChoiceProps<T> {
  readonly name: string;
  readonly options: readonly T[];
  readonly value: T;
  readonly onChange: (value: T) => void;
}

export function Choice<T extends string>({ name, options, value, onChange }: ChoiceProps<T>) {
  const id = useId();
  return (
    <fieldset>
      <legend>{name}</legend>
      <div>
        {options.map((option) => (
          <label key={option}>
            <input type="radio" name={id} checked={option === value} onChange={() => onChange(option)} />
            {option}
          </label>
        ))}
      </div>
    </fieldset>
  );
}

interface FormProps extends Pick<ActionProps, 'run' | 'isMain'> {
  /** The text of its button. */
  readonly action: string;
  readonly children: ComponentChildren;
}

/** A row of fields with a button. */
export function Form({ action, run, isMain = true, children }: FormProps): VNode {
  const { start, isBusy, error } = useAction(run);
  return (
    <form onSubmit={start}>
      <div class="bar">
        {children}
        <button type="submit" class={isMain ? 'main' : ''} disabled={isBusy}>
          {action}
        </button>
      </div>
      <Failure message={error} />
    </form>
  );
}

interface FieldProps {
  readonly name: string;
  readonly value: string;
  readonly onChange: (value: string) => void;
  readonly type?: 'search';
  readonly example?: string;
  readonly isWide?: boolean;
  readonly isRequired?: boolean;
}

export function Field({ name, value, onChange, type, example, isWide, isRequired }: FieldProps): VNode {
  return (
    <label class={isWide ? 'wide' : ''}>
      {name}
      <input
        {...(type ? { type } : { type: 'text' as const })}
        value={value}
        placeholder={example && isRequired ? `e.g. ${example}` : example}
        required={isRequired}
        spellcheck={false}
        onInput={({ currentTarget }) => onChange(currentTarget.value)}
      />
    </label>
  );
}

/** Text to paste, with a button that copies it. */
export function Snippet({ name, text }: { name: string; text: string }): VNode {
  const [copied, setCopied] = useState('');
  const copy = () => navigator.clipboard.writeText(text).then(() => setCopied(text));
  return (
    <div class="snippet">
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: long lines have to scroll by keyboard */}
      <pre tabIndex={0}>{text}</pre>
      <button type="button" onClick={copy} aria-label={`Copy ${name}`}>
        <span aria-live="polite">{copied === text ? 'Copied' : 'Copy'}</span>
      </button>
    </div>
  );
}
