import { firstStartLevel, levelOf } from '../../store/format/levels.ts';
import { limits } from '../../common/limits.ts';
import type { VolumeCopy } from '../../model/volume-home.ts';
import { sameData } from '../../common/same-data.ts';
import type { Change } from '../../store/changes.ts';
import type { Home } from '../../store/homes.ts';
import type { View } from '../../store/view.ts';
import { serviceOfUser, type VolumeClaim } from './claims.ts';
import { copyOn, isUnfinished, newCopy, putHome, recordOf } from './copies.ts';
import { isDirectory } from './directories.ts';
import { withFirstTasks, bound, reused } from './lifecycle.ts';

/**
 * Adds a task ID to a copy's `firstTasks`. That list exists only while the copy is "provisional": no container has started on the copy,
 * so the copy has no data and pins no replica. The list holds the tasks that were placed there meanwhile. Without the list (undefined),
 * the copy counts as used. This function also returns undefined if the list is full.
 */
function firstTasksWith(
  ids: readonly string[] | undefined,
  id: string,
): readonly string[] | undefined {
  if (ids === undefined || ids.includes(id)) return ids;
  return ids.length < limits.volumeUsersMax ? [...ids, id] : undefined;
}

/**
 * Uncommitted changes to volume records (`Home`), which later steps of the same decision see. A record lists the volume's copies on the
 * nodes.
 */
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

  /** Stores a changed record. A new record is ignored if the limit on records is reached. */
  set(home: Home): void {
    const before = this.get(home.id);
    if (before && sameData(recordOf(before), recordOf(home))) return;
    if (!before && this.#view.count('home') + this.size >= limits.volumeHomesMax) return;
    this.#changed.set(home.id, home);
  }

  /** Records that the scheduler has placed a task on this node. A copy that is created for it pins only if a container starts on it. */
  place(claim: VolumeClaim, nodeId: string, taskId: string): void {
    const isNew = this.#createsProvisionalCopy(claim, nodeId);
    this.bind(claim, nodeId, taskId, isNew);
    const home = this.get(claim.name);
    const copy = home && copyOn(home, nodeId);
    // The task may write to an anonymous volume that was reported as empty, so that report no longer counts.
    if (home && copy?.blank) this.set(reused(home, copy));
  }

  /**
   * Reports whether the placement creates a provisional copy, which pins only after a container has started on it. The new copy is final at
   * once if the volume was released, or if the slot leaves a copy on another node behind, so that the old data stays given up.
   */
  #createsProvisionalCopy({ name, user }: VolumeClaim, nodeId: string): boolean {
    const { copies = [], survey, isReleased } = this.get(name) ?? {};
    return (
      // The swarm's feature level must support provisional copies.
      levelOf(this.#view.cluster()) >= firstStartLevel &&
      !isReleased &&
      // A node that did not respond to the search for the volume may already have data.
      !survey?.silent.includes(nodeId) &&
      !copies.some((copy) => copy.nodeId === nodeId || copy.users.includes(user))
    );
  }

  /**
   * Records that a slot uses the volume on this node from now on.
   * @param isNew whether this creates a provisional copy
   */
  bind({ name, user }: VolumeClaim, nodeId: string, taskId: string, isNew = false): void {
    const home = this.get(name) ?? { id: name, copies: [] };
    const target = copyOn(home, nodeId) ?? newCopy(this.#view, nodeId, 'live');
    // Neither a volume on network storage nor the target of an unfinished transfer records its slots.
    if (home.isShared || isUnfinished(target)) return;
    const firstTasks = firstTasksWith(isNew ? [] : target.firstTasks, taskId);
    if (target.users.includes(user)) {
      if (firstTasks !== target.firstTasks) this.set(withFirstTasks(home, target, firstTasks));
      return;
    }
    // For a tracked directory, copies that were only found on other nodes are dropped: the same path there is an unrelated directory.
    const isUnrelatedDirectory = (copy: VolumeCopy): boolean =>
      copy !== target && copy.state === 'found' && isDirectory(name);
    const copies = home.copies.filter((copy) => !isUnrelatedDirectory(copy));
    const users = this.#usersWith(target, user);
    this.set(bound({ ...home, copies }, { ...target, firstTasks }, user, users));
  }

  /** Returns the copy's users with one more slot. If the list is full, the slots of removed services are dropped to free space. */
  #usersWith({ users }: VolumeCopy, user: string): readonly string[] {
    const isFull = users.length >= limits.volumeUsersMax;
    const remaining = isFull ? users.filter((other) => serviceOfUser(this.#view, other)) : users;
    return [...remaining, user].slice(0, limits.volumeUsersMax);
  }

  /** Returns the changes that store all changed records. */
  changes(): readonly Change[] {
    return [...this.#changed.values()].map(putHome);
  }
}
