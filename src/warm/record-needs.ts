import { LarderError } from '../common/errors.ts';
import type { Mirror } from '../kinds/mirrors.ts';
import type { Needs } from '../terraform/needs.ts';
import { type PlanOptions, plan } from './plan.ts';
import type { JobNeeds, RecordedInit, Recording } from './recorded.ts';

const refuse = (): never => {
  throw new LarderError('UPSTREAM_UNREACHABLE', 'no upstream is asked while needs are recorded');
};
/** A mirror that refuses everything as unreachable. A plan then stops at each remote module, and finds only what the request names. */
export const NO_MIRROR: Mirror = {
  isSealed: () => false,
  openProvider: refuse,
  openModule: refuse,
  openRepository: refuse,
  openTool: refuse,
  open: refuse,
};

const NOT_CHECKED = { path: 'request', text: '', error: 'a part of it was not checked; run larder warm again' };

/** Returns the needs that a job stores in place of the files. Contacts no upstream. @throws the reason of the signal */
export async function recordNeeds(needs: Needs, options: Omit<PlanOptions, 'mirror'>): Promise<JobNeeds> {
  const recording: Recording = { inits: [], programs: [], problems: [], notes: [] };
  const coverage = await plan(needs, { ...options, mirror: NO_MIRROR, recording }, () => {});
  const recorded: Recording = {
    inits: withoutRepeats(recording.inits, (init) => ({ ...init, directory: init.directory === '' })),
    programs: withoutRepeats(recording.programs, (program) => program),
    problems: [...coverage.problems, ...recording.problems],
    notes: [...coverage.notes],
  };
  return { platforms: coverage.platforms, client: needs.client, recorded, ...toLists(recorded) };
}

/** Converts a recording to the closest request that a replica of 0.4 can run. */
function toLists({ inits, programs, problems }: Recording): Needs {
  const toEntry = (name: string, constraints: string): string => `${name} ${constraints}`.trim();
  const ofInits = (list: 'providers' | 'modules'): string[] => {
    const entries = (init: RecordedInit) => init[list].map(({ source, constraints }) => toEntry(source, constraints));
    return [...new Set(inits.flatMap(entries))];
  };
  const ofPrograms = (list: 'clis' | 'tools'): string[] =>
    programs.filter(({ kind }) => kind === list).map(({ name, constraints }) => toEntry(name, constraints));
  return {
    providers: ofInits('providers'),
    modules: ofInits('modules'),
    clis: ofPrograms('clis'),
    tools: ofPrograms('tools'),
    files: problems.length > 0 ? [NOT_CHECKED] : undefined,
  };
}

function withoutRepeats<T>(all: readonly T[], identify: (each: T) => object): T[] {
  return [...new Map(all.map((each) => [JSON.stringify(identify(each)), each])).values()];
}
