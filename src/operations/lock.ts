import type { Platform } from '../address/address.ts';
import type { ConfigFile, Problem } from '../configuration/configuration.ts';
import { type LockEntry, readLockFile } from '../configuration/lock-file.ts';
import { explain } from '../errors.ts';
import type { Mirror } from '../mirror/mirror.ts';

/**
 * Adds the hashes that a lock file lacks: `zh:` for all platforms that are wanted, `h1:` where it is known. Changes
 * nothing else.
 * @param platforms all, unless some are given
 */
export async function completeLockFile(
  { path, text }: ConfigFile,
  platforms: readonly Platform[] | undefined,
  mirror: Mirror,
): Promise<{ text: string; problems: Problem[] }> {
  const { entries, problems } = readLockFile(text);
  const found: Problem[] = problems.map((problem) => ({ file: path, ...problem }));
  let completed = text;
  for (const entry of entries.sort((a, b) => b.start - a.start)) {
    const { provider, version, start } = entry;
    const report = (message: string) =>
      found.push({ file: path, line: text.slice(0, start).split('\n').length, message });
    try {
      const mirrored = mirror.openProvider(provider);
      const { packages } = (await mirrored.release(version)).value;
      const known = (await mirrored.hashes(version)).value;
      const hashes = new Set<string>();
      for (const platform of platforms ?? Object.keys(packages)) {
        const sha256 = packages[platform]?.sha256;
        if (!sha256) report(`${provider} ${version} does not exist for ${platform}`);
        else for (const hash of [...(known[platform] ?? []), `zh:${sha256}`]) hashes.add(hash);
      }
      completed = addHashes(completed, entry, [...hashes].filter((hash) => !entry.hashes.includes(hash)).sort());
    } catch (error) {
      report(explain(error));
    }
  }
  return { text: completed, problems: found };
}

/** Puts each hash before the next one in the list, as the CLIs sort them. */
function addHashes(text: string, { start, end }: LockEntry, hashes: readonly string[]): string {
  if (hashes.length === 0) return text;
  const newLine = text.includes('\r\n') ? '\r\n' : '\n';
  let list = text.slice(start, end) || `${newLine}  hashes = []`;
  const present = Array.from(list.matchAll(/"([^"\n]*)"|(?:#|\/\/).*|\/\*[\s\S]*?\*\//g)).filter(([, hash]) => hash);
  const last = present.at(-1);
  const gap = last && !list.includes('\n') ? ' ' : `${newLine}    `;
  const listEnd = list.slice(0, -1).trimEnd().length;
  const additions: [index: number, text: string][] = [];
  for (const hash of hashes) {
    const next = present.find(([, known = '']) => known > hash);
    additions.push(next ? [next.index, `"${hash}",${gap}`] : [listEnd, `${gap}"${hash}",`]);
  }
  const isContinued = additions.some(([index]) => index === listEnd);
  const lastEnd = last ? last.index + last[0].length : 0;
  if (last && isContinued && !/^\s*,/.test(list.slice(lastEnd))) additions.unshift([lastEnd, ',']);
  if (list[listEnd] === ']' && !last) additions.push([listEnd, `${newLine}  `]);
  for (const [index, addition] of additions.sort(([a], [b]) => a - b).reverse()) {
    list = list.slice(0, index) + addition + list.slice(index);
  }
  return text.slice(0, start) + list + text.slice(end);
}
