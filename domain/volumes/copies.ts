import { limits } from '../limits.ts';
import type { CopyState, VolumeCopy } from '../model/volume-home.ts';
import { sameData } from '../same-data.ts';
import { compact } from '../spec/compact.ts';
import type { Change, Draft } from '../store/changes.ts';
import type { View } from '../store/view.ts';
import { serviceOfUser, type VolumeClaim } from './claims.ts';

export type Home = Draft<'home'>;

export const copiesIn = (home: Home | undefined, state: CopyState): readonly VolumeCopy[] =>
  home?.copies.filter((copy) => copy.state === state) ?? [];

export const copyOn = (home: Home | undefined, nodeId: string): VolumeCopy | undefined =>
  home?.copies.find((copy) => copy.nodeId === nodeId);

export const hostOfNode = (view: View, nodeId: string): string =>
  view.node(nodeId)?.description?.hostname ?? nodeId;

export const hostOfCopy = (view: View, { nodeId, hostname }: VolumeCopy): string =>
  view.node(nodeId)?.description?.hostname ?? hostname;

export const isNodeUp = (view: View, nodeId: string): boolean =>
  view.node(nodeId)?.status.state === 'ready';

export const newCopy = (view: View, nodeId: string, state: CopyState): VolumeCopy => ({
  nodeId,
  hostname: hostOfNode(view, nodeId),
  state,
  users: [],
});

export const withCopy = (home: Home, copy: VolumeCopy): Home => ({
  ...home,
  copies: copyOn(home, copy.nodeId)
    ? home.copies.map((one) => (one.nodeId === copy.nodeId ? copy : one))
    : [...home.copies, copy],
});

export const withoutCopy = (home: Home, nodeId: string): Home => ({
  ...home,
  copies: home.copies.filter((copy) => copy.nodeId !== nodeId),
});

export const retiredCopy = (copy: VolumeCopy, state: CopyState): VolumeCopy => ({
  ...copy,
  state,
  users: [],
  leftBy: undefined,
});

/** Makes a node the home in place of the `former` copies, whose users follow. */
export function rehomed(
  home: Home,
  target: VolumeCopy,
  former: readonly VolumeCopy[],
  state: CopyState,
): Home {
  const copies = home.copies.map((copy) =>
    former.includes(copy) ? retiredCopy(copy, state) : copy,
  );
  return withCopy(
    { ...home, copies, isShared: undefined },
    { ...target, users: former.flatMap(({ users }) => users) },
  );
}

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

export function putHome(home: Home): Change {
  const settled = copiesIn(home, 'live').length > 0 && { survey: undefined, isReleased: undefined };
  const object = compact({
    ...home,
    ...settled,
    meta: undefined,
    copies: home.copies.map(compact),
  });
  return { op: 'put', kind: 'home', object };
}

/** An anonymous volume whose service was removed. Nothing can use it again. */
export const isOrphanedVolume = (view: View, { anonymousOf }: Home): boolean =>
  anonymousOf !== undefined && view.service(anonymousOf.replace(/\.\d+$/, '')) === undefined;
