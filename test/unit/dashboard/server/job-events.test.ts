import { expect, test } from '@jest/globals';
import { EventFeed, toClientEvent } from '../../../../api/clients/event-feed.ts';
import { jobNameOf } from '../../../../api/operations/dispatch.ts';
import { EventCache } from '../../../../dashboard/server/event-cache.ts';
import { pastEvents } from '../../../../dashboard/server/past-events.ts';
import { createTemplate } from '../../api/watch/template-world.ts';
import { clusterOf } from '../../domain/orchestration/planners/world.ts';

test('the history omits dispatched jobs, but not their template or a service with a similar name', async () => {
  const world = clusterOf(1);
  const feed = new EventFeed(1, 0);
  world.onApplied = (applied) => feed.take(applied, world.store.index, world.now);
  world.fate = () => ({ runsMs: 10, ends: 'failed' });
  createTemplate(world);
  const similar = jobNameOf('tenant', 'a');
  world.create(similar);
  const name = jobNameOf('render', 'a');
  const { id } = world.send('service.dispatch', {
    template: 'render',
    name,
    key: 'a',
    jobDigest: 'digest',
  });
  world.run(1_000);
  world.send('service.remove', { id });
  world.run(1_000);

  const page = {
    events: feed.since(0).map(toClientEvent),
    next: { after: 1 },
    isMore: false,
    isWhole: true,
  };
  const cache = new EventCache({ get: <T>() => Promise.resolve(page as T) }, () => 0);
  const { events } = pastEvents(await cache.newest(0, ''), { hasLogs: true });
  expect(new Set(events.map((event) => event.name))).toEqual(new Set(['render', similar]));
});
