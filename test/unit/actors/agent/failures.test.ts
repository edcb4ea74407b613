// Functions that never reject, with ports that do.

import { expect, test } from '@jest/globals';
import { removeContainers } from '../../../../actors/agent/agent.ts';
import { Feed } from '../../../../actors/agent/feed.ts';
import { NetworksHook } from '../../../../actors/agent/hooks/networks.ts';
import { EngineError } from '../../../../actors/agent/ports/executor.ts';
import type { ContainerHost } from '../../../../actors/agent/ports/hooks.ts';
import type { Netplane } from '../../../../actors/agent/ports/networks.ts';
import { Reporter } from '../../../../actors/agent/reporter.ts';
import { notifyLeave, notifyStop } from '../../../../actors/agent/uplink.ts';
import { Fault } from '../../../../domain/common/errors.ts';
import { MemoryHub } from '../../../support/memory-bus.ts';
import { settle } from '../../../support/settle.ts';
import { VirtualClock } from '../../../../simulation/virtual-clock.ts';
import { buildTask } from './builders.ts';
import { FakeEngine } from './fake-engine.ts';

const broken = () => Promise.reject(new Error('broken'));

function build() {
  const clock = new VirtualClock();
  const events: string[] = [];
  const bus = Object.assign(new MemoryHub(clock).connect(), { request: broken });
  const log = (event: string): void => void events.push(event);
  return { ports: { nodeId: 'n1', bus, clock, random: () => 0.5, log }, clock, events };
}

test.each([
  ['leave_not_taken', notifyLeave],
  ['stop_not_taken', notifyStop],
] as const)('a bus that rejects: %s', async (event, notify) => {
  const { ports, clock, events } = build();
  const notified = notify(ports);
  for (let i = 0; i < 100; i += 1) {
    await settle();
    clock.advance(100);
  }
  await notified;
  expect(events).toEqual([event]);
});

test('an engine that rejects leaves containers, and says so', async () => {
  const { ports, events } = build();
  const executor = Object.assign(new FakeEngine(), { taskIds: broken });
  await removeContainers({ ...ports, executor });
  expect(events).toEqual(['containers_left']);
});

test('a stream that breaks ends its feed with the error', async () => {
  const feed = new Feed(() => 0);
  async function* pieces(): AsyncGenerator<Uint8Array> {
    yield new Uint8Array([1]);
    await broken();
  }
  await feed.fill(
    pieces(),
    (error) => new Fault('Unavailable', (error as Error).message),
    () => undefined,
  );
  expect(feed.next(10)).toMatchObject({ ok: true, end: false });
  expect(feed.next(10)).toMatchObject({ ok: false, error: { message: 'broken' } });
});

test('a leader that cannot be reached delays no stop', async () => {
  const { ports } = build();
  const hook = new NetworksHook({ ...ports, hasSession: () => true }, {} as Netplane);
  const addresses = [{ networkId: 'net', address: '10.0.9.7' }];
  const task = { ...buildTask('t1'), addresses, isServing: true };
  await hook.assigned(task, new AbortController().signal);
  await hook.stopping(task, new AbortController().signal);
});

test('a task whose network cannot be set up shows the reason, once', async () => {
  const notes: string[] = [];
  const attach: Netplane['attach'] = () => Promise.reject(new EngineError('no WireGuard', true));
  const hook = new NetworksHook(
    { ...build().ports, hasSession: () => true, note: (_, text) => void notes.push(text) },
    { attach } as Netplane,
  );
  const task = { ...buildTask('t1'), addresses: [{ networkId: 'net', address: '10.0.9.7' }] };
  for (const _ of [1, 2])
    await expect(
      hook.prepare(task, {} as ContainerHost, new AbortController().signal),
    ).rejects.toThrow('no WireGuard');
  expect(notes).toEqual(['waiting for its networks: no WireGuard']);
});

test('a note is repeated once, unless its task has a newer status', async () => {
  const { ports, clock } = build();
  const sent: string[] = [];
  const request = async (_: string, { updates }: { updates: { taskId: string }[] }) => {
    sent.push(...updates.map(({ taskId }) => taskId));
    return { ok: true };
  };
  const reporter = new Reporter({ ...ports, bus: Object.assign(ports.bus, { request }) });
  reporter.setSession(true);
  for (const id of ['waits', 'starts'])
    reporter.note(id, { state: 'preparing', at: 0, message: 'preparing', err: 'no WireGuard' });
  reporter.report('starts', { state: 'running', at: 0, message: 'started' });
  for (let s = 0; s < 60; s++, await settle()) clock.advance(1_000);
  expect(sent).toEqual(['waits', 'starts', 'waits']);
});
