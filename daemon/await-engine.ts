import type { Executor } from '../actors/agent/ports/executor.ts';
import { errorText } from '../domain/errors.ts';
import { pause, systemClock, timeoutSignal } from '../lib/clock.ts';
import { firstToEnd } from '../lib/scopes.ts';
import { type EngineFacts, engineFacts } from '../engine/engine-facts.ts';
import type { Logger } from './log.ts';

/** How often waiting is reported, the limit for an answer, and the pause before the next request, ms. */
const everyMs = { notice: 5_000, answer: 10_000, question: 250 } as const;

/** Repeats the request: an engine that is starting may refuse it. Undefined if the scope ends first. */
export async function awaitEngine(
  engine: string,
  executor: Pick<Executor, 'ready'>,
  logger: Pick<Logger, 'warn'>,
  scope: AbortSignal,
): Promise<EngineFacts | undefined> {
  let error: string | undefined;
  const notice = setInterval(
    () => logger.warn({ engine, error }, 'waiting_for_engine'),
    everyMs.notice,
  );
  try {
    while (!scope.aborted)
      try {
        await executor.ready(scope);
        return await engineFacts(engine, firstToEnd([scope, timeoutSignal(everyMs.answer)]));
      } catch (thrown) {
        error = errorText(thrown);
        await pause(systemClock, everyMs.question, scope);
      }
    return undefined;
  } finally {
    clearInterval(notice);
  }
}
