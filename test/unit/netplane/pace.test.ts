import { expect, test } from '@jest/globals';
import { Pace } from '../../../netplane/pace.ts';
import { Rounds } from '../../../lib/async.ts';
import { settle } from '../../support/settle.ts';
import { VirtualClock } from '../../../simulation/virtual-clock.ts';

function paced(roundMs: number) {
  const clock = new VirtualClock();
  const pace = new Pace({
    now: () => clock.now(),
    sleep: (ms) => new Promise((resolve) => clock.setTimeout(resolve, ms)),
  });
  const begins: number[] = [];
  const round = async (): Promise<void> => {
    begins.push(clock.now());
    clock.advance(roundMs);
  };
  const rounds = new Rounds(
    () => pace.count(round),
    () => pace.ready(),
  );
  /** Asks for a round, and resolves with how long it was delayed, ms. */
  const delay = async (): Promise<number> => {
    const asked = clock.now();
    const done = rounds.next();
    await settle();
    clock.step();
    await done;
    return (begins.at(-1) ?? Number.NaN) - asked;
  };
  return { clock, rounds, begins, delay };
}

test('a few changes in a row never wait', async () => {
  const { delay } = paced(25);
  for (let n = 0; n < 10; n++) expect(await delay()).toBe(0);
});

test.each([
  [25, 75],
  [150, 400],
  [30_000, 400],
])('endless rounds of %i ms have pauses of %i ms, and none after a rest', async (ms, pauseMs) => {
  const { clock, delay } = paced(ms);
  const delays: number[] = [];
  for (let n = 0; n < 50; n++) delays.push(await delay());
  expect([Math.max(...delays), delays.at(-1)]).toEqual([pauseMs, pauseMs]);
  clock.advance(400);
  expect(await delay()).toBe(0);
});

test('all changes of a pause share one round', async () => {
  const { clock, rounds, begins } = paced(1_000);
  await rounds.next();
  const waiting = [rounds.next()];
  await settle();
  clock.advance(200);
  waiting.push(rounds.next());
  await settle();
  clock.advance(200);
  await Promise.all(waiting);
  expect(begins).toEqual([0, 1_400]);
});
