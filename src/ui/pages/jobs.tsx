import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { ItemProgress, Job, JobSummary } from '../../jobs/jobs.ts';
import { countFailures, type Outcome, outcomeOf } from '../../jobs/outcome.ts';
import type { ListKind } from '../../terraform/needs.ts';
import { json, startJob, useData } from '../api.ts';
import { Action, Choice, Failure, Field, Form, Loading, Problems, plural, Time } from '../components/components.tsx';
import { type Column, FilteredTable } from '../components/table.tsx';
import type { PageProps } from '../page.ts';
import { ITEM_COLUMN, parsePlatforms, Scope } from './gaps.tsx';

/** In the order in which items are listed, with the class of their tag. */
const ITEM_STATES = { failed: 'bad', waiting: '', stored: 'good', present: '' };
const ORDER = Object.keys(ITEM_STATES);
const OUTCOME_TAGS: Record<Outcome, string> = {
  running: 'tag',
  succeeded: 'tag good',
  failed: 'tag bad',
  cancelled: 'tag',
};

const LISTS: Record<ListKind, { label: string; example: string }> = {
  providers: { label: 'Provider', example: 'hashicorp/aws ~> 5.0' },
  modules: { label: 'Module', example: 'terraform-aws-modules/vpc/aws 5.1.0' },
  clis: { label: 'CLI', example: 'tofu 1.12.6' },
  tools: { label: 'Tool', example: 'terragrunt 1.0.6' },
};
const FIELDS = Object.keys(LISTS) as ListKind[];

const titleOf = ({ operation, name }: Pick<Job, 'operation' | 'name'>): string =>
  `${operation === 'warm' ? 'Warm' : 'Verify'} ${name ?? 'job'}`;

const JOB_COLUMNS: Column<JobSummary>[] = [
  { name: 'Job', cell: (job) => <a href={`#/jobs/${job.id}`}>{titleOf(job)}</a> },
  { name: 'State', type: 'short', cell: (job) => <State {...job} /> },
  { name: 'Items', type: 'number', cell: ({ size }) => size.toLocaleString() },
  { name: 'Started', type: 'number', cell: ({ startedAt }) => <Time iso={startedAt} /> },
];

const ITEM_COLUMNS: Column<ItemProgress>[] = [
  ITEM_COLUMN,
  { name: 'State', type: 'short', cell: ({ state }) => <span class={`tag ${ITEM_STATES[state]}`}>{state}</span> },
];

export function Jobs({ id }: PageProps): VNode {
  const { value: jobs, error } = useData<JobSummary[]>(id ? undefined : 'jobs');
  if (id) return <JobPage id={encodeURIComponent(id)} />;
  return (
    <>
      <h1>Jobs</h1>
      <p class="lead">
        Fetch something ahead of time by its name, or <a href="#/gaps">all that your configurations need</a>.
      </p>
      <WarmByName />
      <h2>Recent jobs</h2>
      <Failure message={error} />
      {jobs && (
        <FilteredTable
          columns={JOB_COLUMNS}
          items={jobs}
          keyOf={(job) => `${titleOf(job)} ${job.id}`}
          empty="No job has run."
        />
      )}
    </>
  );
}

function WarmByName(): VNode {
  const [label, setLabel] = useState(LISTS.providers.label);
  const [name, setName] = useState('');
  const [platforms, setPlatforms] = useState('');
  const field = FIELDS.find((each) => LISTS[each].label === label) ?? 'providers';
  return (
    <div class="panel">
      <Form
        action="Warm"
        run={() => startJob('warm', { [field]: [name.trim()], platforms: parsePlatforms(platforms) })}
      >
        <Choice name="Kind" options={FIELDS.map((each) => LISTS[each].label)} value={label} onChange={setLabel} />
        <Field
          name="Name and version"
          example={LISTS[field].example}
          value={name}
          onChange={setName}
          isWide
          isRequired
        />
        <Field name="Platforms" example="as configured" value={platforms} onChange={setPlatforms} />
      </Form>
    </div>
  );
}

function State({ state, failures }: { state: Job['state']; failures: number }): VNode {
  const outcome = outcomeOf(state, failures);
  return (
    <>
      <span class={OUTCOME_TAGS[outcome]}>{outcome}</span>{' '}
      {failures > 0 && <span class="tag bad">{plural(failures, 'error')}</span>}
    </>
  );
}

/** Follows a job while it runs. */
function JobPage({ id }: { id: string }) {
  const { value: job, error, reload } = useData<Job>(`jobs/${id}`);
  const isRunning = job?.state === 'running';
  useEffect(() => {
    const timer = isRunning ? setTimeout(reload, 1_000) : undefined;
    return () => clearTimeout(timer);
  }, [job]);
  if (!job) return <Loading error={error} />;

  const items = job.items.toSorted((a, b) => ORDER.indexOf(a.state) - ORDER.indexOf(b.state));
  const count = (wanted: ItemProgress['state']) => items.filter(({ state }) => state === wanted).length;
  const finished = items.length - count('waiting');
  const failures = countFailures(job);
  const act = (action: string) => () => json('POST', `jobs/${id}/${action}`).then(reload);
  return (
    <>
      <p class="note crumbs">
        <a href="#/jobs">Jobs</a> / <Time iso={job.startedAt} />
      </p>
      <h1>{titleOf(job)}</h1>
      <Failure message={error} />
      <progress aria-label="Finished items" value={finished} max={items.length || 1} />
      <p>
        <State state={job.state} failures={failures} /> {finished.toLocaleString()} of {plural(items.length, 'item')}
      </p>
      {isRunning && failures > 0 && finished === items.length && (
        <p class="note">If a registry could not be reached, it is asked again after 10 and after 30 seconds.</p>
      )}
      {isRunning && <Action name="Cancel" run={act('cancel')} />}
      {!isRunning && (failures > 0 || job.state === 'cancelled') && <Action name="Retry" run={act('retry')} isMain />}
      <Scope {...job} />
      <Problems problems={job.problems} />
      <FilteredTable
        columns={ITEM_COLUMNS}
        items={items}
        keyOf={({ item, state, reason = '' }) => `${item} ${state} ${reason}`}
      />
    </>
  );
}
