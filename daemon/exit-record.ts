/** Records the task containers from when this machine's engine last stopped them. `workflows/shutdown/` writes it for the daemon. */
import { mkdirSync } from 'node:fs';
import { dirname } from 'node:path';
import type { RecordedExit } from '../domain/orchestration/sessions/interruption.ts';
import { storedList } from '../storage/stored-list.ts';

/** The path is fixed, because the writer must work even if the daemon's settings are invalid. */
const file = '/var/lib/natswarm/container-exits.json';
const list = storedList<RecordedExit>(file);

/** Returns the recorded exits. An unreadable file counts as empty, like a missing one. */
export function readExitRecord(): readonly RecordedExit[] {
  try {
    return list.read();
  } catch {
    return [];
  }
}

export function writeExitRecord(exits: readonly RecordedExit[]): void {
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
  list.write(exits);
}
