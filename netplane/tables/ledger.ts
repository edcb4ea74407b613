/** Settings of this machine by name, existing or desired. */
export type Entries = readonly (readonly [name: string, value: string])[];

export interface EntryChange {
  /** The previous value, or undefined if the setting did not exist. */
  readonly was: string | undefined;
  /** The desired value, or undefined if the setting should be removed. */
  readonly now: string | undefined;
}
export type EntryChanges = ReadonlyMap<string, EntryChange>;

/** A linked list of the owners that want one setting, newest first. An owner is what requires settings, such as a row of a table. */
interface Holder {
  readonly owner: string;
  readonly value: string;
  readonly before: Holder | undefined;
}

const without = (holder: Holder | undefined, owner: string): Holder | undefined =>
  holder === undefined || holder.owner === owner
    ? holder?.before
    : { ...holder, before: without(holder.before, owner) };

/**
 * The desired settings of a part of the machine, by owner, and their changes since the last update. The cost of a change does
 * not depend on the number of settings. Two owners may want the same setting, as a new network may get the subnet of one that
 * is being removed: the last one counts, and the setting stays until the last owner gives it up.
 */
export class Ledger {
  /** Names of the settings that an owner wants. */
  readonly #names = new Map<string, readonly string[]>();
  readonly #holders = new Map<string, Holder>();
  readonly #changes = new Map<
    string,
    { readonly was: string | undefined; now?: string | undefined }
  >();

  /** Replaces the desired settings of these owners. */
  set(wanted: ReadonlyMap<string, Entries>): void {
    for (const owner of wanted.keys())
      for (const name of this.#names.get(owner) ?? [])
        this.#setHolder(name, without(this.#holders.get(name), owner));
    for (const [owner, entries] of wanted) {
      for (const [name, value] of entries)
        this.#setHolder(name, { owner, value, before: this.#holders.get(name) });
      if (entries.length > 0)
        this.#names.set(
          owner,
          entries.map(([name]) => name),
        );
      else this.#names.delete(owner);
    }
  }

  /** Returns the changes since the last call. */
  take(): EntryChanges {
    const changes = new Map<string, EntryChange>();
    for (const [name, { was, now }] of this.#changes)
      if (was !== now) changes.set(name, { was, now });
    this.#changes.clear();
    return changes;
  }

  /** Returns all desired settings, for a machine in an unknown state. `take` continues from here. */
  takeAll(): ReadonlyMap<string, string> {
    this.#changes.clear();
    return new Map([...this.#holders].map(([name, { value }]) => [name, value]));
  }

  /** Replaces a setting's list of owners, and records the change of its value for the next `take`. */
  #setHolder(name: string, holder: Holder | undefined): void {
    const was = this.#holders.get(name)?.value;
    const change = this.#changes.get(name) ?? { was, now: was };
    change.now = holder?.value;
    this.#changes.set(name, change);
    if (holder === undefined) this.#holders.delete(name);
    else this.#holders.set(name, holder);
  }
}

/** Returns the changes from the existing to the desired settings. */
export function changesFrom(
  found: ReadonlyMap<string, string>,
  wanted: ReadonlyMap<string, string>,
): EntryChanges {
  const changes = new Map<string, EntryChange>();
  for (const [name, was] of found)
    if (!wanted.has(name)) changes.set(name, { was, now: undefined });
  for (const [name, now] of wanted) {
    const was = found.get(name);
    if (was !== now) changes.set(name, { was, now });
  }
  return changes;
}
