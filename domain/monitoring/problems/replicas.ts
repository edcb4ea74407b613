import { placedManagers } from '../../managers/membership/form.ts';
import { stallCause } from '../../managers/membership/stalls.ts';
import { hostOfNode } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import type { Found, WriteError } from './problem.ts';

const stalled = { kind: 'replica-stalled', what: 'has a stalled state log replica' } as const;

function whyOf(stall: { readonly error?: string }): string {
  const remedy = stall.error
    ? 'It recovers once its disk is writable; a read-only file system usually needs a reboot.'
    : 'Run natswarm doctor on that node. If its disk and network work, restart natswarm there.';
  return `It does not count toward the quorum, because ${stallCause(stall)}. ${remedy}`;
}

/** Finds the managers that respond, but no longer store the state log. */
export const replicaProblems = (view: View): readonly Found[] =>
  placedManagers(view).flatMap(({ id, manager: { stall, reachability } }) =>
    stall && reachability === 'reachable'
      ? { ...stalled, name: hostOfNode(view, id), since: stall.since, why: whyOf(stall), ids: [id] }
      : [],
  );

/**
 * Returns this manager's write error as a problem, unless the cluster state already records it.
 * The state cannot record it if the quorum needs this manager.
 */
export function ownReplicaProblems(view: View | undefined, own: WriteError | undefined): Found[] {
  if (own === undefined || view?.node(own.nodeId)?.manager?.stall) return [];
  return [{ ...stalled, name: 'This manager', why: whyOf(own), subjects: [`node/${own.nodeId}`] }];
}
