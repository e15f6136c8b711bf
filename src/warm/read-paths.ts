/** Finds the files that a downloaded module reads and will not have. `init` succeeds without them, and `plan` fails. */
import { posix } from 'node:path';
import { explain } from '../common/errors.ts';
import { remember } from '../common/remember.ts';
import { describeOmission, OMISSIONS_FILE, type Omission, parseOmissions } from '../kinds/modules/own/omissions.ts';
import type { Place } from '../terraform/file-tree.ts';
import type { ConfigFile } from '../terraform/input.ts';
import { findNamedPaths } from '../terraform/modules/module-paths.ts';
import { filesOf } from '../terraform/roots.ts';
import type { Findings } from './findings.ts';

const REPACK = 'then purge this version, so that it is packed again';

/** Checks the modules of one plan. */
export class ReadPaths {
  /** The omissions of each package, by the file that names the path. */
  private readonly lists = new Map<ConfigFile, Map<string, Omission[]>>();

  constructor(private readonly findings: Findings) {}

  check({ tree, directory }: Place): void {
    if (tree.name === '') return;
    const list = tree.filesIn('.').get(OMISSIONS_FILE);
    const byFile = list && remember(this.lists, list, () => this.readList(list, tree.name));
    for (const file of filesOf(tree.filesIn(directory), 'module')) {
      const omissions = byFile?.get(file.path) ?? [];
      for (const omission of omissions) this.addOmission(omission, file.path);
      if (!tree.isPartOfPackage) continue;
      const omitted = new Set(omissions.map(({ line }) => line));
      for (const { line, path } of findNamedPaths(file.text).filter(({ line }) => !omitted.has(line))) {
        try {
          tree.resolve(directory, path);
        } catch (error) {
          this.findings.report([{ file: file.path, line, message: explain(error) }]);
        }
      }
    }
  }

  private readList(list: ConfigFile, packageName: string): Map<string, Omission[]> {
    const omissions = parseOmissions(list.text);
    const message = 'it lists paths that the package lacks, and cannot be read';
    if (!omissions) this.findings.report([{ file: list.path, message }]);
    const byFile = new Map<string, Omission[]>();
    for (const omission of omissions ?? []) {
      if (omission.file) remember(byFile, posix.join(packageName, omission.file), (): Omission[] => []).push(omission);
      else this.findings.note(`${packageName}: the setting include ${describeOmission(omission)}`);
    }
    return byFile;
  }

  private addOmission(omission: Omission, file: string): void {
    const { line, reason } = omission;
    // A git source lacks these paths too, and the module may write them itself.
    const isAlsoMissingInGit = reason === 'missing' || reason === 'outside';
    if (isAlsoMissingInGit) this.findings.note(`${file}:${line} ${describeOmission(omission)}`);
    else this.findings.report([{ file, line, message: `it ${describeOmission(omission)}, and ${REPACK}` }]);
  }
}
