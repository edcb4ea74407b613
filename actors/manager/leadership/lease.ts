import {
  type HeartbeatReply,
  heartbeatReplyFrom,
  type LeaderHeartbeat,
} from '../../../bus/bodies.ts';
import { BusError } from '../../../bus/ports.ts';
import { subjects } from '../../../bus/subjects.ts';
import { type FreeSpaceLevel, majorityFreeSpaceLevel } from '../../../domain/common/disk-space.ts';
import { ChangeSignal } from '../../../lib/async.ts';
import { ActorChild } from '../../../supervisors/child.ts';
import { reasonOf } from '../../../supervisors/restart-policy.ts';
import type { TermPorts } from '../leader/ports.ts';
import type { Replica } from '../replica/replica.ts';
import { holdsLease, leaseLogic, type LeaseMachinePorts } from './lease.machine.ts';
import { isSupportPending, persistedByAll, listenersOf, termMs } from './quorum.ts';

export interface LeasePorts
  extends Pick<TermPorts, 'clock' | 'report' | 'nodeId' | 'term' | 'bus' | 'registry'> {
  readonly replica: Pick<Replica, 'store' | 'persistedIndex'>;
  readonly managers: () => readonly string[];
  /** When this manager may begin to grant itself the lease. */
  readonly ownFrom: number;
  readonly freeSpaceLevel?: () => FreeSpaceLevel;
  readonly emit: (event: LeaseChange) => void;
}
export type LeaseChange =
  | { readonly type: 'lease'; readonly held: boolean }
  /** Another manager leads, or no majority has responded for too long. */
  | { readonly type: 'over' }
  | { readonly type: 'heartbeat' }
  /** A manager has stopped responding. Its server may be down, and with it the connections of nodes. */
  | { readonly type: 'silent'; readonly manager: string }
  /** The last record that each manager has on its disk, by node ID. */
  | { readonly type: 'kept'; readonly kept: Readonly<Record<string, number>> }
  | { readonly type: 'crashed'; readonly error: unknown };

/**
 * The leader's lease for one term: its right to serve requests, which lasts while a majority of the managers acknowledges its heartbeats.
 * `lease.machine.ts` times the heartbeats. This class sends them, and tracks what the replies reveal about each other manager:
 * - It is "supporting" if its last reply acknowledged the heartbeat.
 * - It is "silent" if it did not reply to the last heartbeat.
 * - It is "absent" if several heartbeats could not even be delivered, because it is not connected to the bus.
 */
export class Lease {
  readonly #ports: LeasePorts;
  readonly #machinePorts: LeaseMachinePorts;
  readonly #child: ActorChild<ReturnType<typeof leaseLogic>>;
  /** Number of heartbeats without a subscriber since the manager acknowledged one. */
  readonly #undelivered = new Map<string, number>();
  /** The managers that have stopped responding, and for which `silent` was emitted. */
  readonly #silent = new Set<string>();
  /** Whether each manager's last reply supported the lease. A manager that did not reply to the last heartbeat has no entry. */
  readonly #support = new Map<string, boolean>();
  readonly #responded = new ChangeSignal();
  #isOver = false;

