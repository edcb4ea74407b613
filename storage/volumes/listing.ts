import { createReadStream } from 'node:fs';

/** A record of a listing (`stage-scripts.ts`). Texts are Latin-1, because a file name need not be valid UTF-8. */
export interface Entry {
  readonly record: string;
  readonly path: string;
  readonly isDirectory: boolean;
  /** A regular file whose times will show any further write. */
  readonly isSettledFile: boolean;
  readonly size: number;
  /** On the disk. */
  readonly bytes: number;
  /** Present if the file has several names. */
  readonly sharedInode: string | undefined;
}

export async function* entriesIn(listing: string): AsyncGenerator<Entry> {
  let rest = '';
  for await (const chunk of createReadStream(listing, 'latin1') as AsyncIterable<string>) {
    const records = (rest + chunk).split('\0');
    rest = records.pop() ?? '';
    yield* records.map(entryOf);
  }
}

function entryOf(record: string): Entry {
  const [key = '', shape = '', ...path] = record.split('\t');
  const [, inode, links, kiB = 0] = key.split(' ');
  return {
    record,
    path: path.join('\t'),
    isDirectory: key === 'd',
    isSettledFile: /^f\d/.test(key) && shape.startsWith('f'),
    size: Number(shape.split(' ')[5] ?? 0),
    bytes: Number(kiB) * 1_024,
    sharedInode: links === '1' ? undefined : inode,
  };
}

export interface Totals {
  readonly count: number;
  readonly bytes: number;
  readonly largest: Entry | undefined;
}

export async function totalsOf(listing: string): Promise<Totals> {
  let [count, bytes] = [0, 0];
  let largest: Entry | undefined;
  for await (const entry of entriesIn(listing)) {
    count += 1;
    bytes += entry.bytes;
    if (entry.size > (largest?.size ?? 0)) largest = entry;
  }
  return { count, bytes, largest };
}
