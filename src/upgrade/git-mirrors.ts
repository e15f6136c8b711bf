import type { Logger } from '../common/logger.ts';
import type { Clones } from '../kinds/repositories/clones.ts';

/**
 * Stores the git mirrors that 0.2 kept only on the disk of a replica. They stay where they are, so one that cannot be
 * stored is still served.
 */
export async function storeGitMirrors(repositories: Clones, logger: Logger): Promise<void> {
  for (const { address, wasStored } of await repositories.listLocal()) {
    if (wasStored) continue;
    logger.info('storing a git mirror', { repository: address });
    await repositories.save(address).catch((error) => {
      logger.warn('a repository could not be stored', { repository: address, error });
    });
  }
}
