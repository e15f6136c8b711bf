/** The functions that run in worker threads, because they take much processor time. A thread loads only what it uses. */
import fs from 'node:fs';
import type { ConfigFile } from './terraform/input.ts';
import type { RepackJob } from './upstream/archives/repack.ts';

// The HCL parser is a Go program, which writes through this global only when it crashes, as it does at the memory limit.
// It would fill the log and never answer, so the thread ends instead.
const fsForGo = { constants: fs.constants, writeSync: (): never => process.exit(1) };
Object.defineProperty(globalThis, 'fs', { get: () => fsForGo, set: () => {} });

export { hashZip } from './kinds/providers/hash-zip.ts';
export const parseFile = async (file: ConfigFile) => (await import('./terraform/syntax/parse.ts')).parseFile(file);
export const parseTemplate = async (text: string) =>
  (await import('./terraform/evaluate/expression.ts')).parseTemplate(text);
export const repack = async (job: RepackJob) => (await import('./upstream/archives/repack.ts')).repack(job);
export const hclToJson = async (file: ConfigFile) => (await import('./terraform/syntax/to-json.ts')).hclToJson(file);
export const readWarmList = async (file: ConfigFile) => (await import('./terraform/warm-list.ts')).readWarmList(file);
export const readDeclarations = async (file: ConfigFile) =>
  (await import('./terraform/modules/declarations.ts')).readDeclarations(file);
export const summarize = async (readme: string) => (await import('./kinds/modules/page/summary.ts')).summarize(readme);
