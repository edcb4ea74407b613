import type { NodeIdentity } from '../../../actors/node/identity.ts';
import type { KeyLock } from '../../../actors/node/manager/log-membership.ts';
import {
  type StartFile,
  type SeenMarks,
  type StartInStore,
  startFileAfterDemotion,
} from '../../../actors/node/manager/start-check/starts.ts';
import type { Checkpoint } from '../../../bus/ports.ts';
import type { LeaderTerm } from '../../../bus/protocol.ts';
import type { ManagerAddress } from '../../../domain/managers/ca/membership.ts';
import type { RoutePeer } from '../../../domain/managers/membership/form.ts';
import { JournalDisk } from '../../../simulation/journal.ts';
import type { Certificate } from '../world/pki.ts';
import type { SimProcess } from '../../../simulation/process.ts';
import type { Random } from '../../../simulation/random.ts';

/** The store of a server. */
interface SimStore {
  /** By which the other servers know it; 0 before its first start. */
  incarnation: number;
  /** How much of the log it has. */
  end: number;
  /** As in the file within it. */
  start?: StartInStore;
}

/** The files of a node, each of which is replaced as a whole. */
export interface Files {
  readonly identity?: NodeIdentity;
  readonly certificate?: Certificate;
  /** Of a renewal that has begun and has not ended. */
  readonly pendingKey?: string;
  readonly roots: string;
  readonly managers: readonly ManagerAddress[];
  readonly peers: readonly RoutePeer[];
  readonly terms: LeaderTerm;
  /** What the manager's keys lie under. */
  readonly lock: KeyLock;
  readonly starts?: StartFile;
  readonly seen: SeenMarks;
}
const noFiles: Files = {
  roots: '',
  managers: [],
  peers: [],
  terms: { generation: 0, epoch: 0 },
  lock: { version: 0 },
  seen: new Map(),
};

/** A whole disk as it was. */
export interface Snapshot {
  readonly files: Files;
  readonly stores: ReadonlyMap<number, SimStore>;
  readonly journals: ReadonlyMap<number, JournalDisk>;
}

/** What is on the disk of a machine. */
export class HostDisk {
  files = noFiles;
  readonly stores = new Map<number, SimStore>();
  readonly #journals = new Map<number, JournalDisk>();
  /** Journals that only the page cache has. */
  readonly #unsynced = new Set<number>();
  readonly #random: Random;
  #incarnations = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  storeOf(generation: number): SimStore {
    const found = this.stores.get(generation) ?? { incarnation: 0, end: 0 };
    this.stores.set(generation, found);
    return found;
  }
  /** A server starts on the store, and makes it where there is none. */
  serve(generation: number): void {
    const store = this.storeOf(generation);
    if (store.incarnation === 0) store.incarnation = ++this.#incarnations;
  }

  journal(generation: number): JournalDisk {
    const found = this.#journals.get(generation) ?? new JournalDisk(this.#random);
    this.#journals.set(generation, found);
    return found;
  }
  /** A new journal begins with a state. */
  async beginJournal(
    generation: number,
    process: SimProcess,
    checkpoint: Checkpoint,
  ): Promise<void> {
    const disk = new JournalDisk(this.#random);
    this.#journals.set(generation, disk);
    const journal = disk.open(process);
    await journal.load();
    await journal.checkpoint(checkpoint);
    await journal.close();
  }
  /** Only the page cache has this journal. */
  noteUnsynced(generation: number): void {
    this.#unsynced.add(generation);
  }
  synced(generation: number): void {
    this.#unsynced.delete(generation);
  }
  /** The machine loses its power. */
  loseUnsynced(): void {
    for (const generation of this.#unsynced) this.#journals.delete(generation);
    this.#unsynced.clear();
  }

  /** Removes what there is of these generations. */
  forget(isOver: (generation: number) => boolean, parts: 'all' | 'journal' = 'all'): void {
    for (const generation of this.#journals.keys())
      if (isOver(generation)) this.#journals.delete(generation);
    if (parts === 'all')
      for (const generation of this.stores.keys())
        if (isOver(generation)) this.stores.delete(generation);
  }
  wipe(): void {
    this.files = noFiles;
    this.forget(() => true);
    this.#unsynced.clear();
  }
  /** Of a manager that becomes a worker. */
  wipeManager(): void {
    const { identity, certificate, roots, managers, terms, starts } = this.files;
    this.wipe();
    this.files = {
      ...noFiles,
      ...(identity !== undefined && { identity }),
      ...(certificate !== undefined && { certificate }),
      ...(starts !== undefined && { starts: startFileAfterDemotion(starts) }),
      roots,
      managers,
      terms,
    };
  }

  snapshot(): Snapshot {
    return {
      files: this.files,
      stores: new Map([...this.stores].map(([generation, store]) => [generation, { ...store }])),
      journals: new Map([...this.#journals].map(([generation, disk]) => [generation, disk.copy()])),
    };
  }
  /** All of it is as it was, or only the server's store. */
  rollBack(to: Snapshot, part: 'all' | 'store'): void {
    this.stores.clear();
    for (const [generation, store] of to.stores) this.stores.set(generation, { ...store });
    if (part === 'store') return;
    this.files = to.files;
    this.#journals.clear();
    for (const [generation, disk] of to.journals) this.#journals.set(generation, disk.copy());
  }
}
