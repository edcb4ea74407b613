import { backoffMs, ChangeSignal } from '../lib/async.ts';
import { type Clock, pause } from '../lib/clock.ts';
import { background } from '../lib/report.ts';
import type { SwarmError } from './errors.ts';

/** The state of a program's connection to the bus. */
export interface ConnectionState {
  /**
   * While it is `reconnecting`, calls and streams wait. While it is `refused`, they fail, because the managers do not accept the
   * credentials. The SDK keeps trying in both states.
   */
  readonly status: 'connected' | 'reconnecting' | 'refused' | 'closed';
  /** The cause and its remedy, once they are known. */
  readonly error?: SwarmError;
}

/** The connection to the bus, as a program observes it. */
export interface Connection {
  readonly state: ConnectionState;
  /** Yields the current state, then the latest after each change, until the connection is closed or the signal aborts. */
  follow(signal?: AbortSignal): AsyncGenerator<ConnectionState, void>;
}

export interface ConnectionPorts {
  readonly clock: Clock;
  readonly warn: (message: string) => void;
  /**
   * Finds out why no manager accepts a connection. Resolves with an `Unauthenticated` or `Unavailable` error, or with undefined if a
   * manager accepts connections again. Never rejects.
   */
  readonly diagnose?: (downMs: number, signal: AbortSignal) => Promise<SwarmError | undefined>;
}

const diagnosisBackoff = { firstMs: 1_000, maxMs: 10_000, factor: 1.5 } as const;
/** How long an outage lasts before it causes a warning, ms. An election or a restart takes less. */
const quietMs = 10_000;

/** Tracks the connection's state, and distinguishes an outage from a refusal. The NATS client retries both forever, and reports neither. */
export class ConnectionMonitor implements Connection {
  readonly #ports: ConnectionPorts;
  readonly #changes = new ChangeSignal();
  readonly #listeners = new Set<(state: ConnectionState) => void>();
  #state: ConnectionState = { status: 'connected' };
  #outage: AbortController | undefined;
  /** When the connection was last restored or closed. */
  #settledAt = Number.NEGATIVE_INFINITY;
  #stallWarnedAt = Number.NEGATIVE_INFINITY;

  constructor(ports: ConnectionPorts) {
    this.#ports = ports;
  }

  get state(): ConnectionState {
    return this.#state;
  }

  async *follow(
    signal: AbortSignal = new AbortController().signal,
  ): AsyncGenerator<ConnectionState, void> {
    let lastYielded: ConnectionState | undefined;
    while (!signal.aborted && lastYielded?.status !== 'closed') {
      if (lastYielded === this.#state) {
        await this.#changes.next(signal);
      } else {
        lastYielded = this.#state;
        yield lastYielded;
      }
    }
  }

  /** Calls the listener now and after each change. Returns an unsubscribe function. */
  listen(listener: (state: ConnectionState) => void): () => void {
    listener(this.#state);
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Records that the connection was lost, and starts to look for the cause. */
  lost(): void {
    if (this.#outage !== undefined) return;
    this.#outage = new AbortController();
    this.#set({ status: 'reconnecting' });
    background(this.#diagnose(this.#outage.signal), () => undefined, 'outage_not_diagnosed');
  }

  /** Ends an outage and its diagnosis, because the connection was restored or closed. */
  settle(state: ConnectionState): void {
    this.#outage?.abort();
    this.#outage = undefined;
    this.#settledAt = this.#ports.clock.now();
    this.#set(state);
  }

  /** Warns if a request has been waiting for a leader for too long. Requests that wait at the same time share one warning. */
  stalled(since: number): void {
    const { clock, warn } = this.#ports;
    // The wait counts from the last reconnect at the earliest, because an outage of the connection has its own warning.
    const start = Math.max(since, this.#settledAt);
    const isLong = this.#state.status === 'connected' && clock.now() - start >= quietMs;
    const hasWarned = this.#stallWarnedAt >= start;
    if (!isLong || hasWarned) return;
    this.#stallWarnedAt = clock.now();
    warn('the swarm has no leader that responds; run "natswarm doctor" on a manager. Retrying');
  }

  /** Probes the managers during an outage, until it ends or they refuse the credentials. A long outage causes one warning. */
  async #diagnose(outage: AbortSignal): Promise<void> {
    const { clock, diagnose, warn } = this.#ports;
    const since = clock.now();
    let wasRefused = false;
    let hasWarned = false;
    for (let round = 1; ; round++) {
      await pause(clock, backoffMs(diagnosisBackoff, round), outage);
      const error = outage.aborted ? undefined : await diagnose?.(clock.now() - since, outage);
      if (outage.aborted) return;
      const isRefused = error?.code === 'Unauthenticated';
      // It takes two refusals in a row, because one manager may be a moment behind the others.
      if (isRefused && wasRefused) {
        warn(error.message);
        return this.#set({ status: 'refused', error });
      }
      wasRefused = isRefused;
      if (isRefused || hasWarned) continue;
      const isShortOutage = clock.now() - since < quietMs;
      if (isShortOutage) continue;
      hasWarned = true;
      warn(`${error?.message ?? 'the connection to the bus is lost'}. Retrying`);
      if (error !== undefined) this.#set({ status: 'reconnecting', error });
    }
  }

  #set(state: ConnectionState): void {
    this.#state = state;
    for (const listener of this.#listeners) listener(state);
    this.#changes.notify();
  }
}
