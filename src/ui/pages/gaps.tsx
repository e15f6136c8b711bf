import type { VNode } from 'preact';
import { useRef, useState } from 'preact/hooks';
import type { ItemProgress, Job } from '../../jobs/jobs.ts';
import type { ConfigFile } from '../../terraform/input.ts';
import type { Gaps as Answer } from '../../warm/gaps.ts';
import { json, startJob } from '../api.ts';
import { Action, Choice, Failure, Field, Problems, plural } from '../components/components.tsx';
import { type Column, FilteredTable } from '../components/table.tsx';
import type { PageProps } from '../page.ts';

const CLIENTS = { Automatic: undefined, OpenTofu: 'opentofu', Terraform: 'terraform' } as const;

export const ITEM_COLUMN: Column<Pick<ItemProgress, 'item' | 'reason'>> = {
  name: 'Item',
  cell: ({ item, reason }) => (
    <>
      {item}
      {reason && <div class="note">{reason}</div>}
    </>
  ),
};

const COLUMNS: Column<Answer['missing'][number]>[] = [
  ITEM_COLUMN,
  {
    name: 'Needed by',
    cell: ({ neededBy }) => neededBy.map((root) => (root === '.' ? 'these files' : root)).join(', '),
  },
];

/** Returns undefined for an empty text, which leaves the choice to the server. */
export function parsePlatforms(text: string): string[] | undefined {
  return text.match(/[^\s,]+/g) ?? undefined;
}

/** Says what configurations need and the store does not have. */
export function Gaps({ isAdmin }: PageProps): VNode {
  const [files, setFiles] = useState<readonly ConfigFile[]>([]);
  const [platforms, setPlatforms] = useState('');
  const [client, setClient] = useState<keyof typeof CLIENTS>('Automatic');
  const [result, setResult] = useState<{ answer?: Answer; needs?: object; error?: string }>();
  const checks = useRef(0);

  const check = async (files: readonly ConfigFile[]): Promise<void> => {
    const number = ++checks.current;
    setFiles(files);
    if (files.length === 0)
      return setResult({ error: 'None of these files is a configuration, a lock file or a version file.' });
    setResult(undefined);
    const needs = { files, platforms: parsePlatforms(platforms), client: CLIENTS[client] };
    const outcome = await json<Answer>('POST', 'gaps', needs).then(
      (answer) => ({ answer, needs }),
      ({ message: error }) => ({ error }),
    );
    if (number === checks.current) setResult(outcome);
  };
  const choose = ({ currentTarget }: { currentTarget: HTMLInputElement }): Promise<void> =>
    readFiles([...(currentTarget.files ?? [])]).then(check, ({ message: error }) => setResult({ error }));
  return (
    <>
      <h1>Gaps</h1>
      <p class="lead">
        What would fail if every registry were unreachable now? Configurations, lock files and version files say what is
        needed.
      </p>
      <div class="panel">
        <div class="bar">
          <label class="wide">
            Drop files here, or choose them
            <input type="file" multiple onChange={choose} />
          </label>
          <label class="wide">
            Drop a directory here, or choose one
            <input type="file" {...{ webkitdirectory: true }} onChange={choose} />
          </label>
        </div>
        <div class="bar">
          <Field
            name="Platforms"
            example="as configured, or linux_amd64, darwin_arm64"
            value={platforms}
            onChange={setPlatforms}
            isWide
          />
          <Choice
            name="Client"
            options={Object.keys(CLIENTS) as (typeof client)[]}
            value={client}
            onChange={setClient}
          />
          {files.length > 0 && <Action name="Check again" run={() => check(files)} />}
        </div>
      </div>
      <Failure message={result?.error} />
      {files.length > 0 && !result && <p role="status">Checking {plural(files.length, 'file')}…</p>}
      {result?.answer && <Verdict {...result.answer} warm={isAdmin && (() => startJob('warm', result.needs))} />}
    </>
  );
}

async function readFiles(chosen: readonly File[]): Promise<ConfigFile[]> {
  const { isWanted, prepareFiles } = await import('../../terraform/request.ts'); // a bundle of its own; see build.js
  const wanted = chosen.filter(({ webkitRelativePath: path }) => path === '' || isWanted(path));
  const files = wanted.map(async (file) => ({
    path: file.webkitRelativePath || file.name,
    text: await file.text(),
    isNamed: file.webkitRelativePath === '',
  }));
  return prepareFiles(await Promise.all(files));
}

function Verdict({
  missing,
  problems,
  present,
  warm,
  ...scope
}: Answer & { warm: false | (() => Promise<void>) }): VNode {
  const isFetchable = missing.some(({ code }) => code === 'SEALED');
  const presentCount = present.archives + present.packages;
  const verdict = problems.length > 0 ? 'Not everything could be checked' : 'Nothing is missing';
  return (
    <>
      <div class="title">
        <h2 aria-live="polite">{missing.length > 0 ? `${plural(missing.length, 'item')} missing` : verdict}</h2>
        {presentCount > 0 && <span class="tag good">{presentCount.toLocaleString()} present</span>}
        {problems.length > 0 && <span class="tag warning">{problems.length.toLocaleString()} not checked</span>}
        {isFetchable && warm && <Action name="Bring it in" run={warm} isMain />}
      </div>
      <Scope {...scope} />
      {isFetchable && !warm && <p class="note">An operator can fetch what is missing.</p>}
      <FilteredTable
        columns={COLUMNS}
        items={missing}
        keyOf={({ item, reason, neededBy }) => `${item} ${reason} ${neededBy}`}
      />
      {problems.length > 0 && <h2>Not checked</h2>}
      <Problems problems={problems} />
    </>
  );
}

/** Says which clients and platforms a result is for. */
export function Scope({
  clients = [],
  platforms = [],
  notes = [],
}: Pick<Job, 'clients' | 'platforms' | 'notes'>): VNode[] {
  const names = Object.entries(CLIENTS).flatMap(([name, client]) => (client && clients.includes(client) ? name : []));
  const scope = [...names, ...platforms];
  const lines = notes.map((note) => `Note: ${note}.`);
  if (scope.length > 0) lines.unshift(`For ${scope.join(', ')}.`);
  return lines.map((line) => (
    <p key={line} class="note">
      {line}
    </p>
  ));
}
