import { Fault } from '../../../../domain/common/errors.ts';
import type { JoinRequest } from '../../../../domain/managers/membership/requests.ts';
import { backoffMs } from '../../../../lib/async.ts';
import { type Clock, pause } from '../../../../lib/clock.ts';
import type { OwnAddresses } from '../../identity.ts';

/** Requests a certificate from a manager. Rejects with its `Fault`, or with `Unavailable` without a response. */
export type JoinAttempt<T> = (addr: string, scope: AbortSignal) => Promise<T>;

/** Attempts while a client waits, and the pauses between them, ms; as Docker's daemon has them. */
const triesMin = 5;
const retry = { firstMs: 2_000, maxMs: 30_000 } as const;

/**
 * Repeats the request while no manager replies. If `triesMin` attempts fail while a client still waits, as when the managers refuse
 * connections at once, it rejects. Otherwise it continues in the background, with growing pauses, until the scope ends.
 * @param isAwaited whether a client still waits for the result
 */
export async function retryWhileUnavailable<T>(
  attempt: () => Promise<T>,
  isAwaited: () => boolean,
  clock: Clock,
  scope: AbortSignal,
  onFailure: (error: Fault) => void = () => undefined,
): Promise<T> {
  for (let tries = 1; ; tries++) {
    try {
      return await attempt();
    } catch (error) {
      const isFinal = !(error instanceof Fault) || error.code !== 'Unavailable';
      if (isFinal || scope.aborted || (tries >= triesMin && isAwaited())) throw error;
      onFailure(error);
    }
    await pause(clock, backoffMs(retry, Math.max(1, tries - triesMin + 1)), scope);
    scope.throwIfAborted();
  }
}

export interface JoiningOptions<T> {
  readonly request: JoinRequest;
  readonly addresses: OwnAddresses;
  readonly attempt: JoinAttempt<T>;
  readonly clock: Clock;
  /** How long the client waits, ms; the join continues afterwards. */
  readonly clientTimeoutMs: number;
  readonly scope: AbortSignal;
}

/** A join that is under way: the node has no certificate yet. */
export class Joining<T> {
  /** Resolves with the response of the manager that admits the node. Rejects with a `Fault`, or when the scope ends. */
  readonly joined: Promise<T>;
  readonly request: JoinRequest;
  readonly addresses: OwnAddresses;
  /** Why the last try failed; '' for none. */
  error = '';

  constructor({ request, addresses, attempt, clock, clientTimeoutMs, scope }: JoiningOptions<T>) {
    this.request = request;
    this.addresses = addresses;
    const until = clock.now() + clientTimeoutMs;
    this.joined = retryWhileUnavailable(
      () => firstOf(request.remoteAddrs, (addr) => attempt(addr, scope)),
      () => clock.now() < until,
      clock,
      scope,
      ({ message }) => (this.error = message),
    );
  }
}

/** Tries one manager after the other until one responds. A manager's own refusal is final. */
export async function firstOf<T>(
  addrs: readonly string[],
  send: (addr: string) => Promise<T>,
): Promise<T> {
  let last: unknown;
  for (const addr of addrs)
    try {
      return await send(addr);
    } catch (error) {
      if (!(error instanceof Fault) || error.code !== 'Unavailable') throw error;
      last = error;
    }
  throw last;
}
