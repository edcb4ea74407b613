// The real values of waits that tests on hosts shorten. The others are asserted beside their rules, such as those of probes in
// test/unit/actors/agent/probe.machine.test.ts, and those of alerts in test/sim/alerts.test.ts.

import { expect, test } from '@jest/globals';
import { CheckSchedule } from '../../../../domain/proxy/checks.ts';
import { hasSettled } from '../../../../domain/proxy/listeners.ts';

test.each([
  ['has been ready', true, 30_000],
  ['has never been ready', false, 60_000],
])(
  'the listeners of a task that %s settle after their time without a change',
  (_, wasReady, ms) => {
    const sockets = { open: [9_000], unreachable: [], exposed: [] };
    expect([ms - 1, ms].map((one) => hasSettled(sockets, one, wasReady))).toEqual([false, true]);
  },
);

test('a site that works is checked again after 30 s', () => {
  const [schedule, site] = [new CheckSchedule(), { host: 'a.example', digest: 1, routes: [] }];
  schedule.next([site], 0);
  schedule.done([site], 0);
  expect(schedule.next([site], 1)).toEqual({ sites: [], wakeAt: 30_000 });
});
