import type { Gaps } from '../operations/gaps.ts';
import { describeProblems, serverCommand } from './command.ts';
import { type NeedOptions, readNeeds, withNeeds } from './needs.ts';

export const gapsCommand = withNeeds(
  serverCommand<NeedOptions>(
    'gaps [paths...]',
    'say what would fail if every registry were unreachable now',
    'larder gaps ./infrastructure --platform linux_amd64',
    async (server, paths, options) => {
      const needs = await readNeeds(paths, options);
      const gaps = await server.json<Gaps>('/admin/gaps', 'POST', needs);
      const missing = gaps.missing.map(({ item, reason }) => [item, reason]);
      const advice = missing.length > 0 ? [[`\nThis brings all of it in:\n  ${warmInstead(process.argv)}`]] : [];
      const rows = [...describeProblems(gaps.problems), ...missing, ...advice];
      const isBad = rows.length > 0;
      return { value: gaps, rows: isBad ? rows : [[`nothing is missing for ${needs.platforms.join(', ')}`]], isBad };
    },
  ),
);

/** Returns this command line for `warm`, for a shell and without the token. */
function warmInstead([, , ...args]: string[]): string {
  const kept = args.filter((arg, index) => !/^--(?:token|json)/.test(arg) && args[index - 1] !== '--token').slice(1);
  const quote = (arg: string) => (/^[\w@%+=:,./-]+$/.test(arg) ? arg : `'${arg.replaceAll("'", `'\\''`)}'`);
  return ['larder warm', ...kept.map(quote)].join(' ');
}
