import type { Provider } from '../address/address.ts';
import { parseVersion, type Version } from '../address/version.ts';
import { LarderError } from '../common/errors.ts';
import { parseProviderAddress } from './sources.ts';

/** A provider in a lock file. */
export interface LockEntry {
  readonly provider: Provider;
  readonly version: Version;
  readonly constraints: string;
  readonly hashes: string[];
  /** The offsets of the list of hashes, from `[` to after `]`. Without a list, both are the end of the last argument. */
  readonly start: number;
  readonly end: number;
}

const COMMENT = /("[^"\n]*(?:"|$))|(?:#|\/\/).*|\/\*[\s\S]*?(?:\*\/|(?![\s\S]))/gm;
const HEADER = /(?<![\w-])([\w-]+)\s+"([^"\n]*)"\s*\{/g;
const ARGUMENT = /(?<![\w-])([\w-]+)\s*=\s*(?:"([^"\n]*)"|(\[[^[\]]*\]))/g;

/**
 * Parses `.terraform.lock.hcl` block by block. An invalid block is reported as a problem, and the others are returned. A
 * text without any provider block gives no entries.
 */
export function readLockFile(text: string): { entries: LockEntry[]; problems: { line: number; message: string }[] } {
  const entries = new Map<string, LockEntry>();
  const problems: { index: number; message: string }[] = [];
  const report = (index: number, message: string) => problems.push({ index, message });
  /** Reports a problem at the first non-blank line of a part that should be blank. */
  const expectBlank = (part: string, index: number) => {
    const [, space = '', rest] = /^(\s*)(\S.*)/.exec(part) ?? [];
    if (rest)
      report(index + space.length, `${JSON.stringify(rest.trim().slice(0, 100))} is not expected in a lock file`);
  };

  // Replace comments with spaces, so that offsets stay the same.
  const plain = text.replace(COMMENT, (all, quoted) => quoted ?? all.replace(/[^\n]/g, ' '));
  const headers = Array.from(plain.matchAll(HEADER));
  expectBlank(plain.slice(0, headers[0]?.index), 0);
  for (const [number, { 0: header, 1: kind, 2: address = '', index }] of headers.entries()) {
    const bodyStart = index + header.length;
    const block = plain.slice(bodyStart, headers[number + 1]?.index);
    const length = block.indexOf('}');
    if (kind !== 'provider' || length < 0) {
      report(index, `${kind} ${JSON.stringify(address)} ${length < 0 ? 'has no closing brace' : 'is no provider'}`);
      continue;
    }
    expectBlank(block.slice(length + 1), bodyStart + length + 1);
    const body = block.slice(0, length);
    expectBlank(
      body.replace(ARGUMENT, (all) => all.replace(/[^\n]/g, ' ')),
      bodyStart,
    );
    try {
      const entry = readEntry(address, body, bodyStart);
      if (entries.has(`${entry.provider}`)) report(index, `${entry.provider} is locked twice; the first entry counts`);
      else entries.set(`${entry.provider}`, entry);
    } catch (error) {
      if (!(error instanceof LarderError)) throw error;
      report(index, `provider ${JSON.stringify(address)}: ${error.message}`);
    }
  }
  let [line, position] = [1, 0];
  const withLines = problems
    .sort((a, b) => a.index - b.index)
    .map(({ index, message }) => {
      line += text.slice(position, index).split('\n').length - 1;
      position = index;
      return { line, message };
    });
  return { entries: [...entries.values()], problems: withLines };
}

/** @throws INVALID_ADDRESS */
function readEntry(address: string, body: string, bodyStart: number): LockEntry {
  const found = Array.from(body.matchAll(ARGUMENT));
  const text = (name: string) => found.find((argument) => argument[1] === name)?.[2] ?? '';
  const hashes = found.find((argument) => argument[1] === 'hashes' && argument[3] !== undefined);
  const last = hashes ?? found.at(-1);
  const end = bodyStart + (last ? last.index + last[0].length : 0);
  return {
    provider: parseProviderAddress(address),
    version: parseVersion(text('version')),
    constraints: text('constraints'),
    hashes: Array.from(hashes?.[3]?.matchAll(/"([^"\n]*)"/g) ?? [], ([, hash = '']) => hash),
    start: end - (hashes?.[3]?.length ?? 0),
    end,
  };
}
