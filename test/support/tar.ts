import { Header, Pax } from 'tar';

export interface TarEntry {
  path: string;
  type?: string;
  linkpath?: string;
  content?: string | Buffer;
  /** What the header claims; by default the size of the content. */
  size?: number;
}

/** Makes the blocks of one entry, with an extended header if its names need one. */
export function tarEntry({ content = '', ...fields }: TarEntry): Buffer {
  const body = Buffer.from(content);
  const block = Buffer.alloc(512);
  const isLong = fields.path.length > 99 || (fields.linkpath ?? '').length > 99;
  const short = isLong ? { path: 'long', linkpath: fields.linkpath && 'long' } : {};
  new Header({ type: 'File', mode: 0o644, size: body.length, mtime: new Date(0), ...fields, ...short }).encode(block);
  const extended = isLong ? [new Pax({ path: fields.path, linkpath: fields.linkpath }).encode()] : [];
  return Buffer.concat([...extended, block, body, Buffer.alloc(-body.length & 511)]);
}

export function tar(entries: TarEntry[]): Buffer {
  return Buffer.concat([...entries.map(tarEntry), Buffer.alloc(1024)]);
}
