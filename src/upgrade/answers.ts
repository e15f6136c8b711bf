/** The fields that the admin API of 0.1 had, computed from those of today. */

import * as z from 'zod';
import { type ItemProgress, itemProgressSchema, type Job } from '../jobs/jobs.ts';
import { providerLayout } from '../kinds/providers/layout.ts';
import { type Infer, time } from '../schemas.ts';
import { isInLayout } from '../storage/layout.ts';
import type { Problem } from '../terraform/input.ts';
import type { Gap, Gaps } from '../warm/gaps.ts';

const optionalText = z.string().optional();
const diagnostic = z.object({ file: z.string(), at: optionalText, severity: z.literal('error'), message: z.string() });
export const diagnostics = z.array(diagnostic).meta({ deprecated: true });

const gap = z.object({
  kind: z.enum(['archive', 'provider', 'module', 'refused']),
  address: z.string(),
  version: optionalText,
  constraint: optionalText,
  platforms: z.array(z.string()).optional(),
  reason: z.string(),
  wantedBy: z.array(z.object({ file: z.string() })),
});
export const gapFields = z.object({ gaps: z.array(gap).meta({ deprecated: true }), diagnostics, client: optionalText });

const count = z.number();
export const jobSummary = z.object({
  id: z.string(),
  state: z.enum(['running', 'done', 'cancelled']),
  createdAt: time,
  endedAt: time.optional(),
  totals: z.object({ items: count, waiting: count, present: count, stored: count, unsupported: count, failed: count }),
});

export const jobFields = jobSummary.extend({
  diagnostics,
  items: z.array(itemProgressSchema.extend({ name: z.string(), outcome: optionalText })),
  next: z.number().optional().describe('The value of `after` for the next page'),
});

export const scan = z.object({
  state: z.enum(['idle', 'running', 'done', 'cancelled', 'failed']),
  startedAt: time.optional(),
  endedAt: time.optional(),
  checked: z.number().optional(),
  healed: z.number().optional(),
  quarantined: z.number().optional(),
  findings: z
    .array(z.object({ archive: optionalText, package: optionalText, state: z.string(), reason: optionalText }))
    .optional(),
  reason: optionalText,
});

export function toDiagnostic({ file, line, message }: Problem): Infer<typeof diagnostic> {
  return { file, at: line?.toString(), severity: 'error', message };
}

export function describeGaps({ missing, problems, clients }: Gaps): Infer<typeof gapFields> {
  const client = clients.length === 1 ? clients[0] : undefined;
  return { gaps: missing.map(describeGap), diagnostics: problems.map(toDiagnostic), client };
}

function describeGap(missing: Gap): Infer<typeof gap> {
  const { address, version, constraints = [], ref, platform } = missing.subject;
  const { reason, neededBy } = missing;
  const wanted = version ?? ref ?? constraints.join(' ');
  return {
    kind: kindOfGap(missing),
    address,
    [/^\d\S*$/.test(wanted) ? 'version' : 'constraint']: wanted || undefined,
    platforms: platform === undefined ? undefined : [platform],
    reason,
    wantedBy: neededBy.map((file) => ({ file })),
  };
}

/** 0.1 knew only providers and modules. A git repository holds a module, and the files of later kinds are archives. */
function kindOfGap({ subject: { kind, platform }, code }: Gap): Infer<typeof gap>['kind'] {
  if (code !== 'SEALED') return 'refused';
  if (kind === 'module' || kind === 'repository') return 'module';
  return kind === 'provider' && platform === undefined ? 'provider' : 'archive';
}

export function summarizeJob(job: Job): Infer<typeof jobSummary> {
  const totals = { ...countItems(job), unsupported: 0 }; // such items fail today
  return { id: job.id, state: job.state, createdAt: job.startedAt, endedAt: endOf(job), totals };
}

/** Describes a job with its items from `start` to before `end`. */
export function describeJob(job: Job, start: number, end: number): Infer<typeof jobFields> {
  return {
    ...summarizeJob(job),
    diagnostics: job.problems.map(toDiagnostic),
    items: job.items
      .slice(start, end)
      .map((one) => ({ ...one, name: one.item, outcome: one.state === 'waiting' ? undefined : one.state })),
    next: end < job.items.length ? end : undefined,
  };
}

export function describeScan(job: Job | undefined): Infer<typeof scan> {
  if (!job) return { state: 'idle' };
  const { items, waiting, stored: healed, failed: quarantined } = countItems(job);
  const [problem] = job.problems;
  const findings = job.items
    .filter(({ state }) => state === 'stored' || state === 'failed')
    .map(({ item, state, reason }) => ({
      [isInLayout(providerLayout, item) ? 'archive' : 'package']: item,
      state: state === 'stored' ? 'healed' : 'quarantined',
      reason,
    }));
  return {
    state: problem ? 'failed' : job.state,
    startedAt: job.startedAt,
    endedAt: endOf(job),
    checked: items - waiting,
    healed,
    quarantined,
    findings,
    reason: problem?.message,
  };
}

function countItems({ items }: Job): Record<'items' | ItemProgress['state'], number> {
  const totals = { items: items.length, waiting: 0, present: 0, stored: 0, failed: 0 };
  for (const { state } of items) totals[state] += 1;
  return totals;
}

function endOf({ state, updatedAt }: Job): string | undefined {
  return state === 'running' ? undefined : updatedAt;
}
