import type { Abdication, LeaderHeartbeat } from '../../../bus/bodies.ts';
import { termMs } from './quorum.ts';

const never = Number.NEGATIVE_INFINITY;
/** Including an election among the servers of the log. */
const electionMsMax = 12_000;

/**
 * Which leader's heartbeats arrive, and whether this manager supports its lease. It supports the newest epoch only, and a newer one only
 * `grantGap` after its last grant to an older one. It remembers nothing across a restart, so it waits as long after one.
 */
export class LeaseGrant {
  readonly #generation: number;
  #epoch = 0;
  #nodeId = '';
  #lastAt: number;
  /** When a leader was heard last, also if it has stepped down since. */
  #heardAt = never;
  #grantedAt: number;
  #grantedEpoch = 0;
  #grantedTo = '';
  /** The newest leader gets grants from here on. */
  #from: number;

  /** @param now on the monotonic clock, ms, as everywhere here */
  constructor(generation: number, now: number, noGrantSince = now) {
    this.#generation = generation;
    this.#lastAt = now;
    this.#grantedAt = noGrantSince;
    this.#from = noGrantSince + termMs.grantGap;
  }

  /** Highest epoch known from heartbeats. */
  get epoch(): number {
    return this.#epoch;
  }

  get ownFrom(): number {
    return this.#grantedAt + termMs.grantGap;
  }

  /**
   * Takes a leader's heartbeat; true when its lease may count on this manager.
   * @param logEpoch highest epoch that this manager has seen in the log
   */
  hear(heartbeat: LeaderHeartbeat, logEpoch: number, now: number): boolean {
    if (!this.#take(heartbeat, logEpoch)) return false;
    this.#lastAt = now;
    this.#heardAt = now;
    if (now < this.#from) return false;
    this.#grantedAt = now;
    this.#grantedEpoch = heartbeat.epoch;
    this.#grantedTo = heartbeat.nodeId;
    return true;
  }

  /**
   * The leader has stepped down, so no manager must wait for the end of its lease. True when it was the newest leader. If the next one was
   * faster than this message, its lease counts from now on.
   */
  release(abdication: Abdication, logEpoch: number): boolean {
    const { generation, epoch, nodeId } = abdication;
    // The lease of an earlier leader may still run: only its own has ended.
    if (
      generation === this.#generation &&
      epoch === this.#grantedEpoch &&
      nodeId === this.#grantedTo
    ) {
      this.#grantedAt = never;
      if (epoch < this.#epoch) this.#from = never;
    }
    if (!this.#take(abdication, logEpoch)) return false;
    this.#nodeId = '';
    this.#lastAt = never;
    return true;
  }

  /** No heartbeat has arrived for as long as a lease may last. */
  isSilent(now: number): boolean {
    return now - this.#lastAt >= termMs.grantGap;
  }

  /** A leader was heard no longer ago than an election takes. */
  hadLeader(now: number): boolean {
    return now - this.#heardAt < electionMsMax;
  }

  /** Time since the last heartbeat, or since this manager began, ms. */
  silenceMs(now: number): number {
    return now - this.#lastAt;
  }

  /** The leader whose heartbeats arrive; '' for none. */
  leader(now: number): string {
    return now - this.#lastAt < termMs.silence + termMs.silenceJitter ? this.#nodeId : '';
  }

  /** Notes the newest epoch; false for a message of an older one or of another leader. */
  #take({ generation, epoch, nodeId }: Abdication, logEpoch: number): boolean {
    if (generation !== this.#generation || epoch < this.#epoch || epoch < logEpoch) return false;
    if (epoch === this.#epoch) return nodeId === this.#nodeId;
    this.#epoch = epoch;
    this.#nodeId = nodeId;
    this.#from = this.#grantedAt + termMs.grantGap;
    return true;
  }
}
