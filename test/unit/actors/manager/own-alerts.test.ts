import { expect, test } from '@jest/globals';
import { OwnAlerts } from '../../../../actors/manager/alerts/own-alerts.ts';
import type { Bus } from '../../../../bus/ports.ts';
import { VirtualClock } from '../../../../simulation/virtual-clock.ts';
import { Pager } from '../../domain/monitoring/alerts/pager.ts';

test('a lost quorum is reported after an error, and while the disk cannot be read', async () => {
  const [clock, scope] = [new VirtualClock(), new AbortController()];
  const [titles, events] = [[] as string[], new Set<string>()];
  let looks = 0;
  const alerts = new OwnAlerts({
    nodeId: 'n1',
    view: new Pager().store,
    bus: { subscribe: () => () => undefined } as unknown as Bus,
    clock,
    wallNow: () => clock.now(),
    report: (event) => void events.add(event),
    hasLeader() {
      if (++looks === 1) throw new Error('a defect');
      return false;
    },
    ownMetrics: () => Promise.reject(new Error('EIO')),
    async sendAlert(_, message) {
      titles.push(...message.alerts.map(({ title }) => title));
      return {};
    },
  });
  const running = alerts.run(scope.signal);
  for (let step = 0; step < 24; step++) {
    await new Promise(setImmediate);
    clock.advance(5_000);
  }
  scope.abort();
  await running;
  expect([titles, [...events]]).toEqual([['The swarm has no leader'], ['alerts_not_watched']]);
});
