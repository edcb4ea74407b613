import type { IncomingMessage } from 'node:http';
import type { EngineClient } from './engine-client.ts';
import { backoffMs } from '../lib/async.ts';
import { pause, systemClock } from '../lib/clock.ts';
import { linesOf } from '../lib/lines.ts';

const retry = { firstMs: 250, maxMs: 5_000 } as const;

/** Calls `onChange` after each matching event of the engine, and when some may have been missed. Ends with the scope; never rejects. */
export async function followEvents(
  engine: Pick<EngineClient, 'send'>,
  matching: Readonly<Record<string, readonly string[]>>,
  onChange: () => void,
  scope: AbortSignal,
): Promise<void> {
  const filters = JSON.stringify(matching);
  for (let failures = 1; !scope.aborted; failures += 1) {
    try {
      // the engine responds shortly before it subscribes; `since` covers the gap
      const query = { filters, since: Date.now() / 1_000 };
      const stream = await engine.send({ path: '/events', query, isStream: true, signal: scope });
      failures = 0;
      onChange();
      for await (const _ of linesOf(stream as IncomingMessage)) onChange();
    } catch {
      // the engine is away
    }
    await pause(systemClock, backoffMs(retry, failures), scope);
  }
}
