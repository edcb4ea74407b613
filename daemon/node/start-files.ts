import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { mkdir, readFile } from 'node:fs/promises';
import {
  type StartFile,
  type SeenDisksFile,
  type StartDisk,
  type StartInStore,
  Starts,
} from '../../actors/node/manager/start-check/starts.ts';
import { replaceFile } from '../../bus/durable-file.ts';
import type { DiskMark } from '../../domain/managers/membership/starts.ts';
import type { NodeFiles } from './node-files.ts';

export const newStartId = (): string => randomBytes(8).toString('hex');
export const startsIn = (files: NodeFiles): Starts => new Starts(startDisk(files), newStartId);

/**
 * Stores the start history of this manager's server, in `starts.json` and in each store. The start check compares it with what the
 * other managers have seen, to detect a disk that was rolled back.
 */
export function startDisk(files: NodeFiles): StartDisk {
  const pathIn = (generation: number, name: string): string =>
    files.path('store', String(generation), name);
  return {
    readStartFile: () => readJson<StartFile>(files.path('starts.json')),
    writeStartFile: (starts) =>
      replaceFile(files.path('starts.json'), `${JSON.stringify(starts, undefined, 2)}\n`),
    hasStore: (generation) => existsSync(pathIn(generation, 'incarnation')),
    async readFromStore(generation) {
      const path = pathIn(generation, 'start.json');
      return existsSync(path)
        ? (JSON.parse(await readFile(path, 'utf8')) as StartInStore)
        : undefined;
    },
    async writeInStore(generation, start) {
      await mkdir(files.path('store', String(generation)), { recursive: true, mode: 0o700 });
      await replaceFile(pathIn(generation, 'start.json'), `${JSON.stringify(start)}\n`);
    },
  };
}

/** Stores, in `seen.json`, the newest state of each other manager's disk that this manager has seen. */
export const seenFile = (files: NodeFiles): SeenDisksFile => ({
  read: () =>
    new Map(Object.entries(readJson<Record<string, DiskMark>>(files.path('seen.json')) ?? {})),
  async write(seen) {
    const text = JSON.stringify(Object.fromEntries(seen), undefined, 2);
    await replaceFile(files.path('seen.json'), `${text}\n`);
  },
});

/** Reads a JSON file, or returns undefined if it is missing. */
const readJson = <T>(file: string): T | undefined =>
  existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as T) : undefined;
