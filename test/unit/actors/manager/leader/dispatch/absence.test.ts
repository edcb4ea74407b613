import { expect, test } from '@jest/globals';
import { awaitReturn } from '../../../../../../actors/manager/leader/dispatch/absence.ts';
import { BusError } from '../../../../../../bus/ports.ts';
import { searchMsMax } from '../../../../../../domain/assign/leader-search.ts';
import type { View } from '../../../../../../domain/store/view.ts';
import { VirtualClock } from '../../../../../support/virtual-clock.ts';

const graceMs = 6_000;
const longestMs = searchMsMax(5);

/** When a node that is not heard from 0 on is given up. @param answer what its connection makes of a question */
async function givenUpAt(
  answer: BusError['code'] | 'an answer',
  { role = 'worker', managerHeard = false, cutAt = 0 } = {},
): Promise<number> {
  const clock = new VirtualClock();
  const view = { count: () => 5, node: () => ({ role }) } as unknown as View;
  const bus = {
    request: () =>
      answer === 'an answer' ? Promise.resolve({}) : Promise.reject(new BusError(answer, '')),
  };
  const acknowledgedAt = () => (managerHeard ? clock.now() : undefined);
  let at = Number.NaN;
  const scope = new AbortController().signal;
  const cut = { cutAt, graceMs, hadServer: () => false };
  void awaitReturn({ bus, clock, view, nodeId: 'self', acknowledgedAt }, 'n1', cut, scope).then(
    () => {
      at = clock.now();
    },
  );
  while (Number.isNaN(at) && clock.now() < 2 * longestMs) {
    await new Promise((resolve) => setImmediate(resolve));
    if (Number.isNaN(at)) clock.advance(100);
  }
  return at;
}

test('a node whose connection is there, and from which nothing comes, is given up after the grace', async () => {
  expect(await givenUpAt('timeout')).toBe(graceMs);
});

test.each(['no-responder', 'disconnected', 'an answer'] as const)(
  'one that may be looking for a server has as long as that may take: %s',
  async (answer) => {
    expect(await givenUpAt(answer)).toBeGreaterThanOrEqual(longestMs);
  },
);

test('another manager’s agent has no server to look for while its own is away', async () => {
  expect(await givenUpAt('no-responder', { role: 'manager' })).toBe(graceMs);
  const managerHeard = true;
  expect(await givenUpAt('no-responder', { role: 'manager', managerHeard })).toBeGreaterThan(
    graceMs,
  );
});

test('a cut of long ago is no excuse', async () => {
  expect(await givenUpAt('no-responder', { cutAt: -longestMs })).toBe(0);
});
