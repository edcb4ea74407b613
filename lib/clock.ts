/** Time as everything in natswarm sees it: xstate's clock plus `now`. Implemented here and by `VirtualClock`. */
export interface Clock {
  /** Returns monotonic milliseconds without a fixed origin. Use it for durations, never for dates. */
  now(): number;
  setTimeout(fn: () => void, ms: number): number;
  clearTimeout(id: number | undefined): void;
}

/** Limits a delay to the range of Node's timers. Outside of it, they print a warning and fire at once. */
const clampDelay = (ms: number): number => Math.min(Math.max(ms, 0), 2 ** 31 - 1);

export const systemClock: Clock = {
  now: () => performance.now(),
  setTimeout: (fn, ms) => Number(setTimeout(fn, clampDelay(ms))),
  clearTimeout: (id) => clearTimeout(id),
};

/** Resolves after `ms`, or as soon as `scope` aborts. It never rejects, so callers must check the scope afterwards. */
export function pause(clock: Clock, ms: number, scope: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (scope.aborted) return resolve();
    const end = (): void => {
      clock.clearTimeout(timer);
      scope.removeEventListener('abort', end);
      resolve();
    };
    const timer = clock.setTimeout(end, ms);
    scope.addEventListener('abort', end, { once: true });
  });
}

/** The intervals of the shared ticks to which periodic timers are aligned, ms. */
const ticksMs = [1_000, 500, 250] as const;
/** A timer can fire this much too early, ms. */
export const earlyMs = 5;

/** Shortens a pause to the last tick within it. Periodic checks then wake an idle process together, which costs less than one by one. */
export function untilTick(clock: Pick<Clock, 'now'>, ms: number): number {
  // `earlyMs` is added so that a timer which fired just before its tick does not wait for that same tick again.
  const tickMs = ticksMs.find((one) => one <= ms);
  return tickMs === undefined ? ms : ms + earlyMs - ((clock.now() + ms + earlyMs) % tickMs);
}

/** Pauses between periodic checks for at most about `ms`, aligned to a shared tick. */
export const tick = (clock: Clock, ms: number, scope: AbortSignal): Promise<void> =>
  pause(clock, untilTick(clock, ms), scope);

/** The reason of aborted scopes. Created once, because an error for each costs as much as the start of an actor. */
export const scopeOver = new DOMException('This operation was aborted', 'AbortError');

/** Resolves with nothing when the scope ends. */
export function aborted(scope: AbortSignal): Promise<undefined> {
  return new Promise((resolve) => {
    if (scope.aborted) return resolve(undefined);
    scope.addEventListener('abort', () => resolve(undefined), { once: true });
  });
}

/** Returns an `AbortSignal.timeout` for any number, even a negative or fractional one, such as the time left until a deadline. */
export const timeoutSignal = (ms: number): AbortSignal =>
  AbortSignal.timeout(clampDelay(Math.ceil(ms)));

/** Returns a signal that is aborted after `ms` on the given clock. */
export function timeoutOn(clock: Pick<Clock, 'setTimeout'>, ms: number): AbortSignal {
  const end = new AbortController();
  clock.setTimeout(() => end.abort(), ms);
  return end.signal;
}
