import type { Socket } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from '@jest/globals';
import * as v from 'valibot';
import { AccessLog, type AccessLogPorts } from '../../../api/access-log.ts';
import { EventFeed, type PlacedEvent, toClientEvent } from '../../../api/clients/event-feed.ts';
import { auditEntry, passesFilter } from '../../../cmd/commands/audit-entry.ts';
import { limits } from '../../../domain/common/limits.ts';
import { eventKinds } from '../../../domain/interface/events/schemas.ts';
import { clusterOf } from '../domain/orchestration/planners/world.ts';

function swarmWithWeb() {
  const world = clusterOf(0);
  world.addNode('n1', {}, 'h1');
  world.create('web');
  world.settle();
  const feed = new EventFeed(1, world.store.index);
  const events: PlacedEvent[] = [];
  world.onApplied = (applied) => {
    events.push(...feed.take(applied, world.store.index, world.now, [], world.store));
    for (const { kind, data } of events) v.parse(eventKinds[kind].data, data);
  };
  const state = { user: 'user alice', hasLeader: true, logged: [] as string[] };
  const accessLog = new AccessLog({
    swarm: {
      local: () => ({ manager: true, nodeId: 'n1' }),
      command: async (name: string, body: object) => {
        if (!state.hasLeader) throw new Error('no leader');
        return world.send(name, body);
      },
    },
    userOf: async () => state.user,
    log: (event: string) => state.logged.push(event),
    now: () => world.now,
  } as unknown as AccessLogPorts);
  const forward = (): Promise<void> => {
    accessLog.beginForward({} as Socket)(world.tasks('web')[0]?.id ?? '');
    return nextTurn();
  };
  return { world, events, state, forward };
}

test('the connections of a port forward are recorded once a minute for each user', async () => {
  const { world, events, state, forward } = swarmWithWeb();
  await forward();
  await forward();
  expect(events).toHaveLength(1);
  state.user = 'user bob';
  await forward();
  world.now += limits.forwardReportMs;
  await forward();
  expect(events).toHaveLength(3);
  const entry = auditEntry(toClientEvent(events[0] as PlacedEvent));
  expect(entry).toMatchObject({ command: 'port-forward', name: 'web', change: 'web.1 on node h1' });
  const hostnames = new Map([['n1', 'h1']]);
  const filters = [{ service: 'web' }, { node: 'h1' }, { node: 'h2' }];
  expect(filters.map((filter) => passesFilter(entry, filter, hostnames))).toEqual([
    true,
    true,
    false,
  ]);
});

test('a flood is cut off, and what is not recorded is logged', async () => {
  const { world, events, state, forward } = swarmWithWeb();
  for (let i = 0; i <= limits.accessReports.burst; i++) {
    state.user = `user ${i}`;
    await forward();
  }
  expect([events.length, world.store.count('access')]).toEqual([limits.accessReports.burst, 1]);
  world.now += 1_000;
  state.hasLeader = false;
  await forward();
  expect(state.logged).toEqual(['access_not_recorded', 'access_not_recorded']);
});

test('a container’s name is bounded, printable, and no part of the event’s subject', () => {
  const { world, events } = swarmWithWeb();
  const container = `a.>\r\n\u001b[2J${'x'.repeat(10_000)}`;
  world.send('access.note', { action: 'exec', container, task: '__proto__', node: 'absent' });
  expect(events).toMatchObject([{ name: '+', data: { id: '' } }]);
  expect(events[0]?.data['container']).toMatch(/^\P{Cc}{1,1000}$/u);
  expect(() => world.send('access.note', { action: 'run' })).toThrow('exec or port-forward');
});

test('task events have the hostname of their node, also for lost tasks', () => {
  const { world, events } = swarmWithWeb();
  world.lose('n1');
  world.run(60_000);
  const ofTasks = events.filter(({ kind }) => kind === 'task');
  expect(ofTasks.map(({ action }) => action)).toContain('lost');
  for (const { data } of ofTasks) expect(data['hostname']).toBe(data['node'] && 'h1');
});
