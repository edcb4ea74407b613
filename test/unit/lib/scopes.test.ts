import { getEventListeners } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, test } from '@jest/globals';
import { aborted } from '../../../lib/clock.ts';
import { firstToEnd, inScope } from '../../../lib/scopes.ts';

test.each([0, 1])('a scope ends with outer scope %i, and with its reason', (first) => {
  const outer = [new AbortController(), new AbortController()];
  const scope = firstToEnd(outer.map(({ signal }) => signal));
  expect(scope.aborted).toBe(false);
  outer[first]?.abort('first');
  outer[1 - first]?.abort('second');
  expect(scope.reason).toBe('first');
});

test('a scope inside one that has ended has ended, too', async () => {
  const outer = [new AbortController().signal, AbortSignal.abort('over')];
  expect(firstToEnd(outer).reason).toBe('over');
  expect(await inScope(outer, async (scope) => scope.reason)).toBe('over');
});

test('1,000 pieces of work end with their scope, which has one listener', async () => {
  const outer = new AbortController();
  const all = Array.from({ length: 1_000 }, () => inScope([outer.signal], aborted));
  expect(getEventListeners(outer.signal, 'abort')).toHaveLength(1);
  outer.abort();
  expect(await Promise.all(all)).toHaveLength(1_000);
});

type Use = (outer: AbortSignal, see: (scope: AbortSignal) => void) => Promise<unknown>;
test.each<[string, Use]>([
  ['work that is done', (outer, see) => inScope([outer], async (scope) => see(scope))],
  [
    'work that has failed',
    (outer, see) => inScope([outer], (scope) => Promise.reject(see(scope))).catch(() => undefined),
  ],
  [
    'a scope that another one has ended',
    async (outer, see) => {
      const other = new AbortController();
      see(firstToEnd([outer, other.signal]));
      other.abort();
    },
  ],
])('a lasting scope keeps nothing of %s', async (_, use) => {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  const outer = new AbortController();
  const seen: WeakRef<AbortSignal>[] = [];
  await use(outer.signal, (scope) => seen.push(new WeakRef(scope)));
  // a weak reference holds until the end of its turn
  await nextTurn();
  collect();
  expect(seen.map((one) => one.deref())).toEqual([undefined]);
  outer.abort();
});
