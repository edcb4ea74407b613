import { createInterface } from 'node:readline';
import type { Launched } from './programs.ts';

/** Leaves the message of restic's error output: without JSON, Go's stack trace and all retries but the last. */
export function readable(said: string): string {
  const message = said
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

/** Reads the messages of `backup --json`. */
export async function snapshotIdOf({ stdout }: Launched, onProgress: () => void): Promise<string> {
  let id = '';
  let amount = '';
  for await (const line of createInterface({ input: stdout })) {
    id = /"snapshot_id":"(\w+)"/.exec(line)?.[1] ?? id;
    const next = line.match(/"(total_files|files_done|bytes_done)":\d+/g)?.join() ?? amount;
    if (next !== amount) onProgress();
    amount = next;
  }
  return id;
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

/** Reads the messages of `diff --json`. Rejects if they are incomplete. */
export async function firstAddition({ stdout }: Launched): Promise<string | undefined> {
  let first: string | undefined;
  let isComplete = false;
  for await (const line of createInterface({ input: stdout })) {
    const { message_type: type, modifier, path } = JSON.parse(line) as Record<string, string>;
    if (type === 'change' && modifier !== '-') first ??= path;
    isComplete ||= type === 'statistics';
  }
  if (!isComplete) throw new Error('restic has not compared the snapshots');
  return first;
}
