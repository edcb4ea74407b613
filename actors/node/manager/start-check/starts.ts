import { placedManagers } from '../../../../domain/managers/membership/form.ts';
import {
  type DiskMark,
  laterMark,
  type Start,
  startsRetained,
} from '../../../../domain/managers/membership/starts.ts';
import type { View } from '../../../../domain/store/view.ts';
import { Queue, Rounds } from '../../../../lib/async.ts';

// The bookkeeping with which the start check detects a rolled-back disk. A "start" is one numbered launch of a manager's nats-server,
// and a "mark" is the latest start and record that is known of another manager. A "hold" prevents the server from starting.
// Starts are stored twice: inside the JetStream store, and in the start file beside it.

/** The marks of the other managers, by node ID. */
export type SeenMarks = ReadonlyMap<string, DiskMark>;

export interface SeenDisksFile {
  read(): SeenMarks;
  /** Replaces the stored marks. They are durable when the promise resolves. */
  write(seen: SeenMarks): Promise<void>;
}

/** The newest known states of other managers' disks; stored on this one's disk. */
export class SeenDisks {
  readonly #file: SeenDisksFile;
  #seen: SeenMarks;
  #written: SeenMarks;
  readonly #writes = new Rounds(() => this.#write());

  constructor(file: SeenDisksFile) {
    this.#file = file;
    this.#seen = file.read();
    this.#written = this.#seen;
  }

  of(nodeId: string): DiskMark | undefined {
    return this.#seen.get(nodeId);
  }

  /** Records a manager's mark if it is later than the known one. It is written to the disk by the next `flush`. */
  note(nodeId: string, reported: DiskMark): void {
    const before = this.#seen.get(nodeId);
    const mark = laterMark(before, reported);
    if (mark !== before) this.#seen = new Map(this.#seen).set(nodeId, mark);
  }
  /** Records that a manager's journal of this generation is on its disk up to `kept`, whichever start wrote it. */
  notePersisted(nodeId: string, generation: number, kept: number): void {
    const mark = this.#seen.get(nodeId);
    if (mark !== undefined) this.note(nodeId, { ...mark, kept, generation });
  }
  /** Takes the last start of each other manager from the state, and drops nodes that are no longer managers. */
  noteStarts(view: View, ownId: string): void {
    const placed = placedManagers(view);
    for (const { id, manager } of placed)
      if (manager.start !== undefined && id !== ownId) this.note(id, { ...manager.start, kept: 0 });
    this.keepOnly(new Set(placed.map(({ id }) => id)));
  }

