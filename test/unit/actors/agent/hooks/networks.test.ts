// An agent whose tasks are on networks: what it requests of the leader and of the netplane.

import { expect, test } from '@jest/globals';
import type { Netplane } from '../../../../../actors/agent/ports/networks.ts';
import { subjects } from '../../../../../bus/subjects.ts';
import type { Task } from '../../../../../domain/model/objects.ts';
import { buildTask } from '../builders.ts';
import { buildAgent } from '../harness.ts';

const addresses = [{ networkId: 'net', address: '10.0.9.7' }];
const onNet = (id: string, more: Partial<Task> = {}): Task => ({
  ...buildTask(id),
  addresses,
  ...more,
});

/** An agent with a netplane, and a leader that knows only its own tasks. */
function build(tasks: readonly Task[], running: readonly string[] = []) {
  const attached: string[] = [];
  const detached: string[] = [];
  const netplane: Netplane = {
    apply: async () => undefined,
    networks: () => [],
    forget: () => undefined,
    routeReplies: () => Promise.resolve(),
    quarantine: async () => undefined,
    attach: async ({ id }) => {
      attached.push(id);
      return undefined;
    },
    detach: (id) => void detached.push(id),
  };
  const h = buildAgent({ netplane });
  const asked: unknown[] = [];
  h.hub.connect().subscribe(subjects.agents('serve'), ({ body, reply }) => {
    asked.push(body);
    reply?.({ ok: true });
  });
  for (const id of running) h.engine.leave(id, 'running');
  h.leader.tasks = [...tasks];
  h.agent.start();
  return { ...h, attached, detached, asked };
}
const serving = (taskId: string) => ({ taskId, serving: true });

test('a task without addresses is not attached to networks', async () => {
  const h = build([buildTask('t1'), onNet('t2'), onNet('t3', { addresses: [] })]);
  await h.go(20);
  expect(h.attached).toEqual(['t2']);
  expect(h.asked).toEqual([serving('t2')]);
});

test('the request for clients is repeated for a task of which the leader has lost it', async () => {
  const h = build([onNet('t1'), onNet('t2')]);
  await h.go(20);
  expect(h.asked).toEqual([serving('t1'), serving('t2')]);
  h.leader.tasks = [onNet('t1', { isServing: true }), onNet('t2', { isServing: true })];
  h.leader.epoch = { generation: 1, epoch: 2 };
  h.leader.notice();
  await h.go(300);
  expect(h.asked.length).toBe(2);
  h.leader.tasks = [onNet('t1'), onNet('t2', { isServing: true })];
  h.leader.epoch = { generation: 2, epoch: 1 };
  h.leader.notice();
  await h.go(1_000);
  expect(h.asked.slice(2)).toEqual([serving('t1')]);
});

test('a container that an earlier daemon has started has clients until its stop', async () => {
  const status = { state: 'running', at: 0, message: '' } as const;
  const h = build([onNet('t1', { isServing: true, status })], ['t1']);
  await h.go(20);
  expect(h.asked).toEqual([]);
  h.leader.send({ remove: ['t1'] });
  await h.go(20);
  expect(h.asked).toEqual([{ taskId: 't1', serving: false }]);
});

test('the netplane is told of each container that is removed', async () => {
  const h = build([onNet('t1'), buildTask('t2')]);
  h.engine.leave('orphan', 'exited');
  await h.go(20);
  h.leader.send({ remove: ['t1'] });
  await h.go(50);
  expect(h.detached.toSorted()).toEqual(['orphan', 't1']);
});
