import { createInterface } from 'node:readline';
import { LarderError } from '../../common/errors.ts';
import { shellWord } from '../../common/text.ts';
import type { Gaps } from '../../warm/gaps.ts';
import {
  describeCoverage,
  describeUnchecked,
  type NeedOptions,
  type NeedsRequest,
  readNeeds,
  withNeeds,
} from '../arguments/needs.ts';
import { findTerragruntBypass } from '../arguments/terragrunt-cache.ts';
import type { Server } from '../client/admin-client.ts';
import { fitToServer } from '../client/earlier-server.ts';
import { type Report, serverCommand } from '../command.ts';
import { hasLiveProgress, LOG_EVERY_MS, printError, showProgress } from '../output/print.ts';

export const gapsCommand = withNeeds(
  serverCommand<NeedOptions>(
    'gaps [paths...]',
    {
      summary: 'List what your projects need that is not cached.',
      details: 'These are the downloads that would fail if every registry were unreachable now. Nothing is fetched.',
      arguments: { paths: 'directories or files to read, or - for standard input; by default the current directory' },
      examples: ['larder gaps ./infrastructure --platform linux_amd64'],
      exitsWith1: 'something is missing, or could not be checked',
      role: 'read',
    },
    async (server, paths, options) => {
      const needs = await readNeeds(paths, options);
      const gaps = await askForGaps(server, needs, 'missing');
      const { problems, notes } = await findTerragruntBypass(needs.files ?? []);
      return reportGaps({ ...gaps, problems: [...gaps.problems, ...problems], notes: [...gaps.notes, ...notes] });
    },
  ),
);

/**
 * Shows the progress until the response comes.
 * @param outageGaps where to report the gaps that a seal would avoid
 * @throws UPSTREAM_UNREACHABLE when no response comes
 */
export async function askForGaps(
  server: Server,
  request: NeedsRequest,
  outageGaps: 'missing' | 'notes',
): Promise<Gaps> {
  const { needs, notes } = await fitToServer(server, request);
  const headers = { 'content-type': 'application/json', accept: 'text/event-stream' };
  const path = `/admin/gaps?outageGaps=${outageGaps}`;
  const { body } = await server.send(path, { method: 'POST', headers, body: JSON.stringify(needs) });
  let loggedAt = performance.now();
  let cause: unknown;
  try {
    for await (const line of createInterface({ input: body })) {
      if (!line.startsWith('data: ')) continue;
      const event: { progress: string } | { gaps: Gaps } = JSON.parse(line.slice('data: '.length));
      if ('gaps' in event) return { ...event.gaps, notes: [...event.gaps.notes, ...notes] };
      showProgress(event.progress);
      if (hasLiveProgress() || performance.now() - loggedAt < LOG_EVERY_MS) continue;
      printError([event.progress]);
      loggedAt = performance.now();
    }
  } catch (error) {
    cause = error;
  }
  throw new LarderError('UPSTREAM_UNREACHABLE', 'the mirror closed the connection before the check was complete', {
    cause,
    hint: 'see its log',
  });
}

function reportGaps(gaps: Gaps): Report {
  const { missing, problems, present, notes } = gaps;
  const isBad = missing.length > 0 || problems.length > 0;
  const counts = `${present.archives + present.packages} cached, ${missing.length} missing, ${problems.length} not checked`;
  const rows = [
    ...describeUnchecked(problems),
    ...missing.map(({ item, reason, neededBy }) => [item, reason + describeRoots(neededBy)]),
    [`${isBad ? counts : 'nothing is missing'} for ${describeCoverage(gaps)}`],
    ...notes.map((note) => [`note: ${note}`]),
  ];
  if (missing.some(({ code }) => code === 'SEALED'))
    rows.push(
      [''],
      ['To download what is missing (if the mirror is sealed, run larder unseal first):'],
      [`  ${warmInstead(process.argv)}`],
    );
  return { value: gaps, rows, isBad, isChanged: false };
}

function describeRoots(roots: readonly string[]): string {
  if (roots.every((root) => root === '.')) return '';
  return ` (needed by ${roots.slice(0, 3).join(', ')}${roots.length > 3 ? ' and others' : ''})`;
}

/** Returns this command line for `warm`, for a shell and without the token. */
function warmInstead([, , ...args]: string[]): string {
  const kept = args.filter((arg, index) => !/^--(?:token|json)/.test(arg) && args[index - 1] !== '--token').slice(1);
  return ['larder warm', ...kept.map(shellWord)].join(' ');
}