  /** Drops all managers but these. */
  keepOnly(nodeIds: ReadonlySet<string>): void {
    const remaining = [...this.#seen].filter(([nodeId]) => nodeIds.has(nodeId));
    if (remaining.length < this.#seen.size) this.#seen = new Map(remaining);
  }

  /** Drops all marks, also on the disk. They came with a state that is no longer used, so they may not match the cluster's history. */
  forget(): Promise<void> {
    this.#seen = new Map();
    return this.flush();
  }

  /** Resolves when all marks are on this disk. */
  flush(): Promise<void> {
    return this.#writes.next();
  }

  async #write(): Promise<void> {
    const seen = this.#seen;
    if (seen === this.#written) return;
    await this.#file.write(seen);
    this.#written = seen;
  }
}

/** Why a manager's server must not be started with what is on its disk. */
export interface StartHold {
  /** `older`: the disk was rolled back. `contradiction`: the manager's journal has diverged from the log, and an operator must decide. */
  readonly kind: 'older' | 'contradiction';
  readonly why: string;
  /** The highest manager count that this manager or a responding manager knows of. */
  readonly managers?: number;
}
/** A state that was archived instead of being used: the reason, and its directory. */
export interface ArchivedState {
  readonly why: string;
  readonly dir: string;
}

/** Returns the message for users about a manager whose state has diverged. */
export const divergenceMessage = (why: string): string =>
  `This manager's state has diverged from the other managers: ${why}. ` +
  'It stays inactive until you run one of these on its host: "natswarm follow" to archive its state and adopt theirs, ' +
  'or "docker swarm init --force-new-cluster" to recover the swarm from its state.';
/** Returns the message for users about a manager whose state was archived. */
export const archivedMessage = ({ why, dir }: ArchivedState): string =>
  `This manager's local state was archived: ${why}. It was moved to ${dir} in the state directory.`;
export const resyncMessage =
  'The manager is resynchronizing from its peers, which requires a quorum.';

/**
 * The content of the start file, which lies beside the JetStream store. `step` distinguishes states of the store within one start. It
 * is written into the store first and into this file second, so a store that is behind the file is an old copy.
 */
export interface StartFile {
  /** The most recent starts. Empty after the state was archived. */
  readonly starts: readonly Start[];
  /** The number of the latest start. It survives when `starts` is cleared. */
  readonly count: number;
  readonly step: number;
  readonly hold?: StartHold | undefined;
  /** Set after the state was archived ("set aside"), until the manager has the cluster's state again. */
  readonly aside?: ArchivedState | undefined;
}
/** The latest start and its step, as recorded inside the JetStream store. */
export type StartInStore = Start & { readonly step: number };

/**
 * Returns the start file for a manager that becomes a worker. The count is kept, so that start numbers continue after a later promotion.
 * A delayed announcement of an old start may reach another manager after that promotion, and must not look newer than the new disk.
 */
export const startFileAfterDemotion = ({ count }: StartFile): StartFile => ({
  starts: [],
  count,
  step: 0,
});

/** The two places where starts are stored. What is written is durable when the promise resolves. */
export interface StartDisk {
  /** Reads the start file. Returns undefined if no start was counted yet. */
  readStartFile(): StartFile | undefined;
  writeStartFile(startFile: StartFile): Promise<void>;
  /** Reports whether the generation has a JetStream store. Without one, there is nothing that could be rolled back. */
  hasStore(generation: number): boolean;
  readFromStore(generation: number): Promise<StartInStore | undefined>;
  writeInStore(generation: number, start: StartInStore): Promise<void>;
}

const none: StartFile = { starts: [], count: 0, step: 0 };
const storeIsOlder = 'the JetStream store is older than the rest of the state directory';

/** Counts the starts of this manager's server, both in its JetStream store and in the start file. */
export class Starts {
  readonly #disk: StartDisk;
  readonly #newId: () => string;
  #startFile: StartFile | undefined;
  readonly #writes = new Queue();

  /** `newId` must return a unique hexadecimal ID for each start. */
  constructor(disk: StartDisk, newId: () => string) {
    this.#disk = disk;
    this.#newId = newId;
  }

  get starts(): readonly Start[] {
    return this.#read().starts;
  }
  get hold(): StartHold | undefined {
    return this.#read().hold;
  }
  get archivedState(): ArchivedState | undefined {
    return this.#read().aside;
  }
  hasStore(generation: number): boolean {
    return this.#disk.hasStore(generation);
  }

  /**
   * Counts a start of this generation's server, durably. Resolves with whether it is the first one, which it also is after the state was
   * archived. If the store is older than the start file and must not be used, it resolves with that reason instead.
   * @param above the start's number must be greater
   */
  begin(
    generation: number,
    above = 0,
  ): Promise<{ readonly fresh: boolean } | { readonly older: string }> {
    return this.#change(async (startFile) => {
      const older = this.hasStore(generation)
        ? staleStoreReason(startFile, await this.#disk.readFromStore(generation))
        : undefined;
      if (older !== undefined) return { older };
      const start = { number: Math.max(startFile.count, above) + 1, id: this.#newId() };
      const starts = [...startFile.starts, start].slice(-startsRetained);
      await this.#write(generation, { ...startFile, starts, count: start.number, step: 0 }, start);
      return { fresh: startFile.starts.length === 0 };
    });
  }

  /** Advances the step counter, so that earlier copies of the store count as stale. Called after the store changed or its server exited. */
  step(generation: number): Promise<void> {
    return this.#change(async (startFile) => {
      const start = startFile.starts.at(-1);
      // The store may have been archived, or its generation left.
      if (start === undefined || !this.hasStore(generation)) return;
      await this.#write(generation, { ...startFile, step: startFile.step + 1 }, start);
    });
  }

  /** Stores a hold, which prevents the server from starting. Passing undefined removes the hold. */
  setHold(hold: StartHold | undefined): Promise<void> {
    return this.#change((startFile) => this.#writeStartFile({ ...startFile, hold }));
  }

  /** Records that the state was archived, and clears the start history and the hold. */
  markArchived(aside: ArchivedState): Promise<void> {
    return this.#change((startFile) =>
      this.#writeStartFile({ ...startFile, starts: [], hold: undefined, aside }),
    );
  }
  /** Clears the record of the archived state, once the manager has the cluster's state again. */
  clearArchived(): Promise<void> {
    return this.#change((startFile) => this.#writeStartFile({ ...startFile, aside: undefined }));
  }

  #change<T>(work: (startFile: StartFile) => Promise<T>): Promise<T> {
    return this.#writes.run(() => work(this.#read()));
  }

  async #write(generation: number, startFile: StartFile, start: Start): Promise<void> {
    await this.#disk.writeInStore(generation, { ...start, step: startFile.step });
    await this.#writeStartFile(startFile);
  }
  async #writeStartFile(startFile: StartFile): Promise<void> {
    await this.#disk.writeStartFile(startFile);
    this.#startFile = startFile;
  }
  #read(): StartFile {
    return (this.#startFile ??= this.#disk.readStartFile() ?? none);
  }
}

/** Returns why the store is stale, or undefined if it is not. The store is written first, so a current one is never behind the file. */
function staleStoreReason(
  { starts, step }: StartFile,
  inStore: StartInStore | undefined,
): string | undefined {
  const last = starts.at(-1);
  // No start is recorded, for example because an earlier version did not count them.
  if (last === undefined) return undefined;
  if (inStore === undefined || inStore.number < last.number) return storeIsOlder;
  if (inStore.number > last.number) return undefined;
  return inStore.id !== last.id || inStore.step < step ? storeIsOlder : undefined;
}
