import type { Platform } from '../address/address.ts';
import { shellWord } from '../common/text.ts';

/** Collects the lock files that work, but lack the `h1:` hash with which `init` accepts a provider that is unpacked already. */
export class SlowLockFiles {
  private readonly files = new Set<string>();
  private readonly platforms = new Set<Platform>();

  add(file: string, platform: Platform): void {
    this.files.add(file);
    this.platforms.add(platform);
  }

  /** One note with the command that completes all of them; none when no file lacks a hash. */
  get notes(): string[] {
    if (this.files.size === 0) return [];
    const platforms = [...this.platforms].sort();
    const options = platforms.map((platform) => `--platform ${platform}`).join(' ');
    const command = `larder lock --fetch ${options} ${[...this.files].sort().map(shellWord).join(' ')}`;
    return [
      `some providers have no h1: hash for ${platforms.join(', ')} in their lock file, so setup.sh --providers cannot link them. To make init fast, run this and commit the result: ${command}`,
    ];
  }
}
