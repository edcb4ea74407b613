import { existsSync, readFileSync } from 'node:fs';
import type { StoredList } from '../actors/agent/ports/agent.ts';
import writeFileAtomic from 'write-file-atomic';

/** Keeps in a file what the engine does not remember. */
export const storedList = <T>(file: string): StoredList<T> => ({
  read: () => (existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as T[]) : []),
  write: (items) => writeFileAtomic.sync(file, `${JSON.stringify(items)}\n`, { mode: 0o600 }),
});
