import { fromCallback, setup } from 'xstate';
import type { HeartbeatReply } from '../../../bus/bodies.ts';
import type { FreeSpaceLevel } from '../../../domain/common/disk-space.ts';
import { type Clock, untilTick } from '../../../lib/clock.ts';
import { background, type Report } from '../../../lib/report.ts';
import { provided, providedCallback } from '../../../supervisors/provided.ts';
import { isAlone, leaseEnd, termMs } from './quorum.ts';

export interface LeaseMachinePorts {
  readonly clock: Clock;
  readonly nodeId: string;
  readonly epoch: number;
  readonly managers: () => readonly string[];
  /** Returns the nodes that get heartbeats: the managers, and the nodes that are about to become managers. */
  readonly listeners: () => readonly string[];
  /** Returns the index of the log's last record. */
  readonly index: () => number;
  /** When this manager began to grant itself the lease. */
  readonly ownFrom: number;
  /** Sends a heartbeat to a manager. Resolves with undefined if there is no reply. Never rejects. */
  readonly heartbeat: (manager: string) => Promise<HeartbeatReply | undefined>;
  readonly report: Report;
  /** Called when the lease is acquired or lost. */
  readonly onLease: (held: boolean) => void;
  /** Called when another manager leads, or no majority supports this term. */
  readonly onEnd: (why: 'newer epoch' | 'no majority') => void;
}
export type LeaseEvent =
  /** Quorum gained or lost. */
  | { readonly type: 'acquired' }
  | { readonly type: 'lost' }
  /** A manager knows of a newer epoch. */
  | { readonly type: 'surpassed' };
interface Context {
  readonly scope: AbortSignal;
  /**
   * For each manager, when the newest heartbeat that it has acknowledged was sent. The map is written without a transition of the machine,
   * because most heartbeats change nothing else.
   */
  readonly sentAt: Map<string, number>;
  /** The last record on each other manager's disk. Also written without a transition. */
  readonly kept: Map<string, number>;
  /** The level of free disk space on each other manager. */
  readonly freeSpaceLevels: Map<string, FreeSpaceLevel>;
}

/** Reports whether the lease holds at this moment, even if the machine has not noticed a change yet. */
export function holdsLease(ports: LeaseMachinePorts, { sentAt }: Context): boolean {
  const { clock, managers, nodeId, ownFrom } = ports;
  const ids = managers();
  const now = clock.now();
  return isAlone(ids, nodeId) || (now >= ownFrom && now < leaseEnd(ids, nodeId, sentAt));
}

/** Sends heartbeats to all other managers periodically, and checks the lease with each round and each reply. */
const heartbeats = (ports: LeaseMachinePorts) =>
  fromCallback<LeaseEvent, Context>(({ input, sendBack }) => {
    const { clock, listeners, nodeId, heartbeat, epoch, index, report } = ports;
    const { scope, sentAt, kept, freeSpaceLevels } = input;
    let timer: number | undefined;
    let open = true;
    let held = false;
    let lastRound: { readonly at: number; readonly index: number } | undefined;
    const close = (): void => {
      open = false;
      clock.clearTimeout(timer);
    };
    const checkLease = (): void => {
      const wasHeld = held;
      held = holdsLease(ports, input);
      if (held !== wasHeld) sendBack({ type: held ? 'acquired' : 'lost' });
    };
    const sendHeartbeat = async (manager: string): Promise<void> => {
      const at = clock.now();
      const reply = await heartbeat(manager);
      if (!open || reply === undefined) return;
      if (reply.epoch > epoch) return sendBack({ type: 'surpassed' });
      freeSpaceLevels.set(manager, reply.room ?? 'enough');
      if (!reply.ok) return;
      // Only an `ok` reply is used from here on, because a manager in another generation of the log reports that generation's records.
      kept.set(manager, reply.kept);
      sentAt.set(manager, Math.max(at, sentAt.get(manager) ?? at));
      checkLease();
    };
    // Heartbeats slow down if nothing was written since the last round, and all managers have acknowledged that round.
    const isAtRest = (others: readonly string[]): boolean => {
      if (lastRound?.index !== index()) return false;
      const { at } = lastRound;
      return others.every((id) => (sentAt.get(id) ?? Number.NEGATIVE_INFINITY) >= at);
    };
    const round = (): void => {
      if (scope.aborted) return;
      const others = listeners().filter((id) => id !== nodeId);
      const periodMs = isAtRest(others) ? termMs.heartbeatAtRest : termMs.heartbeatEvery;
      timer = clock.setTimeout(round, untilTick(clock, periodMs));
      lastRound = { at: clock.now(), index: index() };
      for (const id of others) background(sendHeartbeat(id), report, 'heartbeat_failed');
      checkLease();
    };
    scope.addEventListener('abort', close, { once: true });
    round();
    return close;
  });

/**
 * The leader's lease: while a majority of the managers acknowledges its heartbeats, the leader may serve the cluster. Without the
 * lease, the leader serves no requests but keeps leading, because there may be no other leader. It gives up after `stepDown` without it.
 */
export const leaseMachine = setup({
  types: { context: {} as Context, events: {} as LeaseEvent, input: {} as AbortSignal },
  actors: { heartbeats: providedCallback<LeaseEvent, Context>() },
  actions: { notifyLease: provided<boolean>(), end: provided<'newer epoch' | 'no majority'>() },
  delays: { stepDown: termMs.stepDown },
}).createMachine({
  id: 'lease',
  context: ({ input }) => ({
    scope: input,
    sentAt: new Map(),
    kept: new Map(),
    freeSpaceLevels: new Map(),
  }),
  initial: 'withoutLease',
  invoke: { src: 'heartbeats', input: ({ context }) => context },
  on: { surpassed: '.deposed' },
  states: {
    withoutLease: {
      on: { acquired: 'holdingLease' },
      after: { stepDown: 'abandoned' },
    },
    holdingLease: {
      entry: { type: 'notifyLease', params: true },
      exit: { type: 'notifyLease', params: false },
      on: { lost: 'withoutLease' },
    },
    deposed: { entry: { type: 'end', params: 'newer epoch' } },
    abandoned: { entry: { type: 'end', params: 'no majority' } },
  },
});

/** Returns `leaseMachine` bound to one term's ports. */
export const leaseLogic = (ports: LeaseMachinePorts): typeof leaseMachine =>
  leaseMachine.provide({
    actors: { heartbeats: heartbeats(ports) },
    actions: { notifyLease: (_, held) => ports.onLease(held), end: (_, why) => ports.onEnd(why) },
  });
