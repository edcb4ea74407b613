import { limits } from '../limits.ts';
import { sameData } from '../same-data.ts';
import type { Change } from '../store/changes.ts';
import type { Home } from '../store/homes.ts';
import type { View } from '../store/view.ts';
import { serviceOfUser, type VolumeClaim } from './claims.ts';
import { copyOn, isUnfinished, newCopy, putHome, recordOf } from './copies.ts';
import { isDirectory } from './directories.ts';
import { bound } from './lifecycle.ts';

/** Changes to records, which later steps of the same decision see. */
export class HomeDrafts {
  readonly #view: View;
  readonly #changed = new Map<string, Home>();

  constructor(view: View) {
    this.#view = view;
  }

  get size(): number {
    return this.#changed.size;
  }

  get(name: string): Home | undefined {
    return this.#changed.get(name) ?? this.#view.get('home', name);
  }

  /** Ignores a new record beyond the limit. */
  set(home: Home): void {
    const before = this.get(home.id);
    if (
      before
        ? !sameData(recordOf(before), recordOf(home))
        : this.#view.count('home') + this.size < limits.volumeHomesMax
    )
      this.#changed.set(home.id, home);
  }

  /** Records that a slot uses the volume on this node from now on. */
  bind({ name, user }: VolumeClaim, nodeId: string): void {
    const home = this.get(name) ?? { id: name, copies: [] };
    const own = copyOn(home, nodeId) ?? newCopy(this.#view, nodeId, 'live');
    if (home.isShared || own.users.includes(user) || isUnfinished(own)) return;
    const isFull = own.users.length >= limits.volumeUsersMax;
    const others = isFull
      ? own.users.filter((other) => serviceOfUser(this.#view, other))
      : own.users;
    // the same path on other nodes is no leftover of this directory
    const copies = home.copies.filter(
      (copy) => copy === own || copy.state !== 'found' || !isDirectory(name),
    );
    this.set(
      bound({ ...home, copies }, own, user, [...others, user].slice(0, limits.volumeUsersMax)),
    );
  }

  changes(): readonly Change[] {
    return [...this.#changed.values()].map(putHome);
  }
}
