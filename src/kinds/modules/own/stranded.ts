import { explain, hasCode } from '../../../common/errors.ts';
import type { OwnNamespaces } from '../../../policy/rules/own-namespaces.ts';
import type { StoredPackages } from '../stored-packages.ts';

/**
 * Returns one warning for each earlier name of an own namespace that packages are still stored under. Returns none while
 * the store fails, which `status` reports by itself.
 */
export async function describeStranded(packages: StoredPackages, namespaces: OwnNamespaces): Promise<string[]> {
  const warnings = new Set<string>();
  try {
    for (const [directory] of await packages.listDirectories()) {
      const [, hostname = '', namespace = ''] = directory.split('/');
      const error = namespaces.explainEarlierName({ hostname, namespace });
      if (error && (await packages.countIn(directory)) > 0) warnings.add(explain(error));
    }
  } catch (error) {
    if (!hasCode(error, 'STORAGE')) throw error;
  }
  return [...warnings].sort();
}
