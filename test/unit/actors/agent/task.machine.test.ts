import { describe, expect, test } from '@jest/globals';
import { createActor } from 'xstate';
import { EngineCalls } from '../../../../actors/agent/engine-calls.ts';
import { EngineError } from '../../../../actors/agent/ports/executor.ts';
import {
  desireEvent,
  type TaskEngine,
  type TaskEvent,
  taskLogic,
} from '../../../../actors/agent/task.machine.ts';
import type { TaskStatus } from '../../../../domain/model/objects.ts';
import { settle } from '../../../support/settle.ts';
import { VirtualClock } from '../../../../simulation/virtual-clock.ts';
import { buildTask, line, type TaskOptions } from './builders.ts';
import { FakeEngine } from './fake-engine.ts';

function harness(options: TaskOptions & { failure?: string; drain?: TaskEngine['drain'] } = {}) {
  const clock = new VirtualClock();
  const engine = new FakeEngine();
  const statuses: TaskStatus[] = [];
  const events: string[] = [];
  const task = buildTask('t', options);
  const make = () => {
    const log = (event: string): void => void events.push(event);
    const own: TaskEngine = {
      controller: engine.controller(task),
      drain: options.drain ?? (async () => undefined),
      tolerates: (isHealthy) => isHealthy,
      calls: new EngineCalls(new AbortController().signal, log),
    };
    const logic = taskLogic({
      engineOf: () => own,
      reporter: { report: (_, status) => statuses.push(status) },
      engineReady: () => engine.ready(new AbortController().signal),
      wallNow: () => 1_000 + clock.now(),
      log,
    });
    const { failure } = options;
    return createActor(logic, {
      clock,
      input: { task, ...(failure !== undefined && { failure }) },
    });
  };
  let actor: ReturnType<typeof make> | undefined;
  const go = async (ms = 0): Promise<void> => {
    await settle();
    for (let left = ms; left > 0; left -= 50) {
      clock.advance(Math.min(50, left));
      await settle();
    }
  };
  const start = async (...desire: TaskEvent[]): Promise<void> => {
    actor = make().start();
    for (const event of desire) actor.send(event);
    await go();
  };
  const send = async (type: TaskEvent['type']): Promise<void> => {
    actor?.send({ type });
    await go();
  };
  return {
    clock,
    engine,
    events,
    go,
    start,
    send,
    statuses,
    states: () => statuses.map((s) => s.state),
    lines: () => statuses.map(line),
    value: () => actor?.getSnapshot().value,
  };
}
const running: TaskEvent = { type: 'desire.running' };
const shutdown: TaskEvent = { type: 'desire.shutdown' };

describe('a task from its birth to its end', () => {
  test('reports every state once, in order, with time and message', async () => {
    const h = harness();
    await h.start(running);
    h.clock.advance(100);
    h.engine.exit('t', 0);
    await h.go();
    expect(h.lines()).toEqual([
      'accepted (accepted)',
      'preparing (preparing)',
      'ready (prepared)',
      'starting (starting)',
      'running (started)',
      'complete (finished)',
    ]);
    expect(h.statuses.map((s) => s.at)).toEqual([1_000, 1_000, 1_000, 1_000, 1_000, 1_100]);
    expect(h.statuses[4]).toMatchObject({
      container: { id: 'c-t', pid: 7 },
      ports: [{ TargetPort: 80 }],
    });
  });

  test('tells its container from starting on, before it has become healthy', async () => {
    const h = harness();
    h.engine.stuck.add('start');
    await h.start(running);
    expect(h.states().at(-1)).toBe('starting');
    expect(h.statuses.map((s) => s.container)).toEqual([
      undefined,
      undefined,
      undefined,
      { id: 'c-t', pid: 0, exitCode: 0 },
    ]);
  });

  test.each([
    ['created', { id: 'c-t', pid: 0, exitCode: 0 }],
    ['running', { id: 'c-t', pid: 7, exitCode: 0 }],
  ] as const)('tells one that a daemon before has left %s, too', async (state, container) => {
    const h = harness({ state: 'ready' });
    h.engine.leave('t', state);
    h.engine.stuck.add('start');
    await h.start(running);
    expect(h.statuses.at(-1)).toMatchObject({ state: 'starting', container });
  });

  test('a start that fails tells of its container as well', async () => {
    const h = harness();
    h.engine.failures.set('start', [new EngineError('port is already allocated', false)]);
    await h.start(running);
    expect(h.statuses.at(-1)).toMatchObject({ state: 'failed', container: { id: 'c-t' } });
  });

  test('waits prepared until it is wanted running', async () => {
    const h = harness({ desired: 'ready' });
    await h.start();
    await h.go(60_000);
    expect(h.states()).toEqual(['accepted', 'preparing', 'ready']);
    expect(h.engine.count('run t')).toBe(0);
    await h.send('desire.running');
    expect(h.states().at(-1)).toBe('running');
  });

  test('a non-zero exit fails it', async () => {
    const h = harness();
    await h.start(running);
    h.engine.exit('t', 137, 'unhealthy container');
    await h.go();
    expect(h.lines().at(-1)).toBe(
      'failed (started): task: non-zero exit (137): dockerexec: unhealthy container',
    );
  });

  test('what cannot be prepared is rejected', async () => {
    const h = harness();
    h.engine.failures.set('prepare', [new EngineError('No such image: i', false)]);
    await h.start(running);
    expect(h.lines().at(-1)).toBe('rejected (preparing): No such image: i');
    expect(h.engine.calls).toEqual(['find t', 'prepare t']);
  });

  test('what cannot be started fails', async () => {
    const h = harness();
    h.engine.failures.set('start', [new EngineError('port is already allocated', false)]);
    await h.start(running);
    expect(h.lines().at(-1)).toBe('failed (starting): port is already allocated');
  });

  test('a container that may run is stopped before its failure is told', async () => {
    const h = harness();
    h.engine.failures.set('wait', [new EngineError('no idea', false)]);
    await h.start(running);
    expect(h.lines().at(-1)).toBe('failed (started): no idea');
    expect(h.engine.calls.at(-1)).toBe('shutdown t');
    expect(h.engine.containers.get('t')?.state).toBe('exited');
  });
});

