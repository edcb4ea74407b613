import type { CopyState, VolumeCopy } from '../model/volume-home.ts';
import { compact } from '../spec/compact.ts';
import type { Change, Draft } from '../store/changes.ts';
import type { View } from '../store/view.ts';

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
