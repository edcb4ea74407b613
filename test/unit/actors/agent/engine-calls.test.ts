import { expect, test } from '@jest/globals';
import { EngineCalls } from '../../../../actors/agent/engine-calls.ts';
import { settle } from '../../../support/settle.ts';

function harness() {
  const scope = new AbortController();
  const calls = new EngineCalls<string>(scope.signal, (event) => void events.push(event));
  const heard: string[] = [];
  const events: string[] = [];
  const signals: AbortSignal[] = [];
  const ends: ((end: string) => void)[] = [];
  return {
    scope,
    calls,
    heard,
    events,
    signals,
    ends,
    begin: () =>
      calls.begin(
        (signal) => {
          signals.push(signal);
          return new Promise((resolve) => ends.push(resolve));
        },
        (end) => heard.push(end),
      ),
  };
}

test('calls share a signal until one is left before its end, which nobody hears then', async () => {
  const { calls, begin, ends, heard, signals } = harness();
  begin();
  ends[0]?.('first');
  await settle();
  calls.abandon();
  begin();
  expect(signals[1]).toBe(signals[0]);
  expect(signals[1]?.aborted).toBe(false);
  calls.abandon();
  expect(signals[1]?.aborted).toBe(true);
  begin();
  expect(signals[2]?.aborted).toBe(false);
  ends[1]?.('second');
  ends[2]?.('third');
  await settle();
  expect(heard).toEqual(['first', 'third']);
});

test('the end of a call that was cut is heard', async () => {
  const { calls, begin, ends, heard, signals } = harness();
  begin();
  calls.interrupt();
  expect(signals[0]?.aborted).toBe(true);
  ends[0]?.('cut');
  await settle();
  expect(heard).toEqual(['cut']);
});

test('the end of the scope aborts the call that is under way and each one after it', () => {
  const { scope, calls, begin, signals } = harness();
  begin();
  calls.interrupt();
  begin();
  scope.abort();
  expect(signals[1]?.aborted).toBe(true);
  calls.abandon();
  begin();
  expect(signals[2]?.aborted).toBe(true);
  expect(signals).toHaveLength(3);
});

test('a call that rejects though it never should is reported', async () => {
  const { calls, events, heard } = harness();
  calls.begin(
    () => Promise.reject(new Error('bug')),
    (end) => heard.push(end),
  );
  await settle();
  expect(events).toEqual(['engine_call_failed']);
});
