import * as z from 'zod';
import { type Input, parse, type Route, route } from '../http/route.ts';
import type { Job, Jobs } from '../jobs/jobs.ts';
import { isTree } from '../terraform/syntax/yaml.ts';
import type { Gaps } from '../warm/gaps.ts';
import type { CompletedLockFile } from '../warm/lock-hashes.ts';
import {
  describeGaps,
  describeJob,
  describeScan,
  diagnostics,
  gapFields,
  jobFields,
  jobSummary,
  scan,
  summarizeJob,
  toDiagnostic,
} from './answers.ts';
import { lockQuery, needsQuery, parseJson, readNeeds, readText } from './requests.ts';

const selection = z.looseObject({ address: z.string().optional(), version: z.string().optional() });
const page = z.object({
  after: z.coerce.number().int().min(0).default(0),
  items: z.coerce.number().int().min(0).optional(),
});

/** Makes the routes take the requests of 0.1 and give its fields, and adds the routes that only 0.1 had. */
export function upgradeRoutes(routes: readonly Route[], jobs: Jobs): Route[] {
  const upgrades: Record<string, (current: Route) => Route | Route[]> = {
    'post /warm': withFiles,
    'post /gaps': (current) => withFields<Gaps>(withFiles(current), gapFields, describeGaps),
    'post /lock': withPlainLockFile,
    'get /jobs/:id': withPages,
    'post /jobs/:id/cancel': (current) => cancelRoutes(current, jobs),
    'get /inventory': withAddressQuery,
    'post /purge': withAddressBody,
    'get /pins': withPins,
    'put /pins': withPins,
    'delete /pins': withPins,
    'post /verify': (current) => [
      withFields<{ job: string }>(current, scan, async ({ job }) => describeScan(await jobs.get(job))),
      ...scanRoutes(jobs),
    ],
  };
  return routes.flatMap((current) => upgrades[`${current.method} ${current.path}`]?.(current) ?? current);
}

function withFields<Answer>(
  current: Route,
  fields: z.ZodObject,
  describe: (answer: Answer, input: Input) => object,
): Route {
  return {
    ...current,
    answer: (current.answer as z.ZodObject).extend(fields.shape),
    run: async (input) => {
      const answer = (await current.run(input)) as Answer;
      return { ...answer, ...(await describe(answer, input)) };
    },
  };
}

function cancelRoutes(current: Route, jobs: Jobs): Route[] {
  const cancel = withFields<{ job: string }>(current, jobSummary, async ({ job: id }) => {
    const job = await jobs.get(id);
    return summarizeJob(job.state === 'running' ? { ...job, state: 'cancelled' } : job); // it ends in a moment
  });
  return [cancel, { ...cancel, method: 'delete', path: '/jobs/:id', status: 200, isDeprecated: true }];
}

function withFiles(current: Route): Route {
  return {
    ...current,
    query: needsQuery.extend({ ...current.query?.shape }),
    takesBytes: true,
    run: (input) => current.run({ ...input, body: readNeeds(input.req, parse('query', needsQuery, input.query)) }),
  };
}

/** A lock file that is sent as it is comes back as it is, unless the client asks for JSON. */
function withPlainLockFile(current: Route): Route {
  const run = async (input: Input): Promise<unknown> => {
    const { req, res } = input;
    const text = readText(req);
    const { platform: platforms, fetch, partial } = parse('query', lockQuery, input.query);
    if (/^\s*(?:\{|$)/.test(text))
      return current.run({ ...input, body: { platforms, fetch, ...(parseJson(req, text) as object) } });

    const body = { files: [{ path: '.terraform.lock.hcl', text }], platforms, fetch, allChecksums: true };
    const result = await current.run({ ...input, body, isHeld: true });
    const { text: completed, providers, problems } = result as CompletedLockFile;
    const report = { providers, problems, diagnostics: problems.map(toDiagnostic) };
    // A platform for which a provider does not exist is a problem today, but was no failure in 0.1.
    const hasFailed = problems.length > providers.flatMap(({ unsupported }) => unsupported).length;
    if (hasFailed && !partial) {
      res.status(422).json({ errors: problems.map(({ message }) => message), code: 'LOCK_INCOMPLETE', ...report });
    } else if (req.accepts('text', 'json') !== 'json') {
      res.type('text').send(completed);
    }
    return { text: completed, ...report };
  };
  const answer = (current.answer as z.ZodObject).extend({
    diagnostics: diagnostics.optional().describe('For a lock file that is sent as it is'),
  });
  return { ...current, query: lockQuery, takesBytes: true, answer, run };
}

function withPages(current: Route): Route {
  return withFields<Job>({ ...current, query: page }, jobFields, (job, { query }) => {
    const { after, items: count = job.items.length } = parse('query', page, query);
    return describeJob(job, after, after + count);
  });
}

function withAddressQuery(current: Route): Route {
  const run = (input: Input): Promise<unknown> => {
    const { address = '*', version = '', ...query } = parse('query', selection, input.query);
    return current.run({ ...input, query: { pattern: `${address} ${version}`, ...query } });
  };
  return { ...current, query: selection.extend({ ...current.query?.shape }), run };
}

/** A request with `address` keeps what is pinned, and gets objects instead of names. */
function withAddressBody(current: Route): Route {
  const run = async (input: Input): Promise<unknown> => {
    const { address, version = '', ...options } = parse('body', selection, input.body);
    if (address === undefined || 'patterns' in options) return current.run(input);
    const body = { patterns: [`${address} ${version}`], pinned: false, ...options };
    const answer = (await current.run({ ...input, body })) as { purged: string[]; pinned: string[] };
    const describe = (name: string): object => ({ address: name.split(' ')[0], version: name.split(' ')[1] });
    const kept = answer.pinned.map((name) => ({ ...describe(name), pinned: true }));
    return { ...answer, purged: [...answer.purged.map(describe), ...kept] };
  };
  const entry = z.object({ address: z.string(), version: z.string().optional(), pinned: z.boolean().optional() });
  const purged = z.array(z.union([z.string(), entry.describe('For a request with `address`')]));
  return { ...current, answer: (current.answer as z.ZodObject).extend({ purged }), run };
}

function withPins(current: Route): Route {
  const run = (input: Input): Promise<unknown> => {
    const { pins, ...body } = isTree(input.body) ? input.body : { pins: undefined };
    return current.run({ ...input, body: { patterns: pins, ...body } });
  };
  const fields = z.object({ pins: z.array(z.string()).meta({ deprecated: true }) });
  return withFields<{ patterns: string[] }>({ ...current, run }, fields, ({ patterns }) => ({
    pins: patterns.map((pattern) => pattern.replace(/ (?=\d\S*$)/, '@')),
  }));
}

function scanRoutes(jobs: Jobs): Route[] {
  const list = async (): Promise<Job[]> => (await jobs.list()).filter(({ operation }) => operation === 'verify');
  const common = { path: '/verify', group: 'The cache', isDeprecated: true, role: 'admin', answer: scan } as const;
  return [
    route({
      ...common,
      method: 'get',
      summary: 'Get the latest verify job',
      handle: async () => describeScan((await list())[0]),
    }),
    route({
      ...common,
      method: 'delete',
      summary: 'Cancel the running verify jobs',
      isChange: true,
      handle: async () => {
        const all = await list();
        for (const { id, state } of all) if (state === 'running') await jobs.cancel(id);
        const [latest] = all;
        return describeScan(latest?.state === 'running' ? { ...latest, state: 'cancelled' } : latest);
      },
    }),
  ];
}
