import { expect, test } from '@jest/globals';
import {
  addInterruptions,
  recordExits,
} from '../../../../domain/orchestration/sessions/interruption.ts';
import { buildTask } from './builders.ts';
import { buildAgent } from './harness.ts';

test.each([
  ['an on-failure service', 'on-failure', {}, 'shutdown'],
  ['a job that is never restarted', 'none', { run: 1 }, 'shutdown'],
  ['a service that is never restarted', 'none', {}, 'complete'],
] as const)('reports the interrupted task of %s', async (_, Condition, fields, state) => {
  const h = buildAgent();
  const task = buildTask('t1', { state: 'running' });
  h.leader.tasks = [{ ...task, ...fields, spec: { ...task.spec, RestartPolicy: { Condition } } }];
  h.engine.containers.set('t1', { state: 'exited', exitCode: 0, kind: 'interrupted' });
  h.agent.start();
  await h.go(20);
  expect(h.agent.tasks()).toEqual([{ id: 't1', state }]);
});

test('starts no task while the machine shuts down, and continues if the shutdown is cancelled', async () => {
  let isShuttingDown = true;
  const h = buildAgent({ isShuttingDown: async () => isShuttingDown });
  h.leader.tasks = [buildTask('t1')];
  h.agent.start();
  await h.go(3_000, 100);
  expect(h.engine.count('run t1')).toBe(0);
  isShuttingDown = false;
  await h.go(1_000, 100);
  expect(h.engine.count('run t1')).toBe(1);
});

test('the record keeps an interruption through a second shutdown, and forgets removed containers', () => {
  const first = recordExits(
    [{ containerId: 'removed', kind: 'interrupted' }],
    ['running', 'paused', 'exited', 'created'].map((state) => ({ id: state, state })),
  );
  expect(first).toEqual([
    { containerId: 'running', kind: 'interrupted' },
    { containerId: 'paused', kind: 'interrupted' },
    { containerId: 'exited', kind: 'exited' },
  ]);
  const later = first.map(({ containerId }) => ({ id: containerId, state: 'exited' }));
  expect(recordExits(first, later)).toEqual(first);
});

test('a shutdown without the engine keeps earlier interruptions, up to a limit', () => {
  const first = addInterruptions([], ['a']);
  expect(addInterruptions(first, ['b']).map(({ containerId }) => containerId)).toEqual(['a', 'b']);
  const many = Array.from({ length: 10_000 }, (_, n) => `c${n}`);
  expect(addInterruptions(first, many).map(({ containerId }) => containerId)).toEqual(many);
});
