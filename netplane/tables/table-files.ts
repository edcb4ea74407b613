import {
  appendFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import type { TableChange } from '../../domain/model/network-rows.ts';

const suffix = '.table';
/** Number of changes after which a small table is written again; a large one when there are as many changes as rows. */
const changesMin = 1_000;

/**
 * Tables on the disk, one file each: a whole table, then its changes, one JSON text per line. They are written before the
 * machine is changed. Synchronous: a line costs less than a turn of the event loop, and keeps its order.
 */
export class TableFiles {
  readonly #dir: string;
  readonly #changes = new Map<string, number>();

  /** Creates the folder `dir`. It need not survive a reboot, which stops all containers. */
  constructor(dir: string) {
    this.#dir = dir;
    mkdirSync(dir, { recursive: true, mode: 0o700 });
  }

  read(): readonly TableChange[] {
    const files = readdirSync(this.#dir).filter((name) => name.endsWith(suffix));
    return files.flatMap((name) => changesIn(readFileSync(join(this.#dir, name), 'utf8')));
  }

  /** Appends a change to its table's file, or rewrites the file from `table`, which already includes the change. */
  add(change: TableChange, table: { readonly size: number; whole(): TableChange }): void {
    const { networkId, isWhole } = change;
    // A file that this process has not written yet is rewritten rather than appended to.
    const count = this.#changes.get(networkId) ?? Number.POSITIVE_INFINITY;
    try {
      if (!isWhole && count < Math.max(changesMin, table.size)) {
        appendFileSync(this.#file(networkId), `${JSON.stringify(change)}\n`);
        this.#changes.set(networkId, count + 1);
      } else this.#write(table.whole());
    } catch {
      // the disk is full: after a restart the leader must send the table, as to a new node
      this.remove(networkId);
    }
  }

  remove(networkId: string): void {
    this.#changes.delete(networkId);
    try {
      rmSync(this.#file(networkId), { force: true });
    } catch {
      // the disk cannot be written: the next daemon compares the file with the leader's tables
    }
  }

  removeAll(): void {
    rmSync(this.#dir, { recursive: true, force: true });
  }

  #write(change: TableChange): void {
    const file = this.#file(change.networkId);
    writeFileSync(`${file}.new`, `${JSON.stringify(change)}\n`, { mode: 0o600 });
    renameSync(`${file}.new`, file);
    this.#changes.set(change.networkId, 0);
  }

  #file(networkId: string): string {
    return join(this.#dir, `${networkId}${suffix}`);
  }
}

/** Reads up to the first incomplete line: the daemon ended while it was written. */
function changesIn(text: string): readonly TableChange[] {
  const changes: TableChange[] = [];
  for (const line of text.split('\n').slice(0, -1)) {
    try {
      changes.push(JSON.parse(line) as TableChange);
    } catch {
      break;
    }
  }
  return changes[0]?.isWhole === true ? changes : [];
}
