import express, { Router } from 'express';
import { Cli } from '../../address/cli.ts';
import type { Tool } from '../../address/tool.ts';
import { isVersion, newestOf, type Version } from '../../address/version.ts';
import { explain, LarderError } from '../../common/errors.ts';
import { decodeText } from '../../common/text.ts';
import { clientOf } from '../../http/access.ts';
import { admitToSetup, sendLines } from '../../http/setup.ts';
import type { Mirrored } from '../../mirror/mirrored.ts';
import type { Client } from '../../policy/identity/client.ts';
import { Parser } from '../../terraform/syntax/parser.ts';
import type { Selection, ToolEntry, ToolFile } from '../../terraform/tools/entries.ts';
import { readToolFile } from '../../terraform/tools/read.ts';
import { select } from '../../terraform/tools/tfenv.ts';
import { readToolVersions } from '../../terraform/tools/version-files.ts';
import type { ListedVersion } from '../../upstream/registry/version-list.ts';
import type { SharedParts } from '../kind.ts';
import { MirroredTool } from './mirrored-tool.ts';
import { explainHiddenOwner, findCliOrTool } from './programs.ts';

const MAX_ENTRIES = 200;

type OpenProgram = (program: Cli | Tool) => Pick<Mirrored, 'offer'>;

/**
 * `POST /setup/tools?format=NAME` reads one file for `--install` of the set-up scripts, and chooses the versions. NAME is
 * that of the file, or `argument` for `TOOL@VERSION`. The response has these lines, where only the last field has spaces:
 *
 *     cli PROGRAM VERSION
 *     tool PROGRAM VERSION ADDRESS
 *     plugin PATH VERSION ADDRESS    PATH is below tflint's directory of plugins
 *     plugin-dir DIRECTORY           as tflint's configuration has it
 *     note ID TEXT                   about what is not installed
 *     error ID TEXT                  ID is the PROGRAM or the PATH, so that an earlier file can override it
 */
export function setupTools(
  { config, policy, backgroundParsers }: Pick<SharedParts, 'config' | 'policy' | 'backgroundParsers'>,
  openFor: (client: Client) => OpenProgram,
): Router {
  // OpenTofu may be mirrored as a tool too, but its program does not have the name of its repository.
  const find = (name: string) => findCliOrTool(/[:/]opentofu\/opentofu$/i.test(name) ? 'tofu' : name, config);
  const readBody = express.raw({ type: () => true, limit: '256kb' });

  return Router().post('/', admitToSetup(policy), readBody, async (req, res) => {
    const path = `${req.query['format']}`;
    const text = decodeText(req.body ?? Buffer.alloc(0));
    const isArgument = path === 'argument';
    const file = isArgument ? readArgument(text) : await readToolFile({ path, text }, new Parser(backgroundParsers));
    refuseIfUnreadable(file);
    const open = openFor(clientOf(res));
    const describe = async (entry: ToolEntry): Promise<string> => {
      const program = find(entry.name);
      const hidden = program && explainHiddenOwner(entry.name, program, config, clientOf(res));
      return hidden ? `error ${program.name} ${hidden}` : describeEntry(entry, program, open, isArgument);
    };
    const lines = [
      ...(file.pluginDirectory ? [`plugin-dir ${file.pluginDirectory}`] : []),
      ...file.notes.map((note) => `note ${encodeURIComponent(note)} ${note.replace(`${path}: `, '')}`),
      ...(await Promise.all(file.entries.map(describe))),
    ];
    sendLines(res, lines);
  });
}

/** Reads `TOOL` or `TOOL@VERSION`. @throws INVALID_REQUEST */
function readArgument(text: string): ToolFile {
  const [, name, version] = /^([\w./:-]+)(?:@([^\s#]*))?$/.exec(text) ?? [];
  if (name === undefined)
    throw new LarderError('INVALID_REQUEST', 'write a name and an optional version, such as tofu@1.12.6');
  const path = /^[\w-]+\/[\w.-]+$/.test(name) ? `github.com/${name}` : name;
  return readToolVersions({ path: 'argument', text: `${path} ${version || 'latest'}` });
}

/** @throws INVALID_REQUEST */
function refuseIfUnreadable({ problems: [problem], entries }: ToolFile): void {
  if (problem)
    throw new LarderError('INVALID_REQUEST', (problem.line ? `line ${problem.line}: ` : '') + problem.message);
  if (entries.length > MAX_ENTRIES)
    throw new LarderError('INVALID_REQUEST', `the file is over the limit of ${MAX_ENTRIES} versions of tools`);
}

/**
 * Returns the line of the response for one entry.
 * @param program undefined when it is not mirrored here
 * @param isRequired whether that is an error
 */
async function describeEntry(
  { name, version: written, constraints, selection, plugin }: ToolEntry,
  program: Cli | Tool | undefined,
  open: OpenProgram,
  isRequired: boolean,
): Promise<string> {
  const isCli = program instanceof Cli;
  const isPlugin = plugin !== undefined;
  if (!program || (isPlugin && (isCli || !/^github\.com\//i.test(name)))) {
    const text = `${name} is not mirrored here, so it is not installed; an operator can list it in tools.releases or clis`;
    return `${isRequired ? 'error' : 'note'} ${encodeURIComponent(name)} ${text}`;
  }
  // The label becomes the name of a file.
  if (isPlugin && !/^[\w.-]{1,100}$/.test(plugin))
    return `error plugin the name of the plugin from ${name} may have only letters, digits, ".", "_" and "-"`;
  const id = isPlugin ? `${name}/${written}/tflint-ruleset-${plugin}` : program.name;
  if (constraints === undefined)
    return `error ${id} ${JSON.stringify(written.slice(0, 60))} is no version of ${name}; name one, such as 1.2.3`;
  try {
    const version = await chooseVersion(program, constraints, selection, open);
    return isCli ? `cli ${id} ${version}` : `${isPlugin ? 'plugin' : 'tool'} ${id} ${version} ${program}`;
  } catch (error) {
    if (!(error instanceof LarderError)) throw error;
    return `error ${id} cannot install ${name} ${written}: ${explain(error)}`;
  }
}

/** Needs no list for an exact version. @throws NOT_FOUND, or the reason why all matching versions are withheld */
async function chooseVersion(
  program: Cli | Tool,
  constraints: string,
  selection: Selection | undefined,
  open: OpenProgram,
): Promise<Version> {
  const exact = constraints.replace(/^=\s*/, '');
  if (isVersion(exact)) return exact;
  const pick = (listed: readonly Pick<ListedVersion, 'version' | 'isPrerelease'>[]): Version | undefined => {
    const versions = listed.filter(({ isPrerelease }) => selection || !isPrerelease).map(({ version }) => version);
    if (selection) return select(versions, constraints, selection);
    return program instanceof Cli ? program.newestOf(versions, [constraints]) : newestOf(versions, [constraints]);
  };
  const choose = async (mirrored: ReturnType<OpenProgram>): Promise<Version> => {
    const { value, stale } = await mirrored.offer();
    const chosen = pick(value.versions);
    if (chosen !== undefined) return chosen;
    const withheld = pick(value.withheld);
    const refusal = value.withheld.find(({ version }) => version === withheld)?.refusal;
    throw refusal ?? stale ?? new LarderError('NOT_FOUND', 'the mirror offers no such version');
  };
  const mirrored = open(program);
  const wantsLatest = constraints === '' && !selection;
  return wantsLatest && mirrored instanceof MirroredTool ? mirrored.tryFirstPage(choose) : choose(mirrored);
}
