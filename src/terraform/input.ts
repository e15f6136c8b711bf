/** The files that users send, the CLIs that read them, and what could not be checked in them. */
import * as z from 'zod';
import { explain } from '../errors.ts';
import type { Infer } from '../schemas.ts';

/** A file with its path relative to the configuration, with `/`. */
export interface ConfigFile {
  readonly path: string;
  readonly text: string;
  /** Of a link to a directory: the real path of that directory. */
  readonly link?: string | undefined;
  /** Of a file that a Terragrunt stack has copied: the path of the original, which is the one to change. */
  readonly origin?: string | undefined;
  /** Why the sender could not read it. */
  readonly error?: string | undefined;
}

/** Something that may hold a need and was not checked. */
export const problemSchema = z.object({ file: z.string(), line: z.number().optional(), message: z.string() });
export type Problem = Infer<typeof problemSchema>;

export const CLI_NAMES = ['terraform', 'opentofu'] as const;
export type CliName = (typeof CLI_NAMES)[number];

/** Describes why a file could not be read. */
export function problemOf(file: string, error: unknown): Problem {
  const [, line, message = ''] = /^(?:(\d+): )?(.*)$/s.exec(explain(error)) ?? [];
  return { file, line: line === undefined ? undefined : Number(line), message };
}
