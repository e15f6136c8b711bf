import type { SpawnOptions } from 'node:child_process';
import { expect } from 'vitest';
import { start } from '../test/support/resources.ts';

/** Runs a shell script, which has to succeed. Returns what it prints. */
export async function shell(script: string, args: string[] = [], options: SpawnOptions = {}): Promise<string> {
  const { exited, output } = start('sh', ['-ec', script, 'sh', ...args], { timeout: 600_000, ...options });
  expect(await exited, output()).toBe(0);
  return output();
}
