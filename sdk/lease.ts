import { limits } from '../domain/common/limits.ts';
import { ChangeSignal } from '../lib/async.ts';
import { pause } from '../lib/clock.ts';
import { hasCode, isOutage } from './errors.ts';
import type { ClientLink } from './link.ts';

/** The options of a lease, which lets only one copy (process) of a program run a consumer or an actor. That copy is the "holder". */
export interface LeaseOptions {
  /**
   * How long another copy waits for a silent holder, ms; from 1 s to 10 minutes, and 3 s by default. Raise it if the program blocks its
   * event loop for longer than two thirds of that.
   */
  readonly leaseMs?: number | undefined;
}

/** One uninterrupted time as the holder. */
export interface Tenure {
  /** Aborts when another copy may have taken over. */
  readonly signal: AbortSignal;
  /** Reports whether the lease is still held. It is exact even if the event loop was blocked and the signal has not aborted yet. */
  readonly isHeld: () => boolean;
}

const standbyPollMs = 500;
const releaseMs = 2_000;

/**
 * Acquires and renews the lease of a consumer or an actor. See "Leases" in docs/internals/bus.md.
 *
 * From its construction until `release`, it keeps requesting the lease in the background. A granted request begins a tenure, or extends
 * the current one. The tenure ends when the leader denies a request, or when the lease expires without a renewal.
 */
export class Lease {
  /** Identifies this copy of the program. */
  readonly holder: string;
  /** A jitter from 0 to 1. It varies the intervals of leases that began together, whose simultaneous requests would delay commands. */
  readonly spread: number;
  readonly #link: ClientLink;
  /** The first word of the bus operations, as in `consumer.hold` and `actor.release`. */
  readonly #noun: 'consumer' | 'actor';
  readonly #request: { readonly id: string; readonly holder: string; readonly leaseMs: number };
  readonly #changes = new ChangeSignal();
  readonly #released = new AbortController();
  readonly #polling: Promise<void>;
  /** Present during a tenure, and aborted at its end. */
  #tenure: AbortController | undefined;
  #validUntil = 0;
  #expiryTimer: number | undefined;
  #hasResponse = false;
  /** The error that has ended the polling for good. `decided` and `acquire` throw it. */
  #failure: unknown;
  /** When the current series of requests without a leader's response began. */
  #stalledSince: number | undefined;

  constructor(
    link: ClientLink,
    noun: 'consumer' | 'actor',
    { leaseMs = limits.leaseMsDefault, ...request }: LeaseOptions & { readonly id: string },
  ) {
    this.#link = link;
    this.#noun = noun;
    this.holder = link.newHolder();
    this.spread = jitterOf(this.holder);
    this.#request = { ...request, holder: this.holder, leaseMs };
    this.#polling = this.#poll().catch((error: unknown) => {
      this.#failure = error;
      this.#endTenure();
    });
  }

  /** Resolves with whether this copy is the holder, once a manager has responded. Rejects like `acquire`. */
  async decided(scope: AbortSignal): Promise<boolean> {
    await this.#until(() => this.#hasResponse, scope);
    return this.#isHeld();
  }

  /**
   * Waits until this copy is the holder. Returns undefined if the scope ends first. Rejects if the managers refuse the request or the
   * client.
   */
  async acquire(scope: AbortSignal): Promise<Tenure | undefined> {
    await this.#until(() => this.#isHeld(), scope);
    if (scope.aborted || this.#tenure === undefined) return undefined;
    const { signal } = this.#tenure;
    return { signal, isHeld: () => !signal.aborted && this.#isHeld() };
  }

  /** Lets another copy take over at once. Never rejects: a lease that is not released expires. */
  async release(): Promise<void> {
    const { id, holder } = this.#request;
    this.#released.abort();
    this.#endTenure();
    await this.#polling;
    if (this.#link.monitor.state.status !== 'connected') return;
    await this.#link.request(`${this.#noun}.release`, { id, holder }, releaseMs).catch(() => {});
  }

  #isHeld(): boolean {
    return this.#tenure !== undefined && this.#link.clock.now() < this.#validUntil;
  }

  async #until(condition: () => boolean, scope: AbortSignal): Promise<void> {
    while (!scope.aborted) {
      if (this.#failure !== undefined) throw this.#failure;
      if (condition()) return;
      await this.#changes.next(scope);
    }
  }

  /** Requests or renews the lease until `release`. Without a response, a held lease stays valid until it expires. */
  async #poll(): Promise<void> {
    const { clock } = this.#link;
    const { signal } = this.#released;
    const { leaseMs } = this.#request;
    while (!signal.aborted) {
      const sentAt = clock.now();
      const isHeld = await this.#requestLease();
      if (signal.aborted) return;
      this.#hasResponse ||= isHeld !== undefined;
      // This copy counts the lease from sending the request, and the leader from its arrival. So it always expires here first.
      if (isHeld === true) this.#extend(sentAt + leaseMs);
      if (isHeld === false) this.#endTenure();
      // Renew after about a third of the lease. That counts from the request, so that a slow response does not postpone the renewal.
      const renewAt = sentAt + leaseMs / (3 + this.spread / 2);
      const waitMs = isHeld ? Math.max(0, renewAt - clock.now()) : standbyPollMs;
      await pause(clock, waitMs, signal);
    }
  }

  /** Requests or renews the lease. Returns whether this copy holds it, or undefined during an outage or if rate-limited. */
  async #requestLease(): Promise<boolean | undefined> {
    const timeoutMs = limits.leaseMsDefault;
    const since = this.#stalledSince ?? this.#link.clock.now();
    this.#stalledSince = undefined;
    try {
      const { result } = await this.#link.request(`${this.#noun}.hold`, this.#request, timeoutMs);
      return (result as { readonly Held: boolean }).Held;
    } catch (error) {
      if (hasCode(error, 'ResourceExhausted')) return undefined;
      // Any outage counts as a missing leader, because this request usually times out before the manager stops looking for a leader.
      if (!isOutage(error)) throw error;
      this.#stalledSince = since;
      this.#link.monitor.stalled(since);
      return undefined;
    }
  }

  #extend(validUntil: number): void {
    const { clock } = this.#link;
    // If the lease has expired meanwhile, another copy may have held it. So the old tenure ends, and a new one begins.
    if (!this.#isHeld()) this.#endTenure();
    this.#tenure ??= new AbortController();
    this.#validUntil = validUntil;
    clock.clearTimeout(this.#expiryTimer);
    this.#expiryTimer = clock.setTimeout(() => this.#endTenure(), validUntil - clock.now());
    this.#changes.notify();
  }

  #endTenure(): void {
    this.#link.clock.clearTimeout(this.#expiryTimer);
    this.#tenure?.abort();
    this.#tenure = undefined;
    this.#changes.notify();
  }
}

/** Derives a number from 0 to 1 from a holder's name, so that it differs between copies without a source of randomness. */
function jitterOf(holder: string): number {
  let hash = 0;
  for (const character of holder) hash = (hash * 31 + character.charCodeAt(0)) & 0xff_ff;
  return (hash % 101) / 100;
}
