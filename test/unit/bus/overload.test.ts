import { describe, expect, jest, test } from '@jest/globals';
import { type DialCaller, DialPace } from '../../../bus/nats/dialer.ts';
import { NewestFirst } from '../../../bus/nats/newest-first.ts';

describe('the pace of attempts to connect', () => {
  const paceOf = (caller: DialCaller) => {
    const clock = { now: 0 };
    const pace = new DialPace(
      caller,
      () => clock.now,
      () => 0.5,
    );
    /** An attempt that fails after `tookMs`; answers the pause before the next. */
    const failAfter = (tookMs: number): number => {
      clock.now += tookMs;
      const wait = pace.next();
      clock.now += wait;
      return wait;
    };
    return { pace, failAfter };
  };

  test('stays short while attempts fail at once', () => {
    const { pace, failAfter } = paceOf('worker');
    pace.start();
    for (let i = 0; i < 10; i++) expect(failAfter(2)).toBe(150);
  });

  test('gets slower with slow attempts, and short again with the first quick one', () => {
    const { pace, failAfter } = paceOf('worker');
    pace.start();
    expect([1, 2, 3, 4, 5].map(() => failAfter(2_000))).toEqual([550, 2_050, 5_050, 5_050, 5_050]);
    expect(failAfter(5)).toBe(150);
    expect(failAfter(2_000)).toBe(550);
    pace.reset();
    expect(failAfter(60_000)).toBe(150);
  });

  test("stays short for a manager's agent, which is refused slowly until its manager runs", () => {
    const { pace, failAfter } = paceOf('manager');
    pace.start();
    expect([1, 2, 3, 4, 5].map(() => failAfter(2_000))).toEqual([150, 150, 150, 150, 150]);
  });

  test("the daemon's own connections come first", () => {
    const { pace, failAfter } = paceOf('daemon');
    pace.start();
    expect([failAfter(1), failAfter(5_000)]).toEqual([10, 10]);
  });
});

describe('newest first', () => {
  const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

  test('handles everything, the newest before the older', async () => {
    const handled: number[] = [];
    // The clock stands still, because a stalled test process would make the items too old.
    using _now = jest.spyOn(performance, 'now').mockReturnValue(0);
    const queue = new NewestFirst<number>((item) => handled.push(item), {
      itemsMax: 10,
      ageMsMax: 1_000,
    });
    for (const item of [1, 2, 3]) queue.add(item);
    expect(handled).toEqual([]);
    await turn();
    expect(handled).toEqual([3, 2, 1]);
    queue.add(4);
    await turn();
    expect(handled).toEqual([3, 2, 1, 4]);
  });

  test('drops what is too much, and what is too old', async () => {
    const handled: number[] = [];
    const busyMs = 12;
    const now = jest.spyOn(performance, 'now').mockImplementation(() => handled.length * busyMs);
    const queue = new NewestFirst<number>((item) => handled.push(item), {
      itemsMax: 5,
      ageMsMax: 2.5 * busyMs,
    });
    for (let item = 1; item <= 8; item++) queue.add(item);
    for (let i = 0; i < 10; i++) await turn();
    now.mockRestore();
    expect(handled).toEqual([8, 7, 6]);
  });
});
