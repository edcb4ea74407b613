import { expect, test } from '@jest/globals';
import { areJoinersLost } from '../../../../../actors/node/manager/generation-handover.ts';
import { settle } from '../../../../support/settle.ts';
import { VirtualClock } from '../../../../../simulation/virtual-clock.ts';

/** Two joiners, each reached while it `answers`; answers what became of them, and when, ms. */
async function watch(
  answers: (route: string, now: number) => boolean,
  isOver = (_now: number): boolean => false,
): Promise<readonly [boolean, number] | undefined> {
  const clock = new VirtualClock();
  const end = new AbortController();
  let outcome: readonly [boolean, number] | undefined;
  const group = {
    isListening: (route: string) => Promise.resolve(answers(route, clock.now())),
  };
  areJoinersLost(
    group,
    () => ['a', 'b'],
    () => isOver(clock.now()),
    clock,
    end.signal,
  ).then(
    (isLost) => (outcome = [isLost, clock.now()]),
    () => undefined,
  );
  for (let i = 0; i < 100 && outcome === undefined; i++) {
    await settle();
    clock.advance(100);
  }
  end.abort();
  return outcome;
}

test('joiners of which none is reached for a while are lost, within two seconds', async () => {
  const [isLost, at] = (await watch((_, now) => now < 3_000)) ?? [];
  expect(isLost).toBe(true);
  expect(at).toBeGreaterThan(4_000);
  expect(at).toBeLessThan(5_000);
});

test('one of them is enough, and a short silence is none', async () => {
  expect(await watch((route, now) => route === 'b' && now % 1_500 > 1_000)).toBeUndefined();
});

test('nobody is given up once another manager counts', async () => {
  const found = await watch(
    (_, now) => now < 1_000,
    (now) => now >= 2_000,
  );
  expect(found?.[0]).toBe(false);
});
