import { createReadStream, createWriteStream } from 'node:fs';
import { pipeline } from 'node:stream/promises';

/* Reads and writes the file lists of `stage-scripts.ts`. Texts are Latin-1, because a file name need not be valid UTF-8. */

/** One parsed record of a list. A record is `VERSION \t DETAIL \t PATH`, and ends with a NUL byte in the file. */
export interface Entry {
  readonly record: string;
  /** One state of one inode: its type, mode, user, group, modification time, size, device, number and change time, separated by spaces. */
  readonly version: string;
  /** The disk space in KiB in a listing of the volume. In a list of copies, it is the path of the copy. */
  readonly detail: string;
  readonly path: string;
  /** A regular file. */
  readonly isFile: boolean;
  readonly size: number;
  readonly inode: number;
  /** The inode's change time in seconds, with ten decimals. */
  readonly changedAt: string;
}

export const writeRecords = (list: string, records: AsyncIterable<string>): Promise<void> =>
  pipeline(
    async function* () {
      for await (const record of records) yield `${record}\0`;
    },
    createWriteStream(list, 'latin1'),
  );

export async function* recordsIn(list: string): AsyncGenerator<string> {
  let rest = '';
  for await (const chunk of createReadStream(list, 'latin1') as AsyncIterable<string>) {
    const records = (rest + chunk).split('\0');
    rest = records.pop() ?? '';
    yield* records;
  }
}

export async function* entriesIn(list: string): AsyncGenerator<Entry> {
  for await (const record of recordsIn(list)) yield entryOf(record);
}

export function entryOf(record: string): Entry {
  const [version = '', detail = '', ...path] = record.split('\t');
  const [size, , inode, changedAt = ''] = version.split(' ').slice(5);
  return {
    record,
    version,
    detail,
    path: path.join('\t'),
    isFile: version.startsWith('f'),
    size: Number(size),
    inode: Number(inode),
    changedAt,
  };
}

/** Decodes a Latin-1 path as UTF-8. Each invalid sequence becomes U+FFFD. */
export const decoded = (path: string): string => Buffer.from(path, 'latin1').toString();

export interface Totals {
  readonly count: number;
  /** The disk space of all entries. */
  readonly bytes: number;
  /** The disk space of the regular files. */
  readonly fileBytes: number;
  readonly largestFile: Entry | undefined;
}

export async function totalsOf(list: string): Promise<Totals> {
  let [count, bytes, fileBytes] = [0, 0, 0];
  let largestFile: Entry | undefined;
  for await (const entry of entriesIn(list)) {
    count += 1;
    const diskBytes = Number(entry.detail) * 1_024;
    bytes += diskBytes;
    if (!entry.isFile) continue;
    fileBytes += diskBytes;
    if (entry.size > (largestFile?.size ?? 0)) largestFile = entry;
  }
  return { count, bytes, fileBytes, largestFile };
}
