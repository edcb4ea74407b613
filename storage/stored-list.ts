import { existsSync, readFileSync } from 'node:fs';
import * as v from 'valibot';
import writeFileAtomic from 'write-file-atomic';
import type { StoredList } from '../actors/agent/ports/agent.ts';

const listSchema = v.pipe(v.string(), v.parseJson(), v.array(v.record(v.string(), v.string())));

/** Returns a list of string records that is stored in a JSON file. A missing file counts as empty; reading a damaged one throws. */
export const storedList = <T>(file: string): StoredList<T> => ({
  read() {
    if (!existsSync(file)) return [];
    const { success, output } = v.safeParse(listSchema, readFileSync(file, 'utf8'));
    if (!success) throw new Error(`${file} is damaged: repair or remove it`);
    return output as T[];
  },
  write: (items) => writeFileAtomic.sync(file, `${JSON.stringify(items)}\n`, { mode: 0o600 }),
});
