import { expect, test } from '@jest/globals';
import { awaitReturn } from '../../../../../../actors/manager/leader/dispatch/absence.ts';
import type { ProbeHost } from '../../../../../../actors/manager/ports.ts';
import { BusError } from '../../../../../../bus/ports.ts';
import {
  searchMsMax,
  switchMsMax,
} from '../../../../../../domain/orchestration/sessions/leader-search.ts';
import type { View } from '../../../../../../domain/store/view.ts';
import { VirtualClock } from '../../../../../../simulation/virtual-clock.ts';

type HostAnswer = Awaited<ReturnType<ProbeHost>>;

const graceMs = 6_000;
const longestMs = searchMsMax(5);

/** When a node that is not heard from 0 on is given up. @param answer what its connection makes of a question */
async function givenUpAt(
  answer: BusError['code'] | 'an answer',
  {
    role = 'worker',
    managerHeard = false,
    cutAt = 0,
    hadServer = false,
    host = 'nothing' as HostAnswer,
  } = {},
): Promise<number> {
  const clock = new VirtualClock();
  const view = {
    count: () => 5,
    node: () => ({ role, status: { addr: '192.0.2.1' } }),
  } as unknown as View;
  const bus = {
    request: () =>
      answer === 'an answer' ? Promise.resolve({}) : Promise.reject(new BusError(answer, '')),
  };
  const acknowledgedAt = () => (managerHeard ? clock.now() : undefined);
  let at = Number.NaN;
  const scope = new AbortController().signal;
  const cut = { cutAt, graceMs, hadServer: () => hadServer };
  const probeHost = () => Promise.resolve(host);
  void awaitReturn(
    { bus, clock, view, nodeId: 'self', acknowledgedAt, probeHost },
    'n1',
    cut,
    scope,
  ).then(() => {
    at = clock.now();
  });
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

test('while a server was available, only a daemon that is seen to run gets the longest search', async () => {
  const at = (host: HostAnswer) => givenUpAt('no-responder', { hadServer: true, host });
  expect(await at('nothing')).toBe(switchMsMax(5));
  expect(await at('host')).toBe(switchMsMax(5));
  expect(await at('daemon')).toBeGreaterThanOrEqual(longestMs);
});
