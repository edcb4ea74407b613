import { placedManagers } from '../../../../domain/members/form.ts';
import {
  type DiskMark,
  laterMark,
  type Start,
  startsKept,
} from '../../../../domain/members/starts.ts';
import type { View } from '../../../../domain/store/view.ts';
import { Queue, Rounds } from '../../../../lib/async.ts';

export type SeenMarks = ReadonlyMap<string, DiskMark>;

export interface SeenDisksFile {
  read(): SeenMarks;
  /** Durable when the promise resolves. */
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

  /** Not on this disk before `flush`. */
  note(nodeId: string, told: DiskMark): void {
    const before = this.#seen.get(nodeId);
    const mark = laterMark(before, told);
    if (mark !== before) this.#seen = new Map(this.#seen).set(nodeId, mark);
  }
  /** That manager's journal of this generation is on its disk up to here, whichever start wrote it. */
  noteKept(nodeId: string, generation: number, kept: number): void {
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
    const kept = [...this.#seen].filter(([nodeId]) => nodeIds.has(nodeId));
    if (kept.length < this.#seen.size) this.#seen = new Map(kept);
  }

  /** Drops all marks: they came with a state that is no longer used, and may belong to no history. */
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
  /** Others have seen more of this disk; or its journal and the log contradict each other, and somebody must decide. */
  readonly kind: 'older' | 'contradiction';
  readonly why: string;
  /** How many there are, as far as anybody knows. */
  readonly managers?: number;
}
/** A state that was not used: why, and where it is now. */
export interface Aside {
  readonly why: string;
  readonly dir: string;
}

/** The explanation for users. */
export const contradicted = (why: string): string =>
  `This manager's state has diverged from the other managers: ${why}. ` +
  'It stays inactive until you run one of these on its host: "natswarm follow" to archive its state and adopt theirs, ' +
  'or "docker swarm init --force-new-cluster" to recover the swarm from its state.';
export const rolledBack = ({ why, dir }: Aside): string =>
  `This manager's local state was archived: ${why}. It was moved to ${dir} in the state directory.`;
export const beingMadeAnew =
  'The manager is resynchronizing from its peers, which requires a quorum.';

/**
 * What lies beside the store. `step` tells two states of the store within one start apart. It is written into the store
 * first, and then beside it: a store that is behind is an old copy.
 */
export interface KeptStarts {
  /** None of a disk that was set aside. */
  readonly starts: readonly Start[];
  /** The number of the last start of all. */
  readonly count: number;
  readonly step: number;
  readonly hold?: StartHold | undefined;
  readonly aside?: Aside | undefined;
}
export type StartInStore = Start & { readonly step: number };

/**
 * Of a manager that becomes a worker. When it is one again its numbers go on: what it said of a start before may reach
 * another manager only then, and must not look like more than its new disk has.
 */
export const startsOver = ({ count }: KeptStarts): KeptStarts => ({ starts: [], count, step: 0 });

/** Where the starts are on the disk. What is written is durable when the promise resolves. */
export interface StartDisk {
  /** Undefined where nothing was counted yet. */
  beside(): KeptStarts | undefined;
  writeBeside(kept: KeptStarts): Promise<void>;
  /** Whether the generation has a store: without one there is nothing that could be older. */
  hasStore(generation: number): boolean;
  inStore(generation: number): Promise<StartInStore | undefined>;
  writeInStore(generation: number, start: StartInStore): Promise<void>;
}

const none: KeptStarts = { starts: [], count: 0, step: 0 };
const storeIsOlder = 'the JetStream store is older than the rest of the state directory';

/** How often this manager's server was started, on its disk twice: in its store, and beside it. */
export class Starts {
  readonly #disk: StartDisk;
  readonly #newId: () => string;
  #kept: KeptStarts | undefined;
  readonly #writes = new Queue();

  /** @param newId hexadecimal; no two starts have the same */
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
  get aside(): Aside | undefined {
    return this.#read().aside;
  }
  hasStore(generation: number): boolean {
    return this.#disk.hasStore(generation);
  }

  /**
   * Counts a start of this generation's server, durably. Resolves with whether it is the first one (also after a disk was set
   * aside), or with the reason why the store must not be used: it is older than the files beside it.
   * @param above the start's number must be greater
   */
  begin(
    generation: number,
    above = 0,
  ): Promise<{ readonly fresh: boolean } | { readonly older: string }> {
    return this.#change(async (kept) => {
      const older = this.hasStore(generation)
        ? storeTrouble(kept, await this.#disk.inStore(generation))
        : undefined;
      if (older !== undefined) return { older };
      const start = { number: Math.max(kept.count, above) + 1, id: this.#newId() };
      const starts = [...kept.starts, start].slice(-startsKept);
      await this.#write(generation, { ...kept, starts, count: start.number, step: 0 }, start);
      return { fresh: kept.starts.length === 0 };
    });
  }

  /** The store has changed, or its server has ended: an earlier copy is out of date from now on. */
  step(generation: number): Promise<void> {
    return this.#change(async (kept) => {
      const start = kept.starts.at(-1);
      // it may have been set aside, or left
      if (start === undefined || !this.hasStore(generation)) return;
      await this.#write(generation, { ...kept, step: kept.step + 1 }, start);
    });
  }

  /** Prevents the start of the server until the hold is removed. */
  setHold(hold: StartHold | undefined): Promise<void> {
    return this.#change((kept) => this.#writeBeside({ ...kept, hold }));
  }

  /** A state was set aside: what this manager is asked for from now on is nothing that it can know of. */
  setAside(aside: Aside): Promise<void> {
    return this.#change((kept) =>
      this.#writeBeside({ ...kept, starts: [], hold: undefined, aside }),
    );
  }
  /** The manager has the cluster's state again. */
  clearAside(): Promise<void> {
    return this.#change((kept) => this.#writeBeside({ ...kept, aside: undefined }));
  }

  #change<T>(work: (kept: KeptStarts) => Promise<T>): Promise<T> {
    return this.#writes.run(() => work(this.#read()));
  }

  async #write(generation: number, kept: KeptStarts, start: Start): Promise<void> {
    await this.#disk.writeInStore(generation, { ...start, step: kept.step });
    await this.#writeBeside(kept);
  }
  async #writeBeside(kept: KeptStarts): Promise<void> {
    await this.#disk.writeBeside(kept);
    this.#kept = kept;
  }
  #read(): KeptStarts {
    return (this.#kept ??= this.#disk.beside() ?? none);
  }
}

/** The store is written first, so it is never behind what is beside it. */
function storeTrouble(
  { starts, step }: KeptStarts,
  inStore: StartInStore | undefined,
): string | undefined {
  const last = starts.at(-1);
  // of a version that did not count
  if (last === undefined) return undefined;
  if (inStore === undefined || inStore.number < last.number) return storeIsOlder;
  if (inStore.number > last.number) return undefined;
  return inStore.id !== last.id || inStore.step < step ? storeIsOlder : undefined;
}