describe('after a restart of the daemon', () => {
  test('a running container is adopted: no call to start it, nothing reported', async () => {
    const h = harness({ state: 'running' });
    h.engine.leave('t', 'running');
    await h.start(running);
    await h.go(60_000);
    expect(h.engine.calls).toEqual(['find t', 'wait t']);
    expect(h.states()).toEqual([]);
    h.engine.exit('t', 1);
    await h.go();
    expect(h.lines()).toEqual(['failed (): task: non-zero exit (1)']);
  });

  test('one that had been started, unknown to the leader, is reported and not run again', async () => {
    const h = harness({ state: 'ready' });
    h.engine.leave('t', 'running');
    await h.start(running);
    expect(h.states()).toEqual(['starting', 'running']);
    expect(h.engine.count('run t')).toBe(0);
  });

  test('a container that has exited meanwhile is reported', async () => {
    for (const state of ['preparing', 'ready', 'starting', 'running'] as const) {
      const h = harness({ state });
      h.engine.leave('t', 'exited', 0);
      await h.start(running);
      expect(h.states()).toEqual(['complete']);
      expect(h.engine.calls).toEqual(['find t']);
    }
  });

  test('a container that is gone has failed and is not made again', async () => {
    for (const state of ['starting', 'running'] as const) {
      const h = harness({ state });
      await h.start(running);
      expect(h.lines()).toEqual(['failed (): container is gone']);
      expect(h.engine.calls).toEqual(['find t']);
    }
  });

  test('one that was made but not started goes on from there', async () => {
    const h = harness({ state: 'starting' });
    h.engine.leave('t', 'created');
    await h.start(running);
    expect(h.states()).toEqual(['running']);
    expect(h.engine.count('run t')).toBe(1);
  });

  test('one that was being prepared is prepared again', async () => {
    const h = harness({ state: 'preparing' });
    await h.start(running);
    expect(h.states()).toEqual(['ready', 'starting', 'running']);
  });
});

