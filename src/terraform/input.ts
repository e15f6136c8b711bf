/** The files that users send, the CLIs that read them, and what could not be checked in them. */
import * as z from 'zod';
import { explain } from '../common/errors.ts';
import type { Infer } from '../schemas.ts';

/** A file with its path relative to the configuration, with `/`. */
export interface ConfigFile {
  readonly path: string;
  readonly text: string;
  /** For a symlink to a directory: the real path of that directory. */
  readonly link?: string | undefined;
  /** For a file that a Terragrunt stack has copied: the path of the original, which is the one to change. */
  readonly origin?: string | undefined;
  /** Why the sender could not read the file. */
  readonly error?: string | undefined;
}

/** A file or a line that could not be checked, and that may require further providers or modules. */
export const problemSchema = z.object({ file: z.string(), line: z.number().optional(), message: z.string() });
export type Problem = Infer<typeof problemSchema>;

export const CLI_NAMES = ['terraform', 'opentofu'] as const;
export type CliName = (typeof CLI_NAMES)[number];

/** Reads the name of a client. OpenTofu is also accepted by the name of its command. */
export const cliNameSchema = z
  .enum([...CLI_NAMES, 'tofu'], 'write terraform, tofu or opentofu')
  .transform((name): CliName => (name === 'tofu' ? 'opentofu' : name));

/**
 * Returns the error for a fault in one line of a file. The line is kept in `cause`, because that is the only field of an
 * error that a worker thread passes on.
 */
export function syntaxErrorAt(line: number, message: string): SyntaxError {
  return new SyntaxError(message, { cause: { line } });
}

/** Returns the line of an error from `syntaxErrorAt`; undefined for any other error. */
export function lineOf(error: unknown): number | undefined {
  return (error as { cause?: { line?: number } }).cause?.line;
}

/** Describes why a file could not be read. */
export function problemOf(file: string, error: unknown): Problem {
  return { file, line: lineOf(error), message: explain(error) };
}