  constructor(ports: LeasePorts) {
    const { clock, nodeId, term, managers, replica, ownFrom, report, registry, emit } = ports;
    this.#ports = ports;
    this.#machinePorts = {
      clock,
      nodeId,
      epoch: term.epoch,
      managers,
      listeners: () => listenersOf(replica.store),
      index: () => replica.store.index,
      ownFrom,
      heartbeat: (manager) => this.#heartbeat(manager),
      report,
      onLease: (held) => emit({ type: 'lease', held: held && !this.#isOver }),
      onEnd: (why) => {
        report('leadership_over', { epoch: term.epoch, why });
        emit({ type: 'over' });
      },
    };
    // The actor is never restarted. A crash loses the other managers' acknowledgements, and with them the right to lead.
    this.#child = new ActorChild(
      { id: 'lease', logic: leaseLogic(this.#machinePorts), input: (scope) => scope },
      { clock, report, address: 'manager/leader', registry },
      (exit) => emit({ type: 'crashed', error: reasonOf(exit) }),
    );
  }

  start(): void {
    this.#child.start();
  }

  /** Ends the lease. */
  stop(): Promise<void> | undefined {
    this.#isOver = true;
    return this.#child.stop();
  }

  /** Reports whether a majority of the managers supports this leader at this moment. */
  isHeld(): boolean {
    return !this.#isOver && holdsLease(this.#machinePorts, this.#responses);
  }

  /** Returns when the last heartbeat that a manager has acknowledged was sent, or undefined if there is none. */
  acknowledgedAt(manager: string): number | undefined {
    return this.#responses.sentAt.get(manager);
  }

  /** Reports whether a manager has no subscription on the bus, because it has exited or lost its connection. */
  isAbsent(manager: string): boolean {
    return (this.#undelivered.get(manager) ?? 0) >= termMs.absentHeartbeats;
  }

  /**
   * Waits until the other managers could support a new leader at once. A manager that has just started supports no lease for `grantGap`, so
   * a handover during that time would leave the swarm without a serving leader. The wait is limited to about `grantGap`. Never rejects.
   */
  async untilReplaceable(): Promise<void> {
    const { clock, managers } = this.#ports;
    const deadline = clock.now() + termMs.grantGap + termMs.heartbeatEvery;
    while (this.isHeld() && isSupportPending(managers(), this.#support) && clock.now() < deadline)
      await this.#responded.pause(clock, deadline - clock.now());
  }

  /** Returns the level of free disk space that a majority of the managers has. */
  diskSpace(): FreeSpaceLevel {
    const { managers, nodeId, freeSpaceLevel } = this.#ports;
    const { freeSpaceLevels } = this.#responses;
    const others = managers().filter((id) => id !== nodeId);
    return majorityFreeSpaceLevel([
      freeSpaceLevel?.() ?? 'enough',
      ...others.map((id) => freeSpaceLevels.get(id) ?? 'enough'),
    ]);
  }

  /** Returns the first record that the log must retain. Every other manager has all earlier records on its own disk. */
  neededFrom(): number {
    return persistedByAll(this.#ports.managers(), this.#ports.nodeId, this.#responses.kept);
  }

  /** Returns what the machine has recorded from the managers' replies. */
  get #responses() {
    return this.#child.actor.getSnapshot().context;
  }

  /** Sends one heartbeat to a manager, and records whether that manager is supporting, absent or silent. Returns the reply, if any. */
  async #heartbeat(manager: string): Promise<HeartbeatReply | undefined> {
    const { bus, nodeId, term, replica, emit } = this.#ports;
    const kept = { ...Object.fromEntries(this.#responses.kept), [nodeId]: replica.persistedIndex };
    emit({ type: 'kept', kept });
    const body: LeaderHeartbeat = { ...term, nodeId, index: replica.store.index, kept };
    const reply = await bus
      .request(subjects.manager(manager, 'beat'), body, termMs.heartbeatTimeout)
      .then(heartbeatReplyFrom, (error: unknown) => {
        if (error instanceof BusError && error.code === 'no-responder')
          this.#undelivered.set(manager, (this.#undelivered.get(manager) ?? 0) + 1);
        return undefined;
      });
    if (reply === undefined) this.#support.delete(manager);
    else this.#support.set(manager, reply.ok);
    this.#responded.notify();
    if (this.#endsAbsence(manager, reply)) this.#undelivered.delete(manager);
    this.#trackSilence(manager, reply !== undefined);
    if (!this.#isOver) emit({ type: 'heartbeat' });
    return reply;
  }

  /** Reports whether a manager's count of undelivered heartbeats starts again after this reply, or this lack of one. */
  #endsAbsence(manager: string, reply: HeartbeatReply | undefined): boolean {
    // A joining manager misses heartbeats until it has the state.
    const isJoining = !this.#ports.managers().includes(manager);
    if (isJoining) return true;
    if (reply === undefined) return false;
    // Before a manager's first acknowledgement, any reply shows that it is present.
    return reply.ok || this.acknowledgedAt(manager) === undefined;
  }

  /** Emits `silent` once when a manager stops replying. */
  #trackSilence(manager: string, hasReplied: boolean): void {
    if (hasReplied) this.#silent.delete(manager);
    else if (!this.#silent.has(manager)) {
      this.#silent.add(manager);
      this.#ports.emit({ type: 'silent', manager });
    }
  }
}
