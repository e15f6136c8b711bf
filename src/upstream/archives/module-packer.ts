import { type FileHandle, mkdtemp, open, rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { hasCode, LarderError } from '../../common/errors.ts';
import type { Logger } from '../../common/logger.ts';
import type { Metrics } from '../../common/metrics.ts';
import { storageError } from '../../storage/files.ts';
import type { SpareScratch } from '../../storage/spare-scratch.ts';
import type { Layout, RepackJob, RepackResult } from './repack.ts';
import type { Limits } from './unpack.ts';

interface PackerOptions {
  /** An existing directory for temporary files. */
  readonly scratch: string;
  readonly spareScratch?: SpareScratch;
  readonly limits: Limits;
  /** Calls the function `repack` in another thread. */
  readonly repack: (job: RepackJob, options: { signal: AbortSignal; timeoutMs: number }) => Promise<RepackResult>;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

/** Where one package is made. */
export interface Workspace {
  /** An absolute directory, which is removed afterwards. */
  readonly scratch: string;
  readonly limits: Limits;
  readonly signal: AbortSignal;
}

/** Makes the packages of modules, within `modules.limits`. */
export class Packer {
  constructor(private readonly options: PackerOptions) {}

  /**
   * @param name where the files come from, for messages
   * @param fetch puts `archive` or the directory `files` into the workspace
   * @returns an open file that has been removed from its directory; the caller closes it
   * @throws as `work`
   */
  pack(
    name: string,
    fetch: (workspace: Workspace) => Promise<Layout>,
    { signal }: { signal: AbortSignal | undefined },
  ): Promise<FileHandle> {
    const { repack, logger, metrics } = this.options;
    const make = async (workspace: Workspace): Promise<FileHandle> => {
      const { scratch: directory, limits, signal } = workspace;
      const job = { directory, limits, ...(await fetch(workspace)) };
      const result = await repack(job, { signal, timeoutMs: limits.time }).catch((error) => {
        if (hasCode(error, 'UPSTREAM_INVALID')) return { problem: error.message };
        throw error;
      });
      if ('problem' in result) {
        const [code] = /^(?:ENOSPC|EDQUOT|EIO|EMFILE)\b/.exec(result.problem) ?? [];
        throw code ? storageError({ code }) : refusal(name, result.problem);
      }
      if (result.leftOut.length > 0)
        logger.warn('links that lead to no file of a module were left out', {
          source: name,
          links: result.leftOut.slice(0, 20),
          ...(result.leftOut.length > 20 && { count: result.leftOut.length }),
        });
      return open(join(directory, 'package.tar.gz'));
    };
    metrics.runningPackages.inc();
    return this.work(name, make, signal).finally(() => metrics.runningPackages.dec());
  }

  /**
   * Calls a function with a workspace. The function reports a limit with a RangeError.
   * @throws UPSTREAM_INVALID, STORAGE, and the LarderErrors of the function
   */
  async work<T>(name: string, use: (workspace: Workspace) => Promise<T>, stopping?: AbortSignal): Promise<T> {
    const { limits } = this.options;
    const parent = (await this.options.spareScratch?.find()) ?? this.options.scratch;
    const scratch = await mkdtemp(resolve(parent, 'module-'));
    const deadline = AbortSignal.timeout(Math.ceil(limits.time));
    try {
      return await use({ scratch, limits, signal: stopping ? AbortSignal.any([stopping, deadline]) : deadline });
    } catch (error) {
      stopping?.throwIfAborted();
      if (deadline.aborted) {
        const message = `${name} cannot be packed within ${limits.time / 1_000} s (modules.limits.time)`;
        throw new LarderError('UPSTREAM_UNREACHABLE', message);
      }
      if (error instanceof RangeError) throw refusal(name, error.message);
      throw error instanceof LarderError ? error : storageError(error);
    } finally {
      await rm(scratch, { recursive: true, force: true, maxRetries: 3 });
    }
  }
}

function refusal(name: string, problem: string): LarderError {
  return new LarderError('UPSTREAM_INVALID', `${name} cannot be packed: ${problem}`);
}
