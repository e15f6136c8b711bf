/** The functions that run in worker threads, because they take much processor time. A thread loads only what it uses. */
import type { ConfigFile } from './configuration/configuration.ts';
import type { RepackJob } from './upstream/module-packer.ts';

export { hashZip } from './mirror/hash-zip.ts';
export const readBlocks = async (file: ConfigFile) =>
  (await import('./configuration/configuration.ts')).readBlocks(file);
export const repack = async (job: RepackJob) => (await import('./upstream/module-packer.ts')).repack(job);
