import type { View } from '../domain/store/view.ts';
import { aborted, timeoutSignal } from '../lib/clock.ts';
import { firstToEnd } from '../lib/scopes.ts';
import type { LocalSwarm } from './ports.ts';

/** How long Docker's daemon lets a client wait for a join; for a node that is down a short wait is enough, ms. */
const patienceMs = { ready: 20_000, down: 3_000 } as const;

/** The node votes, was removed, or should no longer be a manager: a demotion first marks it in the state. */
export function isRoleSettled(view: View, id: string): boolean {
  const node = view.node(id);
  if (node === undefined || node.spec.Role !== 'manager') return true;
  const { manager } = node;
  return manager !== undefined && manager.joining === undefined && manager.leaving === undefined;
}

/** The log works without the node, or the node should be a manager again. */
const isReleased = (view: View, id: string): boolean => {
  const node = view.node(id);
  return node?.role !== 'manager' || node.spec.Role === 'manager';
};

/** Waits until a promoted manager votes, because the client may stop another one next. Never rejects. */
export const untilPromoted = (
  swarm: Pick<LocalSwarm, 'read' | 'watch'>,
  id: string,
  scope: AbortSignal,
): Promise<void> => untilSo(swarm, id, isRoleSettled, scope);

/** Waits until the log works without the server of a demoted manager, usually a second: then it may be removed. Never rejects. */
export const untilReleased = (
  swarm: Pick<LocalSwarm, 'read' | 'watch'>,
  id: string,
  scope: AbortSignal,
): Promise<void> => untilSo(swarm, id, isReleased, scope, patienceMs.ready);

async function untilSo(
  swarm: Pick<LocalSwarm, 'read' | 'watch'>,
  id: string,
  isSo: (view: View, id: string) => boolean,
  scope: AbortSignal,
  limitMs?: number,
): Promise<void> {
  // the command has succeeded, whether this manager can read the state or not
  const view = await swarm.read().catch(() => undefined);
  if (view === undefined || isSo(view, id)) return;
  const isReady = view.node(id)?.status.state === 'ready';
  const done = new AbortController();
  const patience = timeoutSignal(limitMs ?? patienceMs[isReady ? 'ready' : 'down']);
  const look = (): void => {
    swarm.read().then(
      (now) => isSo(now, id) && done.abort(),
      () => undefined, // the next change is looked at, or the patience ends
    );
  };
  const off = swarm.watch((applied) => {
    if (applied.some((change) => change.kind === 'node' && change.id === id)) look();
  });
  look();
  await aborted(firstToEnd([scope, patience, done.signal]));
  off();
}
