import { type Platform, parsePlatform } from '../address/address.ts';
import { WELL_KNOWN_CLIS } from '../address/cli.ts';
import { isToolAddress, WELL_KNOWN_TOOLS } from '../address/tool.ts';
import { explain } from '../common/errors.ts';
import { hasTflintBlock, kindOf } from './file-kinds.ts';
import type { ConfigFile, Problem } from './input.ts';
import { ENTRY_FORMS, entrySchema, LIST_KINDS, type ListKind } from './needs.ts';
import { isTree, YamlFile } from './syntax/yaml.ts';

export interface WarmList {
  readonly entries: ListEntry[];
  readonly platforms: Platform[];
  readonly problems: Problem[];
}

export interface ListEntry {
  readonly kind: ListKind;
  /** `SOURCE` or `SOURCE CONSTRAINTS`. */
  readonly text: string;
  readonly file: string;
  readonly line: number | undefined;
}

export const SECTIONS = [...LIST_KINDS, 'platforms' as const];
export const MAX_LENGTH = 2 ** 20;
/** What a line of a list begins with, for messages. */
export const FORMS = 'NAMESPACE/TYPE, NAMESPACE/NAME/SYSTEM or github.com/OWNER/REPO';
/** Recognizes a list in YAML or JSON. In a list with one address on each line, no colon is followed by a space. */
const STRUCTURE = /^[ \t\uFEFF]*(?:\{|["']?\w+["']? *:(?:\s|$))/m;

/** Only a text with one of these blocks counts as a configuration, which is sent as it is. */
const BLOCK_TYPES = 'terraform|provider|module|resource|data|ephemeral|variable|output|locals';
const BLOCK = new RegExp(`^[ \\t\\uFEFF]*(?:${BLOCK_TYPES})\\b[\\w \\t"-]*\\{`, 'm');
const BLOCK_IN_JSON = new RegExp(`^\\s*\\{\\s*"(?://"|(?:${BLOCK_TYPES})"\\s*:\\s*[[{])`);

export function isWarmList({ path, link, error }: ConfigFile): boolean {
  return /\.(?:ya?ml|txt|json)$/i.test(path) && !kindOf(path) && link === undefined && error === undefined;
}

export function isStructured(text: string): boolean {
  return STRUCTURE.test(text);
}

/** Returns a file name for a text that has none, by what it holds. */
export function guessName(text: string): string {
  if (/^\s*\{/.test(text)) return BLOCK_IN_JSON.test(text) ? 'main.tf.json' : 'list.json';
  // These two may hold secrets, which are removed only from files of their kinds.
  if (/^[ \t]*\[\[?(?:tools|env|vars|tasks|settings)[\].]/m.test(text)) return 'mise.toml';
  if (hasTflintBlock(text)) return '.tflint.hcl';
  if (/^provider +"[^"/\n]+\//m.test(text)) return '.terraform.lock.hcl';
  return BLOCK.test(text) ? 'main.tf' : 'list.txt';
}

/** Reads a list in YAML or JSON, or with one address on each line. Reports invalid entries, and keeps the others. */
export function readWarmList(file: ConfigFile): WarmList {
  const list: WarmList = { entries: [], platforms: [], problems: [] };
  if (file.text.length > MAX_LENGTH) list.problems.push({ file: file.path, message: 'the file is larger than 1 MiB' });
  else if (isStructured(file.text)) readSections(file, list);
  else readLines(file, list);
  if (list.entries.length + list.platforms.length + list.problems.length === 0) {
    list.problems.push({ file: file.path, message: 'the list is empty' });
  }
  return list;
}

/** Turns `SOURCE@CONSTRAINTS` into `SOURCE CONSTRAINTS`. */
export function normalizeEntry(text: string): string {
  return text.trim().replace(/^([^\s@]+)\s*@(?=\s*(?:v?\d|[<>=~!])[^/:]*$)/, '$1 ');
}

function readSections({ path: file, text }: ConfigFile, { entries, platforms, problems }: WarmList): void {
  const yaml = new YamlFile({ path: file, text }, 'failsafe');
  problems.push(...yaml.problems);
  if (typeof yaml.value === 'string')
    problems.push({ file, message: 'this is no YAML or JSON; comments begin with #' });
  for (const [section, items = []] of Object.entries(isTree(yaml.value) ? yaml.value : {})) {
    const kind = SECTIONS.find((known) => known === section);
    if (!kind) {
      const message = `${JSON.stringify(section)} is unknown; a list has ${LIST_KINDS.join(', ')} and platforms`;
      problems.push({ file, line: yaml.findLine([section]), message });
      continue;
    }
    for (const [index, item] of [items].flat().entries()) {
      const line = yaml.findLine([kind, index]);
      const { data } = entrySchema.safeParse(item);
      try {
        if (data === undefined) throw new Error(ENTRY_FORMS);
        if (kind === 'platforms') platforms.push(parsePlatform(data));
        else entries.push({ kind, text: normalizeEntry(data), file, line });
      } catch (error) {
        problems.push({ file, line, message: explain(error) });
      }
    }
  }
}

function readLines({ path: file, text: lines }: ConfigFile, { entries, problems }: WarmList): void {
  for (const [index, written] of lines.split(/\r\n?|\n/).entries()) {
    const line = index + 1;
    const text = normalizeEntry(written.replace(/#.*/, ''));
    if (text === '') continue;
    const kind = guessKind(text);
    if (kind) entries.push({ kind, text, file, line });
    else problems.push({ file, line, message: `write ${FORMS}, then perhaps a version` });
  }
}

export function guessKind(text: string): ListKind | undefined {
  const [address = ''] = text.split(/\s|\/\//, 1);
  if (isToolAddress(address) || WELL_KNOWN_TOOLS.has(address)) return 'tools';
  const [first = '', ...rest] = address.split('/');
  const parts = /[.:]/.test(first) ? rest.length : rest.length + 1; // without the hostname
  if (parts === 2) return 'providers';
  if (parts === 3) return 'modules';
  return WELL_KNOWN_CLIS.includes(address) ? 'clis' : undefined;
}
