import * as z from 'zod';
import { parseDisposable } from '../common/json.ts';
import type { Files } from '../storage/files.ts';
import type { Needs } from '../terraform/needs.ts';

const DIRECTORY = 'state/jobs/needs';

/** The request was validated before it was stored. */
const storedSchema = z.looseObject({});

/**
 * Reduces a request to what it needs, with the field `recorded` and without the text of any file.
 * @param addresses what its sender may read; by default everything
 */
export type RecordNeeds = (request: Needs, signal: AbortSignal, addresses?: readonly string[]) => Promise<Needs>;

/**
 * Stores what each job needs until nothing is left to retry, so that any replica can continue or repeat the job. The files
 * of a request may hold secrets, so they never get into the store.
 */
export class KeptNeeds {
  /** The jobs whose needs have been read and hold no files. */
  private clean = new Set<string>();

  constructor(
    private readonly files: Files,
    private readonly record: RecordNeeds,
  ) {}

  async write(id: string, request: Needs, signal: AbortSignal, addresses?: readonly string[]): Promise<void> {
    const needs = isRequest(request) ? await this.record(request, signal, addresses) : request;
    await this.files.writeText(needsPath(id), JSON.stringify(needs));
  }

  /** Returns undefined when the file is missing or damaged. A job of an earlier release still has its whole request. */
  async read(id: string): Promise<Needs | undefined> {
    return parseDisposable(storedSchema, await this.files.readText(needsPath(id)));
  }

  async has(id: string): Promise<boolean> {
    return (await this.files.size(needsPath(id))) !== undefined;
  }

  remove(id: string): Promise<void> {
    return this.files.remove(needsPath(id));
  }

  /** Replaces the requests that earlier releases have stored by their needs. Replicas of 0.4 may store more at any time. */
  async reduceRequests(isRunning: (id: string) => Promise<boolean>, signal: AbortSignal): Promise<void> {
    const ids = (await this.files.list(DIRECTORY)).map((name) => name.replace(/\.json$/, ''));
    this.clean = new Set(ids.filter((id) => this.clean.has(id)));
    for (const id of ids) {
      if (this.clean.has(id) || (await isRunning(id))) continue;
      const stored = await this.read(id);
      if (!stored) await this.remove(id);
      else if (isRequest(stored)) await this.write(id, stored, signal).catch(() => this.giveUp(id, signal));
      this.clean.add(id);
    }
  }

  /** A request that cannot be reduced is removed, which ends only the retries of its job. */
  private async giveUp(id: string, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    await this.remove(id);
  }
}

/** Tells a request from needs that have been recorded. A verify job has neither. */
export function isRequest(needs: Needs): boolean {
  return !('recorded' in needs) && Object.values(needs).some((value) => value !== undefined);
}

export function needsPath(id: string): string {
  return `${DIRECTORY}/${id}.json`;
}
