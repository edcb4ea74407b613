import type { Abdication, LeaderHeartbeat } from '../../../bus/bodies.ts';
import { termMs } from './quorum.ts';

const never = Number.NEGATIVE_INFINITY;
/** The longest time that an election takes, ms, including one among the log's nats-servers. */
const electionMsMax = 12_000;

/**
 * Tracks which leader's heartbeats arrive, and whether this manager supports ("grants") that leader's lease. A manager supports only the
 * leader of the newest term ("epoch"). So that two leases never overlap, it waits for `grantGap` after its last grant to an earlier
 * leader; `grantGap` is a little longer than a lease. A restart forgets all grants, so a manager also waits for `grantGap` after it.
 */
export class LeaseGrant {
  readonly #generation: number;
  #epoch = 0;
  #nodeId = '';
  /** When the leader's silence began: at its last heartbeat, or at this manager's start. `never` after the leader has stepped down. */
  #silentSince: number;
  /** When a leader was heard last, also if it has stepped down since. */
  #heardAt = never;
  /** The last grant: when it was given, and to which epoch and leader. */
  #grantedAt: number;
  #grantedEpoch = 0;
  #grantedTo = '';
  /** The time from which the newest leader gets grants. */
  #grantsFrom: number;

  /** All times in this class are ms on the monotonic clock. */
  constructor(generation: number, now: number, noGrantSince = now) {
    this.#generation = generation;
    this.#silentSince = now;
    this.#grantedAt = noGrantSince;
    this.#grantsFrom = noGrantSince + termMs.grantGap;
  }

  /** Returns the highest epoch known from heartbeats. */
  get epoch(): number {
    return this.#epoch;
  }

  /** Returns the time from which this manager may hold a lease itself, because its last grant to another leader has expired. */
  get ownFrom(): number {
    return this.#grantedAt + termMs.grantGap;
  }

  /**
   * Records a leader's heartbeat, and returns whether its lease may count on this manager.
   * @param logEpoch highest epoch that this manager has seen in the log
   */
  onHeartbeat(heartbeat: LeaderHeartbeat, logEpoch: number, now: number): boolean {
    if (!this.#acceptEpoch(heartbeat, logEpoch)) return false;
    this.#silentSince = now;
    this.#heardAt = now;
    if (now < this.#grantsFrom) return false;
    this.#grantedAt = now;
    this.#grantedEpoch = heartbeat.epoch;
    this.#grantedTo = heartbeat.nodeId;
    return true;
  }

  /**
   * Records that a leader has stepped down, so that no manager needs to wait for that leader's lease to expire. Returns whether the sender
   * was the newest leader. If the next leader's heartbeats have arrived before this message, the next leader gets grants from now on.
   */
  release(abdication: Abdication, logEpoch: number): boolean {
    const { generation, epoch, nodeId } = abdication;
    // The last grant ends only if it went to the abdicating leader. If it went to an earlier leader, that lease may still be running.
    if (
      generation === this.#generation &&
      epoch === this.#grantedEpoch &&
      nodeId === this.#grantedTo
    ) {
      this.#grantedAt = never;
      if (epoch < this.#epoch) this.#grantsFrom = never;
    }
    if (!this.#acceptEpoch(abdication, logEpoch)) return false;
    this.#nodeId = '';
    this.#silentSince = never;
    return true;
  }

  /** Reports whether no heartbeat has arrived for as long as a lease may last. */
  isSilent(now: number): boolean {
    return now - this.#silentSince >= termMs.grantGap;
  }

  /** Reports whether a leader was heard within the time that an election takes. */
  hadLeader(now: number): boolean {
    return now - this.#heardAt < electionMsMax;
  }

  /** Returns the time since the last heartbeat, or since this manager began, ms. */
  silenceMs(now: number): number {
    return now - this.#silentSince;
  }

  /** Returns the leader whose heartbeats arrive, or '' for none. */
  leader(now: number): string {
    return now - this.#silentSince < termMs.silence + termMs.silenceJitter ? this.#nodeId : '';
  }

  /** Records the newest epoch and its leader. Returns false for a message of an older epoch or of another leader. */
  #acceptEpoch({ generation, epoch, nodeId }: Abdication, logEpoch: number): boolean {
    if (generation !== this.#generation || epoch < this.#epoch || epoch < logEpoch) return false;
    if (epoch === this.#epoch) return nodeId === this.#nodeId;
    this.#epoch = epoch;
    this.#nodeId = nodeId;
    this.#grantsFrom = this.#grantedAt + termMs.grantGap;
    return true;
  }
}
