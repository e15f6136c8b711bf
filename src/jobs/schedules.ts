import { readFile } from 'node:fs/promises';
import { basename, sep } from 'node:path';
import { Cron } from 'croner';
import { ignoreNotFound } from '../common/errors.ts';
import type { Logger } from '../common/logger.ts';
import { decodeText } from '../common/text.ts';
import { updateText } from '../storage/file-lock.ts';
import type { Files } from '../storage/files.ts';
import { kindOf } from '../terraform/file-kinds.ts';
import type { Jobs } from './jobs.ts';
import { directoryOf, type Schedule, type ScheduleRuns } from './schedule-runs.ts';

/** Starts warm jobs at set times. A time is skipped while the mirror is sealed or the schedule's last job runs. */
export class Schedules {
  private timers: Cron[] = [];

  constructor(
    private readonly files: Files,
    private readonly jobs: Jobs,
    private readonly isSealed: () => boolean,
    private readonly logger: Logger,
    private readonly runs: ScheduleRuns,
  ) {}

  start(schedules: readonly Schedule[]): void {
    this.timers = schedules.map((schedule) => {
      const report = (error: unknown): void => {
        this.logger.error('a scheduled job cannot start', { file: schedule.file, error });
        void this.runs.noteFailedStart(schedule, error);
      };
      return new Cron(schedule.cron, { unref: true, catch: report }, () => this.run(schedule));
    });
  }

  close(): void {
    for (const timer of this.timers) timer.stop();
  }

  private async run(schedule: Schedule): Promise<void> {
    const { file, platforms } = schedule;
    if (this.isSealed()) return void this.logger.info('a scheduled job is skipped: the mirror is sealed', { file });
    const text = decodeText(await readFile(file));
    const directory = directoryOf(schedule);
    if (!(await this.claimMinute(`${directory}/minute`))) return;

    const lastId = await this.files.readText(`${directory}/job`);
    const last = lastId ? await this.jobs.get(lastId).catch(ignoreNotFound) : undefined;
    if (last?.state === 'running')
      return void this.logger.warn('a scheduled job is skipped: the last one still runs', { file });
    const id = await this.jobs.start('warm', { files: [{ path: nameOf(file), text }], platforms });
    await this.files.writeText(`${directory}/job`, id);
    await this.runs.update(); // a short job has ended before its ID was written
  }

  /** Returns true for one of the replicas that ask in the same minute. */
  private async claimMinute(path: string): Promise<boolean> {
    const minute = `${Math.floor(Date.now() / 60_000)}`;
    let isFirst = false;
    await updateText(this.files, path, (last) => {
      isFirst = last !== minute;
      return minute;
    });
    return isFirst;
  }
}

/** Returns the name under which a file is read. mise's `config.toml` would not be recognized without its directory. */
function nameOf(file: string): string {
  const name = basename(file);
  return kindOf(file.replaceAll(sep, '/')) === 'mise' && kindOf(name) !== 'mise' ? `mise.${name}` : name;
}
