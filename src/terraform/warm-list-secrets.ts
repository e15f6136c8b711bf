/** Reduces a file with the name of a warm list to its entries. Any YAML, JSON or text file has such a name. Runs in browsers, too. */
import type { ConfigFile } from './input.ts';
import { entrySchema } from './needs.ts';
import { isTree, YamlFile } from './syntax/yaml.ts';
import { FORMS, guessKind, isStructured, MAX_LENGTH, normalizeEntry, SECTIONS } from './warm-list.ts';

/** How the entry of a line begins. `PASSWORD=a/b` has the right number of slashes too. */
const ADDRESS = /^[\p{L}\d_.:/-]+(?:\s|$)/u;
/** The server reports this line as unreadable, as it would the original. */
const UNREADABLE = '?';
const NO_LIST = 'it is no warm list, so it was not sent';

/** Returns a list with the same entries and the same mistakes in the same lines, and with nothing else of the file. */
export function withOnlyEntries(file: ConfigFile): ConfigFile {
  if (file.text.length > MAX_LENGTH) return refuse(file, 'the file is larger than 1 MiB');
  return isStructured(file.text) ? withOnlySections(file) : withOnlyAddresses(file);
}

function withOnlyAddresses(file: ConfigFile): ConfigFile {
  const lines = file.text.split(/\r\n?|\n/).map((written) => {
    const text = normalizeEntry(written.replace(/#.*/, ''));
    return text === '' || (ADDRESS.test(text) && guessKind(text)) ? text : UNREADABLE;
  });
  const unreadable = lines.filter((line) => line === UNREADABLE).length;
  // Some lines of a private key look like addresses by chance.
  if (2 * unreadable <= lines.filter(Boolean).length) return { path: file.path, text: lines.join('\n') };
  return refuse(file, `${NO_LIST}: line ${lines.indexOf(UNREADABLE) + 1} and most others are not ${FORMS}`);
}

function withOnlySections(file: ConfigFile): ConfigFile {
  const yaml = new YamlFile(file, 'failsafe');
  const [problem] = yaml.problems;
  if (problem) return refuse(file, `line ${problem.line}: ${problem.message}`);
  if (typeof yaml.value === 'string') return refuse(file, 'this is no YAML or JSON; comments begin with #');
  const sections = Object.entries(isTree(yaml.value) ? yaml.value : {});
  const isKnown = (name: string): boolean => SECTIONS.some((known) => known === name);
  if (!sections.some(([name]) => isKnown(name)))
    return refuse(file, `${NO_LIST}: it has none of ${SECTIONS.join(', ')}`);

  // In YAML's flow style, each key and item can be put on the line where it was.
  const lines = ['{'];
  const put = (text: string, line = 0): void => {
    while (lines.length < line) lines.push('');
    lines[lines.length - 1] += ` ${text}`;
  };
  for (const [name, items = []] of sections) {
    put(`${JSON.stringify(name)}: [`, yaml.findLine([name]));
    for (const [index, item] of (isKnown(name) ? [items].flat() : []).entries())
      put(`${JSON.stringify(entrySchema.safeParse(item).data ?? {})},`, yaml.findLine([name, index]));
    put('],');
  }
  return { path: file.path, text: `${lines.join('\n')} }` };
}

function refuse({ path }: ConfigFile, error: string): ConfigFile {
  return { path, text: '', error };
}
