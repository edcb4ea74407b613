import { createInterface } from 'node:readline';
import { linesOf } from '../../lib/lines.ts';
import type { Launched } from './programs.ts';

/**
 * Matches the errors at which opening a repository gives up: a missing bucket, or a retry delay of 6 s or more. restic itself retries for
 * 15 minutes, even if the bucket does not exist or the login is wrong.
 */
export const fatalOpenError = /bucket does not exist|retrying after ([6-9]|\d\d)[\d.]*s: .*\n/;

/**
 * Matches the errors of storage that is full or forbids writes, where retries do not help. SeaweedFS calls its quota an internal error,
 * which restic's S3 client reports only after ten attempts. Other errors may be temporary. The numbers 403 and 507 match only as an HTTP
 * status: not as part of a duration, an address or a name, nor as a number of bytes.
 */
export const unwritable =
  /Save\(.*(?:read-only|no space left|quota|cap exceeded|insufficient storage|storage.*full|free drive threshold|an internal error|access ?denied|[ (](?:403|507)(?![^\s:,)]| bytes)).*\n/i;
/** Matches the HTTP status 403 in an error message. */
export const forbidden = /[ (]403(?![^\s:,)]| bytes)/;

export interface ListedSnapshot {
  readonly id: string;
  readonly time: string;
  readonly tags?: readonly string[];
  readonly summary?: {
    readonly total_bytes_processed: number;
    readonly total_files_processed: number;
  };
}

/** Extracts the message from restic's stderr, without JSON, Go's stack trace and all retries but the last. */
export function resticErrorMessage(stderr: string): string {
  const message = stderr
    .replaceAll(
      /\{"message_type":.*?"message":("(?:[^"\\]|\\.)*")[^{]*\}/g,
      (_, text: string) => JSON.parse(text) as string,
    )
    .replaceAll(/ \S+ \S+\.(go|s):\d+/g, '')
    .replace(/(?<=^restic failed: ).*retrying after \S+ /, '')
    .replaceAll(/\s+/g, ' ');
  return message.includes('unknown authority')
    ? `${message}. Append the PEM certificate of the CA to the secret`
    : message;
}

/** The regular files of a snapshot, compared with those at the same paths in its parent. */
export interface FileCounts {
  readonly added: number;
  readonly changed: number;
  /** The files with the same content as in the parent. */
  readonly unmodified: number;
}

export interface Summary {
  readonly id: string;
  readonly files: FileCounts;
}

/** Reads the messages of `backup --json`. Resolves with undefined if restic has stored no snapshot. */
export async function summaryOf(
  { stdout }: Launched,
  onProgress: () => void,
): Promise<Summary | undefined> {
  let summary: Summary | undefined;
  let lastCounters = '';
  for await (const line of createInterface({ input: stdout })) {
    const id = /"snapshot_id":"(\w+)"/.exec(line)?.[1];
    const count = (kind: string): number => Number(line.match(`"files_${kind}":(\\d+)`)?.[1]);
    if (id !== undefined) {
      const files = {
        added: count('new'),
        changed: count('changed'),
        unmodified: count('unmodified'),
      };
      summary = { id, files };
    }
    // restic repeats its status even while it is stalled, so only changed counters count as progress.
    const counters =
      line.match(/"(total_files|files_done|bytes_done)":\d+/g)?.join() ?? lastCounters;
    if (counters !== lastCounters) onProgress();
    lastCounters = counters;
  }
  return summary;
}

/** Reads the messages of `restore --json`. */
export async function followRestore(
  { stdout }: Launched,
  onProgress: (bytes: number) => void,
): Promise<void> {
  for await (const line of createInterface({ input: stdout })) {
    const bytes = /"bytes_restored":(\d+)/.exec(line)?.[1];
    if (bytes !== undefined) onProgress(Number(bytes));
  }
}

/** A regular file of a snapshot, with the attributes that it had when restic opened it. */
export interface StoredFile {
  readonly path: string;
  readonly ctime: string;
  readonly size?: number;
  readonly inode?: number;
}

/** Reads the messages of `ls --json`. */
export async function* storedFilesOf(
  { stdout, done }: Launched,
  onProgress: () => void,
): AsyncGenerator<StoredFile> {
  for await (const line of linesOf(stdout)) {
    const node = JSON.parse(line) as StoredFile & { readonly type?: string };
    onProgress();
    if (node.type === 'file') yield node;
  }
  await done;
}
