import { resolve } from 'node:path';
import { Command, Option } from 'commander';
import type { Environment } from '../common/environment.ts';
import { LarderError } from '../common/errors.ts';
import { printable } from '../common/text.ts';
import type { ItemProgress } from '../jobs/jobs.ts';
import type { Problem } from '../terraform/input.ts';
import { checkQuotes } from './arguments/quotes.ts';
import { type Credential, type Server, type ServerOptions, serverAt } from './client/admin-client.ts';
import { findLocalServer } from './client/local-server.ts';
import { findLogin } from './client/logins.ts';
import { announceTarget, describeTarget, hasStore, type Target } from './client/target.ts';
import { type About, SHARED_OPTIONS, Subcommand } from './output/help.ts';
import { print, printError, showProgress } from './output/print.ts';

/** These commands may take long or ask a question, so they name their target first. Others name it with their result. */
const SLOW_COMMANDS = ['warm', 'jobs', 'gaps', 'verify', 'purge', 'export', 'import', 'lock', 'doctor'];

/** The command `larder`, from which its subcommands get the environment. */
export class Program extends Command {
  constructor(readonly environment: Environment) {
    super('larder');
  }
}

/** What a command says. */
export interface Report {
  /** For `--json`. */
  readonly value: unknown;
  /** For people: lines of cells. */
  readonly rows: readonly (readonly string[])[];
  /** The names of the columns. Only a terminal gets them, because scripts read the rows. */
  readonly headings?: readonly string[] | undefined;
  /** What a terminal shows when there are no rows. */
  readonly whenEmpty?: string;
  /** For people, on standard error. */
  readonly notes?: readonly string[];
  /** Whether the command exits with 1: it has run, but the answer is no, or an item has failed. */
  readonly isBad?: boolean;
  /** For a command that has written a file to standard output. */
  readonly toStderr?: boolean;
  /** Whether it has made a change. Set by changes and by verdicts, whose JSON then names the server or the store. */
  readonly isChanged?: boolean | undefined;
}

type TargetReport = Report & { readonly target: Target };

interface Preparation<Options, Input> {
  /** Makes the input of the command from its arguments. It runs before a store is created, so a refusal leaves none. */
  readonly prepare?: (args: string[], options: Options & ServerOptions) => Promise<Input>;
}

/**
 * Creates a command that works on a mirror or a store.
 * @param usage its name and its arguments, such as `ls [patterns...]`
 * @param about its role is `admin` by default
 * @param workAlone is called without `--server`; by default a server runs in this process meanwhile
 */
export function serverCommand<Options, Input = string[]>(
  usage: string,
  { role = 'admin', prepare, ...about }: About & Preparation<Options, Input>,
  ask: (server: Server, input: Input, options: Options & ServerOptions) => Promise<Report>,
  workAlone?: (args: string[], options: ServerOptions, environment: Environment) => Promise<TargetReport>,
): Command {
  const command = new Subcommand(usage, { ...about, role });
  for (const option of sharedOptions(role)) command.addOption(option.helpGroup(SHARED_OPTIONS));
  return command.action(async (...parameters) => {
    const command: Command = parameters.at(-1);
    checkQuotes(command);
    // The command line wins over the environment: --config must not reach the mirror in LARDER_SERVER.
    const isGiven = (option: string): boolean => command.getOptionValueSource(option) === 'cli';
    if (isGiven('config') && !isGiven('server')) command.setOptionValue('server', undefined);
    const options = command.opts<ServerOptions & Options>();
    if (options.server === undefined && !options.config) Object.assign(options, await findDefaultServer(options));
    const source = isGiven('token') ? '--token' : 'LARDER_TOKEN';
    const token = options.token?.trim();
    if (token && /[^ -~\xa0-\xff]/.test(token))
      throw new LarderError('INVALID_REQUEST', `${source} has several lines, or a character that no token has`, {
        hint: 'give it only the token',
      });
    const credential: Credential | undefined = token ? { token, source } : undefined;
    const { environment } = command.parent as Program;
    const isStoring = ['warm', 'import'].includes(command.name());
    const withoutStore = isStoring ? (command.getOptionValue('dryRun') ? 'simulate' : 'create') : 'refuse';
    const input = prepare ? await prepare(command.args, options) : (command.args as Input);
    const isSlow = SLOW_COMMANDS.includes(command.name());
    const askServer = async (server: Server, target: Target): Promise<TargetReport> => {
      if (isSlow) announceTarget(target, options);
      const report = await ask(server, input, options).catch((error) => {
        if (!isSlow) announceTarget(target, options);
        throw error;
      });
      return { ...report, target };
    };
    const run = async (): Promise<TargetReport> => {
      if (options.server) {
        const server = await serverAt(options.server, credential, options.ca);
        return askServer(server, { server: server.url });
      }
      if (workAlone) return workAlone(command.args, options, environment);
      const { withOwnServer } = await import('./client/alone.ts');
      return withOwnServer(options.config, environment, withoutStore, askServer);
    };
    printReport(await run().finally(() => showProgress()), options, isSlow);
  });
}

