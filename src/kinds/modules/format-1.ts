/** Reads what 0.1 wrote beside packages. Its stores and its exports have the same records. */

import * as z from 'zod';
import type { Module } from '../../address/address.ts';
import type { Version } from '../../address/version.ts';
import { parseDisposable } from '../../common/json.ts';
import { claimSchema } from '../../transfer/format-1.ts';
import type { ExportedVersion } from './record.ts';

/** `VERSION.json` of a module. */
export const packageRecordSchema = claimSchema.required({ sha256: true }).extend({ subdir: z.string() }).loose();

/** Returns undefined unless the text is the record of a module in 0.1. */
export function upgradeModuleRecord(text: string, { path }: Module, version: Version): ExportedVersion | undefined {
  const old = parseDisposable(packageRecordSchema, text);
  return old && { package: `${path}/${version}`, subdir: old.subdir, sha256: old.sha256, anyCase: true };
}
