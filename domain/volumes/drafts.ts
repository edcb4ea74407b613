import { limits } from '../limits.ts';
import type { VolumeCopy } from '../model/volume-home.ts';
import { sameData } from '../same-data.ts';
import type { Change } from '../store/changes.ts';
import type { View } from '../store/view.ts';
import { serviceOfUser, type VolumeClaim } from './claims.ts';
import { copyOn, type Home, newCopy, putHome, withCopy } from './copies.ts';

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
        ? !sameData(before, home)
        : this.#view.count('home') + this.size < limits.volumeHomesMax
    )
      this.#changed.set(home.id, home);
  }

  /** Records that a slot uses the volume on this node from now on. */
  bind({ name, user }: VolumeClaim, nodeId: string): void {
    const home = this.get(name) ?? { id: name, copies: [] };
    const own = copyOn(home, nodeId) ?? newCopy(this.#view, nodeId, 'live');
    if (home.isShared || own.users.includes(user) || own.state === 'partial') return;
    const copies = home.copies.flatMap((copy): readonly VolumeCopy[] => {
      if (!copy.users.includes(user)) return [copy];
      const users = copy.users.filter((other) => other !== user);
      return [{ ...copy, users, leftBy: user, state: users.length > 0 ? 'live' : 'abandoned' }];
    });
    const isFull = own.users.length >= limits.volumeUsersMax;
    const others = isFull
      ? own.users.filter((other) => serviceOfUser(this.#view, other))
      : own.users;
    const users = [...others, user].slice(0, limits.volumeUsersMax);
    this.set(
      withCopy(
        { ...home, copies },
        { ...own, state: 'live', users, leftBy: undefined, isPruned: undefined },
      ),
    );
  }

  changes(): readonly Change[] {
    return [...this.#changed.values()].map(putHome);
  }
}
