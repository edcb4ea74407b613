import type { LogItem } from '../actors/manager/remote/log-items.ts';
import type { LogReading } from '../actors/manager/remote/task-logs.ts';
import { logNanosOf, timeOf } from '../domain/monitoring/logs/place.ts';
import type { SimulatedEngine } from './container-engine.ts';

/** Writes a container's whole output, with the timestamps by which readers page through it. */
export function printOutput(engine: SimulatedEngine, task: string, texts: readonly string[]): void {
  const now = new Date().toISOString().slice(0, -1);
  for (const [n, line] of texts.flatMap((text) => text.split('\n')).entries())
    engine.print(task, 'stdout', `${now}${String(n).padStart(6, '0')}Z ${line}`);
}

/** Returns a container's output for `service.logs`, which always sends a number as `tail`, and `since` with nine decimals. */
export function readOutput(engine: SimulatedEngine, { task, options }: LogReading): LogItem {
  const since = BigInt(options.since.replace('.', ''));
  const tail = engine.get(task.id)?.log.slice(-Number(options.tail)) ?? [];
  return tail.filter(({ data }) => logNanosOf(timeOf(data) ?? '') >= since);
}
