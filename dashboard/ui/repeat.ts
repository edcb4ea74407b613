import { pause, systemClock } from '../../lib/clock.ts';
import { HttpError } from '../../lib/http-error.ts';

const RETRY_MS = 2000;

interface Repetition {
  /** The pause after a success or a refusal, ms. Without it, only failures are repeated. */
  readonly everyMs?: number | undefined;
  /** The pause before the first run, ms. */
  readonly delayMs?: number;
  readonly fail: (error: unknown) => void;
}

/** Reports whether the server understood and refused the request, so that a quick retry would get the same response. */
const isRefusal = (error: unknown): boolean =>
  error instanceof HttpError && error.status < 500 && error.status !== 429;

/** Runs a request, retries it after a failure, and keeps its result current. Returns a function that ends this. */
export function repeat(
  request: (scope: AbortSignal) => Promise<void>,
  { everyMs, delayMs = 0, fail }: Repetition,
): () => void {
  const scope = new AbortController();
  const run = async (): Promise<void> => {
    for (let ms: number | undefined = delayMs; ms !== undefined;) {
      await pause(systemClock, ms, scope.signal);
      if (scope.signal.aborted) return;
      try {
        await request(scope.signal);
        ms = everyMs;
      } catch (error) {
        if (!scope.signal.aborted) fail(error);
        ms = isRefusal(error) ? everyMs : RETRY_MS;
      }
    }
  };
  run().catch(fail);
  return () => scope.abort();
}