/** @param role what the help says that the token needs */
export function sharedOptions(role: string): Option[] {
  return [
    new Option(
      '--server <url>',
      'the mirror to use; by default your larder login, but --config, LARDER_DATA or a store in ./data takes precedence',
    ).env('LARDER_SERVER'),
    new Option('--token <token>', `a token with the role ${role}; by default your larder login`).env('LARDER_TOKEN'),
    new Option('--ca <file>', "a CA certificate to trust, such as the mirror's ca.pem").env('LARDER_CA'),
    new Option('-c, --config <file>', 'work directly on the store that this configuration file names').env(
      'LARDER_CONFIG',
    ),
    new Option('--json', 'print JSON'),
  ];
}

/** Returns the server that runs on the local store, if there is such a store, and else the mirror of the last login. */
async function findDefaultServer({ token }: ServerOptions): Promise<ServerOptions | undefined> {
  const named = process.env['LARDER_DATA'];
  const login = named ? undefined : await findLogin();
  if (login && !hasStore('data')) return { server: login.server };
  if (login)
    printError([`larder: this works on the store in ${resolve('data')}; for your login, add --server ${login.server}`]);
  return findLocalServer(named || 'data', token);
}

/**
 * Names the target on standard error, or as a further field, because scripts read standard output. On a terminal, a
 * result of one line names the target itself.
 * @param isAnnounced whether the target was named before the work began
 */
function printReport(report: TargetReport, options: ServerOptions, isAnnounced: boolean): void {
  const { target, isChanged } = report;
  const value = isChanged === undefined ? report.value : { ...(report.value as object), target };
  const lines = options.json ? JSON.stringify(value, null, 2).split('\n') : table(listRows(report));
  const isOneLine = !options.json && lines.length === 1 && (isAnnounced || process.stdout.isTTY);
  if (isOneLine && !isAnnounced) lines[0] += ` (${describeTarget(target)})`;
  else if (!isAnnounced && !isChanged) announceTarget(target, options);
  (report.toStderr ? printError : print)(lines);
  if (!options.json) printError((report.notes ?? []).map((note) => `larder: ${note}`));
  if (isChanged && !options.json && !isOneLine) printError([`larder: changed ${describeTarget(target)}`]);
  if (report.isBad) process.exitCode = 1;
}

function listRows({ rows, headings, whenEmpty }: Report): Report['rows'] {
  if (!process.stdout.isTTY) return rows;
  if (rows.length === 0) return whenEmpty ? [[whenEmpty]] : [];
  return headings ? [headings, ...rows] : rows;
}

/** Returns whether any of the items was added to the store. */
export function hasStored(items: readonly ItemProgress[]): boolean {
  return items.some(({ state }) => state === 'stored');
}

export type ItemWords = Readonly<Record<ItemProgress['state'], string>>;

const UNFINISHED = { waiting: 'not finished', failed: 'failed' };

/** What the states of items mean for each command. `--json` has the states themselves. */
export const ITEM_WORDS = {
  warm: { ...UNFINISHED, stored: 'downloaded', present: 'already cached' },
  verify: { ...UNFINISHED, stored: 'repaired', present: 'intact' },
  export: { ...UNFINISHED, stored: 'exported', present: 'already exported' },
  import: { ...UNFINISHED, stored: 'imported', present: 'already cached' },
} satisfies Record<string, ItemWords>;

/** Reports how many items ended in each state, and which failed and why. */
export function reportItems(items: readonly ItemProgress[], words: ItemWords, problems: readonly Problem[]): Report {
  const failed = items.filter(({ state }) => state === 'failed');
  const counts = new Map<ItemProgress['state'], number>();
  for (const { state } of items) counts.set(state, (counts.get(state) ?? 0) + 1);
  const summary =
    Array.from(counts, ([state, count]) => `${count} ${words[state]}`).join(', ') ||
    (problems.length > 0 ? 'nothing done' : 'nothing to do');
  const rows = [...describeProblems(problems), ...failed.map(({ item, reason = '' }) => [item, reason]), [summary]];
  return {
    value: { items, problems },
    rows,
    isBad: counts.has('failed') || counts.has('waiting') || problems.length > 0,
  };
}

export function describeProblems(problems: readonly Problem[]): string[][] {
  return problems.map(({ file, line, message }) => [line === undefined ? file : `${file}:${line}`, message]);
}

/** Writes a number of bytes for people. */
export function bytes(count: number): string {
  if (count < 100_000) return `${Math.ceil(count / 1_000)} kB`;
  return count < 1e9 ? `${(count / 1e6).toFixed(1)} MB` : `${(count / 1e9).toFixed(1)} GB`;
}

/** A longer cell does not widen its column, or one long name would pad every line. */
const MAX_COLUMN_WIDTH = 120;

/** Aligns the cells of each column. A line with one cell may be longer. */
export function table(written: Report['rows']): string[] {
  const rows = written.map((row) => row.map(printable));
  const widths: number[] = [];
  for (const row of rows.filter(({ length }) => length > 1)) {
    for (const [index, { length }] of row.entries())
      if (length <= MAX_COLUMN_WIDTH) widths[index] = Math.max(widths[index] ?? 0, length);
  }
  const pad = (cell: string, index: number) => cell.padEnd(widths[index] ?? 0);
  return rows.map((row) => row.map(pad).join('  ').trimEnd());
}
