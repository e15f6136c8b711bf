import { Module } from '../../address/address.ts';
import type { Version } from '../../address/version.ts';
import { explain, hasCode, LarderError } from '../../common/errors.ts';
import type { Content } from '../../storage/layout.ts';
import { recordPath } from './layout.ts';
import { type Bound, bindingsPath, describeFiles, isSameFiles } from './own/bindings.ts';
import type { CarriedBindings } from './own/carried-bindings.ts';
import { type ModuleRelease, originIn } from './record.ts';
import type { StoredPackages } from './stored-packages.ts';

/**
 * Compares the record of a stored package with the binding of its version. After a restore, one of the two can be older
 * than a `purge --rebind`, and only an operator knows which.
 * @throws INTEGRITY, which names both
 */
export function requireAgreement(module: Module, version: Version, release: ModuleRelease, bound: Bound): void {
  const [recorded, binding] = [originIn(release), bound[version]];
  if (!recorded || !binding || isSameFiles(recorded, binding)) return;
  const ofRecord = `${recordPath(`${module}`, version)} says that its package is of commit ${describeFiles(recorded)}`;
  const ofBinding = `${bindingsPath(module.path)} binds it to ${describeFiles(binding)}`;
  throw new LarderError('INTEGRITY', `the records of ${module} ${version} disagree: ${ofRecord}, and ${ofBinding}`, {
    hint: `to serve the bound commit, run larder purge '${module} ${version}'; to keep the package, restore the bindings of its time`,
  });
}

/** Finds the damaged records of modules, and those that disagree with a binding, for `verify` and `status`. */
export class RecordChecks {
  constructor(
    private readonly packages: StoredPackages,
    private readonly bindings: CarriedBindings,
  ) {}

  /**
   * @param bound the bindings of its module, if the caller has them
   * @throws INTEGRITY, STORAGE
   */
  async check({ address, version }: Content, bound?: Bound): Promise<void> {
    const release = await this.packages.readRecord(recordPath(address, version));
    const module = Module.at(address);
    if (release) requireAgreement(module, version, release, bound ?? (await this.bindings.read(module)));
  }

  /** Returns one sentence for each problem. Returns none while the store fails, which `status` reports by itself. */
  listWarnings(): Promise<string[]> {
    return this.listProblems().catch((error) => (hasCode(error, 'STORAGE') ? [] : Promise.reject(error)));
  }

  private async listProblems(): Promise<string[]> {
    const problems = new Set<string>();
    const checkAll = (versions: readonly Content[], bound: Bound): Promise<unknown> =>
      Promise.all(versions.map((each) => this.check(each, bound).catch((error) => problems.add(explain(error)))));
    await checkAll(await this.packages.listDamaged(), {});
    for (const { module, bound } of await this.bindings.listModules())
      await checkAll(await this.packages.listVersionsOf(module), bound);
    return [...problems].sort();
  }
}