describe('stopping', () => {
  test('a running task', async () => {
    const h = harness();
    await h.start(running);
    await h.send('desire.shutdown');
    expect(h.lines().at(-1)).toBe('shutdown (shutdown)');
    expect(h.statuses.at(-1)?.container?.exitCode).toBe(143);
  });

  test.each(['prepare', 'start'] as const)('one that is stuck in %s', async (call) => {
    const h = harness();
    h.engine.stuck.add(call);
    await h.start(running);
    await h.send('desire.shutdown');
    await h.send('desire.shutdown');
    expect(h.engine.cut).toEqual([call]);
    expect(h.states().at(-1)).toBe('shutdown');
    expect(h.engine.calls.at(-1)).toBe('shutdown t');
    expect(h.engine.count('run t')).toBe(0);
  });

  test('one that waits prepared', async () => {
    const h = harness({ desired: 'ready' });
    await h.start();
    await h.send('desire.shutdown');
    expect(h.states()).toEqual(['accepted', 'preparing', 'ready', 'shutdown']);
  });

  test('one that never began', async () => {
    const h = harness();
    await h.start(shutdown);
    expect(h.states()).toEqual(['accepted', 'shutdown']);
    expect(h.engine.calls).toEqual(['find t']);
  });

  test('a running word after it changes nothing', async () => {
    const h = harness();
    h.engine.stuck.add('shutdown');
    await h.start(running);
    await h.send('desire.shutdown');
    await h.send('desire.running');
    h.engine.stuck.clear();
    h.engine.away = false;
    await h.go();
    expect(h.states().at(-1)).toBe('shutdown');
  });

  test('one that hangs is killed past its grace period, and only then told', async () => {
    const h = harness({ graceNs: 2e9 });
    h.engine.stuck.add('shutdown');
    await h.start(running);
    await h.send('desire.shutdown');
    await h.go(6_950);
    expect(h.states().at(-1)).toBe('running');
    await h.go(50);
    expect(h.states().at(-1)).toBe('shutdown');
    expect(h.engine.calls.at(-1)).toBe('kill t');
    expect(h.engine.containers.has('t')).toBe(true);
    expect(h.events).toEqual(['task_killed']);
  });

  test('a routed one gets its signal after its drain, and then its whole grace period', async () => {
    let endDrain = (): void => undefined;
    const drain = () => new Promise<void>((resolve) => (endDrain = resolve));
    const h = harness({ graceNs: 2e9, isRouted: true, drain });
    h.engine.stuck.add('shutdown');
    await h.start(running);
    await h.send('desire.shutdown');
    await h.go(30_000);
    expect(h.engine.calls).not.toContain('shutdown t');
    endDrain();
    await h.go(6_950);
    expect([h.engine.calls.at(-1), h.states().at(-1)]).toEqual(['shutdown t', 'running']);
  });

  test('one that nothing can stop is never told to have stopped', async () => {
    const h = harness();
    const broken = Array.from({ length: 100 }, () => new EngineError('device busy', false));
    h.engine.failures.set('shutdown', [...broken]);
    h.engine.failures.set('kill', [...broken]);
    await h.start(running);
    await h.send('desire.shutdown');
    await h.go(10_000);
    expect(h.states().at(-1)).toBe('running');
    expect(h.engine.count('kill t')).toBeLessThanOrEqual(41);
    h.engine.failures.clear();
    await h.go(1_000);
    expect(h.states().at(-1)).toBe('shutdown');
  });

  test('a task that the manager has declared dead is stopped without a word', async () => {
    const h = harness({ state: 'orphaned' });
    h.engine.leave('t', 'running');
    await h.start(shutdown);
    expect(h.engine.containers.get('t')?.state).toBe('exited');
    expect(h.states()).toEqual([]);
  });
});

describe('an engine that goes away', () => {
  test.each(['find', 'prepare', 'start'] as const)(
    'during %s: goes on when it is back',
    async (call) => {
      const h = harness();
      h.engine.failures.set(call, [new EngineError('connection reset', true)]);
      await h.start(running);
      await h.go(1_000);
      expect(h.states()).toEqual(['accepted', 'preparing', 'ready', 'starting', 'running']);
      expect(h.engine.count('run t')).toBe(1);
      expect(h.events).toEqual(['engine_away']);
    },
  );

  test('after it took the start: the container is not run twice', async () => {
    const h = harness();
    h.engine.failures.set('wait', [new EngineError('connection reset', true)]);
    await h.start(running);
    await h.go(1_000);
    expect(h.value()).toBe('running');
    expect(h.engine.count('run t')).toBe(1);
    expect(h.states()).toEqual(['accepted', 'preparing', 'ready', 'starting', 'running']);
  });

  test('with the container living through it: nothing happened', async () => {
    const h = harness();
    await h.start(running);
    h.engine.away = true;
    await h.go(120_000);
    expect(h.value()).toMatchObject({ away: 'asking' });
    h.engine.away = false;
    await h.go(1_000);
    expect(h.value()).toBe('running');
    expect(h.states().at(-1)).toBe('running');
  });

  test('with the container ending in it: failed, for the leader to replace', async () => {
    const h = harness();
    await h.start(running);
    h.engine.away = true;
    await h.go(1_000);
    h.engine.exit('t', 255);
    h.engine.away = false;
    await h.go(1_000);
    expect(h.lines().at(-1)).toBe('failed (started): task: non-zero exit (255)');
  });

  test('a stop meanwhile is done when it is back, and told no sooner', async () => {
    const h = harness();
    await h.start(running);
    h.engine.away = true;
    await h.send('desire.shutdown');
    await h.go(600_000);
    expect(h.states().at(-1)).toBe('running');
    h.engine.away = false;
    await h.go(1_000);
    expect(h.states().at(-1)).toBe('shutdown');
    expect(h.engine.containers.get('t')?.state).toBe('exited');
  });
});

test('a second incarnation after a bug stops the container and tells why', async () => {
  const h = harness({ state: 'running', failure: 'agent: broken' });
  h.engine.leave('t', 'running');
  await h.start(running);
  expect(h.engine.calls).toEqual(['find t', 'shutdown t']);
  expect(h.lines()).toEqual(['failed (): agent: broken']);
});

test('what each desired state means to a task', () => {
  const types = (['ready', 'running', 'complete', 'shutdown', 'remove'] as const).map(
    (desired) => desireEvent(desired)?.type,
  );
  const { type: run } = running;
  const { type: stop } = shutdown;
  expect(types).toEqual([undefined, run, run, stop, stop]);
});
