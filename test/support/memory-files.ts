import { hash } from 'node:crypto';
import { posix } from 'node:path';
import { LarderError } from '../../src/common/errors.ts';
import type { Files } from '../../src/storage/files.ts';

/** Texts in memory with tags, as in a bucket, for tests with a fake clock. */
export class MemoryFiles implements Files {
  texts = new Map<string, string>();
  /** Paths that cannot be read. The empty one stands for all. */
  readonly failing = new Set<string>();
  isFull = false;
  /** The paths whose bytes were sent. */
  readonly sent: string[] = [];

  async readText(path: string) {
    return (await this.readTagged(path, undefined))?.text;
  }

  async readTagged(path: string, known) {
    this.check(path);
    const text = this.texts.get(path);
    if (text === undefined) return undefined;
    if (known?.tag === hash('md5', text)) return known;
    this.sent.push(path);
    return { text, tag: hash('md5', text) };
  }

  async listTags(directory: string) {
    this.check('');
    const inside = [...this.texts].filter(([path]) => posix.dirname(path) === directory);
    return new Map(inside.map(([path, text]) => [path, hash('md5', text)]));
  }

  async list(directory: string) {
    return [...(await this.listTags(directory)).keys()].map((path) => posix.basename(path));
  }

  async *walk(directory: string) {
    this.check('');
    for (const [path, text] of [...this.texts].sort()) {
      if (path.startsWith(`${directory}/`)) yield { path, size: text.length, modifiedAt: 1, tag: hash('md5', text) };
    }
  }

  async size(path: string) {
    this.check('');
    return this.texts.get(path)?.length;
  }

  async writeText(path: string, text: string) {
    this.check('');
    if (this.isFull) throw new LarderError('STORAGE', 'storage failed: ENOSPC');
    this.texts.set(path, text);
  }

  async createText(path: string, text: string) {
    if (!this.texts.has(path)) await this.writeText(path, text);
    return this.texts.get(path) ?? text;
  }

  async remove(path: string) {
    this.texts.delete(path);
  }

  open = (): never => {
    throw new Error('only texts are kept');
  };
  add = this.open;
  move = this.open;

  private check(path: string): void {
    if (this.failing.has('') || this.failing.has(path)) throw new LarderError('STORAGE', 'storage failed: EIO');
  }
}
