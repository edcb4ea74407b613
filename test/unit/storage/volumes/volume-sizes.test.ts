import { expect, test } from '@jest/globals';
import { measuringShare } from '../../../../domain/orchestration/volume-placement/size-budget.ts';
import { VolumeSizes, type VolumeState } from '../../../../storage/volumes/volume-sizes.ts';
import { range } from '../../../support/tier.ts';

const [roundMs, hour] = [30_000, 3_600_000];
const never = new AbortController().signal;

const stateOf = (name: string, changes: Partial<VolumeState> = {}): VolumeState => ({
  name,
  dir: name,
  dataId: 'first',
  realPath: undefined,
  stamp: 'first',
  ...changes,
});

/** A node whose measurements take `costOf` ms, and return their own number as the size. */
function node(costOf: (name: string) => number = () => 20) {
  let now = 0;
  const runs: string[] = [];
  const sizes = new VolumeSizes({ now: () => now }, async (name) => {
    now += costOf(name);
    return runs.push(name);
  });
  /** One request of the leader, after its pause. */
  const round = (states: readonly VolumeState[], isUsed = (_name: string): boolean => false) => {
    now += roundMs;
    sizes.noteUse(({ name }) => isUsed(name));
    return Promise.all(states.map((state) => sizes.sizeOf(state, never)));
  };
  return { sizes, runs, round, now: () => now, pass: (ms: number) => (now += ms) };
}

const volumes = (count: number): VolumeState[] => range(0, count).map((n) => stateOf(`v${n}`));

test('volumes that nothing uses are measured once', async () => {
  const { round, runs, now } = node();
  while (now() < 3 * hour) await round(volumes(200));
  expect(runs).toHaveLength(200);
});

test('a volume in use is measured in each round, however many idle ones the node has', async () => {
  const { round, runs } = node();
  await round(volumes(200));
  for (const _ of range(0, 10)) await round(volumes(200), (name) => name === 'v7');
  expect(runs.slice(200)).toEqual(Array(10).fill('v7'));
});

test.each<[string, number, (name: string, round: number) => boolean]>([
  ['200 small volumes that are always mounted', 20, () => true],
  ['200 large volumes that are always mounted', 2_000, () => true],
  ['200 large volumes that jobs mount in turn', 2_000, (name, n) => name === `v${n % 200}`],
])('%s share one budget', async (_, costMs, isUsed) => {
  const { round, runs, now } = node(() => costMs);
  const all = volumes(200);
  await round(all);
  const began = now();
  // long enough for three measurements of each
  for (let n = 0; now() - began < (3.1 * 200 * costMs) / measuringShare; n++)
    await round(all, (name) => isUsed(name, n));
  const repeated = runs.slice(200);
  expect(new Set(repeated).size).toBe(200);
  expect((repeated.length * costMs) / (now() - began)).toBeLessThanOrEqual(measuringShare);
});

test('a large volume does not delay the measurements of a small one', async () => {
  const { round, runs } = node((name) => (name === 'v0' ? 60_000 : 20));
  for (const _ of range(0, 20)) await round(volumes(2), () => true);
  expect(runs).toEqual(['v0', ...Array<string>(20).fill('v1')]);
});

test('a use that the budget has postponed is measured later, once', async () => {
  const { round, runs, now } = node(() => 1_000);
  await round(volumes(1));
  expect(await round(volumes(1), () => true)).toEqual([1]);
  while (now() < hour) await round(volumes(1));
  expect(runs).toHaveLength(2);
});

test('a change of the top directory counts as a use', async () => {
  const { round } = node();
  const [before, after] = [stateOf('v'), stateOf('v', { stamp: 'second' })];
  expect([await round([before]), await round([after]), await round([after])]).toEqual([
    [1],
    [2],
    [2],
  ]);
});

test('other data is measured at once, whatever the former data has cost', async () => {
  const { round, sizes } = node(() => 60_000);
  const replaced = stateOf('v', { dataId: 'second' });
  await round([stateOf('v')]);
  expect(await round([replaced])).toEqual([2]);
  sizes.forget('v');
  expect(await round([replaced])).toEqual([3]);
});

test('a volume on which nobody requests reports is forgotten', async () => {
  const { round, pass } = node();
  await round(volumes(1));
  pass(hour);
  expect(await round(volumes(1))).toEqual([2]);
});

/** A node whose measurements end when the test settles them. */
function slowNode() {
  let now = 0;
  const pending: PromiseWithResolvers<number>[] = [];
  const sizes = new VolumeSizes({ now: () => now }, () => {
    const run = Promise.withResolvers<number>();
    pending.push(run);
    return run.promise;
  });
  const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
  const report = async (isUsed = false) => {
    await settled();
    now += roundMs;
    sizes.noteUse(() => isUsed);
    const size = await sizes.sizeOf(stateOf('v'), AbortSignal.abort());
    await settled();
    return size;
  };
  return { sizes, pending, report };
}

test('a measurement that a restore has overtaken is discarded', async () => {
  const { sizes, pending, report } = slowNode();
  await report();
  sizes.forget('v');
  pending[0]?.resolve(1);
  expect(await report()).toBe('unknown');
  pending[1]?.resolve(2);
  expect(await report()).toBe(2);
});

test('a use during a measurement starts no second one beside it, but one after it', async () => {
  const { pending, report } = slowNode();
  await report();
  await report(true);
  pending[0]?.resolve(1);
  for (const _ of range(0, 2 / measuringShare)) await report();
  expect(pending).toHaveLength(2);
});

test('a measurement that has failed is repeated', async () => {
  const { pending, report } = slowNode();
  await report();
  pending[0]?.reject(new Error('du failed'));
  expect(await report()).toBe('unknown');
  pending[1]?.resolve(5);
  expect(await report()).toBe(5);
});
