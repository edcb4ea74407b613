import { Violation } from '../check/violation.ts';

/** A call of the handler. Times are virtual, ms. */
export interface Call {
  readonly type: string;
  readonly task: string;
  readonly exitCode: number | undefined;
  readonly startedAt: number;
  /** Absent if the handler threw, or its process died. */
  finishedAt?: number;
}

export interface Span {
  readonly from: number;
  to: number;
}

export interface History {
  /** The exit code of each container that crashed, by task. */
  readonly crashes: Map<string, number>;
  /** The tasks whose failures the log has, in its order. */
  readonly failures: string[];
  readonly calls: Call[];
  readonly faults: Span[];
}

/** After a fault is repaired, an election and a lease's expiry may still follow, ms. */
const aftermathMs = 8_000;

/** Throws a `Violation` unless delivery was in order and at least once, with repeats only after a fault. Returns the number of repeats. */
export function checkDelivery({ crashes, failures, calls, faults }: History): number {
  if (calls.some(({ type }) => type === 'natswarm.gap'))
    throw new Violation('gap', 'the handler got a gap, although the managers have all events');
  const finished = calls.filter(({ finishedAt }) => finishedAt !== undefined);
  const lost = failures.find((task) => !finished.some((call) => call.task === task));
  if (lost !== undefined) throw new Violation('loss', `the failure of ${lost} was never handled`);

  const delivered = [...new Set(calls.map(({ task }) => task))];
  if (delivered.join() !== failures.join())
    throw new Violation('order', 'first deliveries are not the failures of the log, in its order');

  let repeats = 0;
  for (const call of calls) {
    const { task, exitCode, startedAt } = call;
    if (exitCode !== crashes.get(task))
      throw new Violation('data', `${task} exited with ${crashes.get(task)}, not ${exitCode}`);
    const done = finished.filter((one) => one !== call && (one.finishedAt ?? 0) <= startedAt);
    const previous = failures[failures.indexOf(task) - 1];
    if (previous !== undefined && !done.some((one) => one.task === previous))
      throw new Violation('order', `${task} was delivered before ${previous} was handled`);
    const before = calls.slice(0, calls.indexOf(call));
    const earlier = before.findLast((one) => one.task === task);
    if (earlier?.finishedAt === undefined) continue;
    repeats += 1;
    if (!faults.some(({ from, to }) => from <= startedAt && to + aftermathMs >= earlier.startedAt))
      throw new Violation('repeat', `${task} was handled again at ${startedAt} ms without a fault`);
  }
  return repeats;
}
