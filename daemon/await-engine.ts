import type { Executor } from '../actors/agent/ports/executor.ts';
import { errorText } from '../domain/common/errors.ts';
import { pause, systemClock, timeoutSignal } from '../lib/clock.ts';
import { firstToEnd } from '../lib/scopes.ts';
import { type EngineFacts, engineFacts } from '../engine/engine-facts.ts';
import type { Logger } from './log.ts';

/** The interval of the "waiting" warning, the timeout of a request, and the pause before a retry, in ms. */
const timingMs = { notice: 5_000, timeout: 10_000, retry: 250 } as const;

/** Waits for the engine and returns its facts, or undefined if the scope aborts. It retries, as a starting engine may refuse requests. */
export async function awaitEngine(
  engine: string,
  executor: Pick<Executor, 'ready'>,
  logger: Pick<Logger, 'warn'>,
  scope: AbortSignal,
): Promise<EngineFacts | undefined> {
  let error: string | undefined;
  using _notice = setInterval(
    () => logger.warn({ engine, error }, 'waiting_for_engine'),
    timingMs.notice,
  );
  while (!scope.aborted)
    try {
      await executor.ready(scope);
      return await engineFacts(engine, firstToEnd([scope, timeoutSignal(timingMs.timeout)]));
    } catch (thrown) {
      error = errorText(thrown);
      await pause(systemClock, timingMs.retry, scope);
    }
  return undefined;
}
