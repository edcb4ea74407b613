import { expect, test } from '@jest/globals';
import { TaskHooks } from '../../../../../actors/agent/hooks/task-hooks.ts';
import { EngineError } from '../../../../../actors/agent/ports/executor.ts';
import type { TaskHook } from '../../../../../actors/agent/ports/hooks.ts';
import { Worker } from '../../../../../actors/agent/worker.ts';
import type { Assign } from '../../../../../bus/protocol.ts';
import { ownPartOf, templateOf } from '../../../../../domain/model/template.ts';
import { settle } from '../../../../support/settle.ts';
import { VirtualClock } from '../../../../../simulation/virtual-clock.ts';
import { buildTask } from '../builders.ts';
import { FakeEngine } from '../fake-engine.ts';

const steps = ['assigned', 'prepare', 'starting', 'started', 'stopping', 'removed'] as const;
type Step = (typeof steps)[number];

/** A worker with one task, and a hook that rejects once at a step. */
function build(failing?: Step) {
  const clock = new VirtualClock();
  const engine = new FakeEngine();
  const calls: Step[] = [];
  const statuses: string[] = [];
  const events: string[] = [];
  const step = (name: Step) => async () => {
    calls.push(name);
    const isFirst = calls.filter((call) => call === name).length === 1;
    if (name === failing && isFirst) throw new EngineError('broken', false);
    return {};
  };
  const hook = Object.fromEntries(steps.map((name) => [name, step(name)])) as TaskHook;
  const log = (event: string): void => void events.push(event);
  const worker = new Worker({
    nodeId: 'n1',
    executor: engine,
    reporter: {
      report: (_, { state, err = '' }) =>
        void statuses.push(err === '' ? state : `${state} ${err}`),
    },
    clock,
    wallNow: () => clock.now(),
    log,
    hooks: new TaskHooks([hook], log),
    scope: new AbortController().signal,
  });
  const volumes = [{ id: 'v', source: 'disk', target: '/data' }];
  const task = { ...buildTask('t1'), volumes };
  const assign = async (change: Partial<Assign>): Promise<void> => {
    const base = { generation: 1, epoch: 1, session: 's', seq: 1, full: false, more: false };
    worker.apply({ ...base, templates: [], put: [], ended: [], remove: [], ...change });
    for (let i = 0; i < 5; i += 1) {
      await settle();
      clock.advance(1_000);
    }
    await settle();
  };
  return {
    engine,
    calls,
    statuses,
    events,
    worker,
    begin: () => assign({ full: true, templates: [templateOf(task)], put: [ownPartOf(task)] }),
    remove: () => assign({ seq: 2, remove: ['t1'] }),
  };
}

test('a task runs through the steps of its hooks', async () => {
  const h = build();
  await h.begin();
  expect(h.statuses.at(-1)).toBe('running');
  await h.remove();
  expect(h.calls).toEqual(steps);
  expect(h.engine.containers.size).toBe(0);
});

test.each([
  ['prepare', 'rejected broken'],
  ['started', 'failed broken'],
] as const)('a failure of %s is the task’s', async (failing, status) => {
  const h = build(failing);
  await h.begin();
  expect(h.statuses.at(-1)).toBe(status);
  expect([...h.engine.containers.values()].some(({ state }) => state === 'running')).toBe(false);
  await h.remove();
  expect(h.calls.at(-1)).toBe('removed');
});

test.each(['assigned', 'stopping'] as const)(
  'a failure of %s is logged, and nothing else changes',
  async (failing) => {
    const h = build(failing);
    await h.begin();
    expect(h.statuses.at(-1)).toBe('running');
    await h.remove();
    expect(h.events).toContain('task_hook_failed');
    expect(h.statuses.at(-1)).toBe('shutdown');
    expect(h.engine.containers.size).toBe(0);
  },
);

test('a volume is in use until its task has ended, and until the leader has said what runs here', async () => {
  const h = build();
  expect(h.worker.mayUseVolume('v')).toBe(true);
  await h.begin();
  expect(h.worker.mayUseVolume('v')).toBe(true);
  expect(h.worker.mayUseVolume('other')).toBe(false);
  await h.remove();
  expect(h.worker.mayUseVolume('v')).toBe(false);
});

test('removed is repeated until it succeeds', async () => {
  const h = build('removed');
  await h.begin();
  await h.remove();
  expect(h.calls.filter((call) => call === 'removed').length).toBe(2);
  expect(h.worker.tasks()).toEqual([]);
});
