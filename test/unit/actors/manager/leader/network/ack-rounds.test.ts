import { expect, test } from '@jest/globals';
import { AckRounds } from '../../../../../../actors/manager/leader/network/ack-rounds.ts';
import { settle } from '../../../../../support/settle.ts';
import { VirtualClock } from '../../../../../../simulation/virtual-clock.ts';

/** @param isHeard whether the leader may speak */
function build(isHeard = (): boolean => true) {
  const clock = new VirtualClock();
  const start = clock.now();
  const told: string[] = [];
  const note = (what: string, nodeIds: Iterable<string>): void =>
    void told.push(`${clock.now() - start} ${what} ${[...nodeIds].join()}`);
  const rounds = new AckRounds({
    clock,
    resend: (nodeIds) => note('again', nodeIds),
    giveUp: (nodeIds) => {
      if (isHeard()) note('missing', nodeIds);
      return isHeard();
    },
  });
  return { clock, rounds, told };
}

test('a node whose link loses everything for a while is told until it answers', async () => {
  const { clock, rounds, told } = build();
  rounds.begin(7, ['a', 'b']);
  rounds.acknowledged('a', 7);
  clock.advance(2_500);
  expect(told).toEqual(['300 again b', '900 again b', '2100 again b']);
  rounds.acknowledged('b', 8);
  await rounds.last;
  clock.advance(10_000);
  expect(told).toHaveLength(3);
});

test('after three seconds nobody waits for a node that does not answer', async () => {
  const { clock, rounds, told } = build();
  rounds.begin(7, ['a']);
  rounds.acknowledged('a', 6);
  clock.advance(3_000);
  await rounds.last;
  expect(told.at(-1)).toBe('3000 missing a');
});

test('a leader that may not speak for a while gives nobody up: it has told them nothing', async () => {
  let isHeard = false;
  const { clock, rounds, told } = build(() => isHeard);
  let isSettled = false;
  rounds.begin(7, ['a']);
  const settled = rounds.last.then(() => (isSettled = true));
  clock.advance(5_000);
  await settle();
  expect(isSettled).toBe(false);
  isHeard = true;
  clock.advance(2_000);
  expect(told.at(-1)).toBe('6000 missing a');
  await settled;
});
