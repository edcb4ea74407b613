import type { View } from '../domain/store/view.ts';
import { aborted, timeoutSignal } from '../lib/clock.ts';
import { firstToEnd } from '../lib/scopes.ts';
import type { LocalSwarm } from './ports.ts';

/** How long to wait for a promotion, ms: as long as Docker's daemon waits for a join, or briefly if the node is down. */
const timeoutMs = { ready: 20_000, down: 3_000 } as const;

/** Reports whether a promotion needs no more waiting: the node is a voter, was removed, or its spec does not have the manager role. */
export function isRoleSettled(view: View, id: string): boolean {
  const node = view.node(id);
  if (node === undefined || node.spec.Role !== 'manager') return true;
  const { manager } = node;
  return manager !== undefined && manager.joining === undefined && manager.leaving === undefined;
}

/** Reports whether a demotion needs no more waiting: the state log works without the node, or its spec has the manager role again. */
const isReleased = (view: View, id: string): boolean => {
  const node = view.node(id);
  return node?.role !== 'manager' || node.spec.Role === 'manager';
};

/** Waits until a promoted manager votes, because the client may stop another one next. Never rejects. */
export const untilPromoted = (
  swarm: Pick<LocalSwarm, 'read' | 'watch'>,
  id: string,
  scope: AbortSignal,
): Promise<void> => waitForNode(swarm, id, isRoleSettled, scope);

/** Waits until the log works without the server of a demoted manager, usually a second: then it may be removed. Never rejects. */
export const untilReleased = (
  swarm: Pick<LocalSwarm, 'read' | 'watch'>,
  id: string,
  scope: AbortSignal,
): Promise<void> => waitForNode(swarm, id, isReleased, scope, timeoutMs.ready);

async function waitForNode(
  swarm: Pick<LocalSwarm, 'read' | 'watch'>,
  id: string,
  condition: (view: View, id: string) => boolean,
  scope: AbortSignal,
  limitMs?: number,
): Promise<void> {
  // the command has succeeded, whether this manager can read the state or not
  const view = await swarm.read().catch(() => undefined);
  if (view === undefined || condition(view, id)) return;
  const isReady = view.node(id)?.status.state === 'ready';
  const done = new AbortController();
  const timeout = timeoutSignal(limitMs ?? timeoutMs[isReady ? 'ready' : 'down']);
  const check = (): void => {
    swarm.read().then(
      (now) => condition(now, id) && done.abort(),
      () => undefined, // The next change is checked again, or the timeout expires.
    );
  };
  const off = swarm.watch((applied) => {
    if (applied.some((change) => change.kind === 'node' && change.id === id)) check();
  });
  check();
  await aborted(firstToEnd([scope, timeout, done.signal]));
  off();
}
