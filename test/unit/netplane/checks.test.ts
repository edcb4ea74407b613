import { expect, test } from '@jest/globals';
import { Checks } from '../../../netplane/checks.ts';
import { routesIn } from '../../../netplane/linux.ts';
import type { MonitorListener } from '../../../netplane/monitor.ts';
import { Problems } from '../../../netplane/problems.ts';
import { settle } from '../../support/settle.ts';
import { VirtualClock } from '../../../simulation/virtual-clock.ts';

/** A node whose checks have settled at second 10. */
async function idleNode() {
  const clock = new VirtualClock();
  const end = new AbortController();
  const monitors: (MonitorListener & { readonly scope: AbortSignal })[] = [];
  const state = {
    isUsed: true,
    isUnsettled: false,
    isComplete: true,
    admits: true,
    onCheck: (): void => {},
  };
  const events: string[] = [];
  let times: number[] = [];
  const checks = new Checks({
    machine: {
      monitor: (listener, scope) => {
        monitors.push({ ...listener, scope });
        return () => state.isComplete;
      },
    },
    problems: new Problems((event) => events.push(event)),
    isUsed: () => state.isUsed,
    isUnsettled: () => state.isUnsettled,
    invalidate: () => events.push('invalidate'),
    admit: async () => (events.push('admit'), state.admits),
    check: async () => {
      times.push(Math.round(clock.now() / 1_000));
      state.onCheck();
    },
  });
  const done = checks.run(clock, end.signal);
  /** Returns the seconds at which checks began. */
  const until = async (second: number, each?: () => void): Promise<readonly number[]> => {
    for (await settle(); clock.now() < second * 1_000; await settle()) {
      each?.();
      clock.advance(1_000);
    }
    const began = times;
    times = [];
    return began;
  };
  // the second one covers the time before the monitor was ready
  expect(await until(10)).toEqual([0, 3]);
  const running = () => monitors.filter(({ scope }) => !scope.aborted);
  const monitor = () => running()[0] as MonitorListener;
  return { checks, state, events, until, monitors, running, monitor, end, done };
}

test('an idle node is checked once a minute', async () => {
  const { until } = await idleNode();
  expect(await until(200)).toEqual([63, 123, 183]);
});

test('a change is followed by one check within a second', async () => {
  const { until, monitor, checks } = await idleNode();
  monitor().onChange('other');
  expect(await until(20)).toEqual([11]);
  checks.noteChange();
  expect(await until(30)).toEqual([21]);
});

test('continuous changes cause a check every 3 s, but a flush does not wait', async () => {
  const { until, monitor } = await idleNode();
  expect(await until(20, () => monitor().onChange('other'))).toEqual([11, 14, 17, 20]);
  monitor().onChange('flush');
  expect(await until(30)).toEqual([21, 22]);
});

test('new containers cause a check only if their ports cannot be set up without one', async () => {
  const { until, monitor, state, events } = await idleNode();
  for (let n = 0; n < 100; n++) monitor().onChange('port');
  expect(await until(20)).toEqual([]);
  expect(events).toEqual(['admit']);
  state.admits = false;
  monitor().onChange('port');
  expect(await until(30)).toEqual([21]);
});

test('a change during a check causes another one', async () => {
  const { until, monitor, state } = await idleNode();
  state.onCheck = () => {
    state.onCheck = () => undefined;
    monitor().onChange('other');
  };
  monitor().onChange('other');
  expect(await until(30)).toEqual([11, 14]);
});

test('checks repeat every 3 s while something is unsettled, or a check fails', async () => {
  const { until, state, events } = await idleNode();
  state.isUnsettled = true;
  state.onCheck = () => {
    throw new Error('spawn ENOMEM');
  };
  expect(await until(18)).toEqual([11, 14, 17]);
  expect(events).toEqual(['network_trouble']);
});

test('checks repeat every 3 s while the monitor is incomplete, and once afterwards', async () => {
  const { until, state } = await idleNode();
  state.isComplete = false;
  expect(await until(18)).toEqual([11, 14, 17]);
  state.isComplete = true;
  expect(await until(30)).toEqual([20]);
});

test('a failed monitor is replaced by polling, and is started at most once a minute', async () => {
  const { until, monitor, monitors, running, events } = await idleNode();
  monitor().onFailure(new Error('killed'));
  expect(await until(18)).toEqual([11, 14, 17]);
  expect(running()).toHaveLength(0);
  await until(70);
  expect(monitors).toHaveLength(2);
  expect(await until(100)).toEqual([]);
  expect(events).toEqual(['network_trouble', 'network_mended']);
});

test('a monitor that does not become ready is stopped after 4 s, and tried again a minute later', async () => {
  const { until, state, running } = await idleNode();
  await until(359);
  state.isComplete = false;
  await until(363);
  expect(running()).toHaveLength(1);
  await until(364);
  expect(running()).toHaveLength(0);
  expect(await until(419)).toHaveLength(18);
  expect(running()).toHaveLength(0);
  await until(420);
  expect(running()).toHaveLength(1);
});

test('the full verification runs without a monitor, and a new one follows', async () => {
  const { until, state, monitors, running, events } = await idleNode();
  await until(359);
  const during: number[] = [];
  state.onCheck = () => during.push(running().length);
  expect(await until(370)).toEqual([360, 363]);
  expect(events).toEqual(['invalidate']);
  expect(during).toEqual([0, 1]);
  expect(monitors).toHaveLength(2);
});

test('the setup of the first network counts as a check', async () => {
  const { until, state, checks } = await idleNode();
  state.isUsed = false;
  await until(20);
  state.isUsed = true;
  checks.noteChange();
  expect(await until(30)).toEqual([24]);
});

test('the monitor runs only while the node has networks and the scope lasts', async () => {
  const { until, state, running, end, done } = await idleNode();
  state.isUsed = false;
  await until(11);
  expect(running()).toHaveLength(0);
  state.isUsed = true;
  await until(12);
  expect(running()).toHaveLength(1);
  end.abort();
  await done;
  expect(running()).toHaveLength(0);
});

test('the kernel’s routes are read without default routes', () => {
  const text = [
    'Iface Destination Gateway Flags RefCnt Use Metric Mask MTU Window IRTT',
    'eth0 00000000 0102A8C0 0003 0 0 100 00000000 0 0 0',
    '* 0000070A 00000000 0001 0 0 0 0000FFFF 0 0 0',
    'wg0 00000080 00000000 0001 0 0 0 00000080 0 0 0',
    'eth0 0902A8C0 00000000 0005 0 0 0 FFFFFFFF 0 0 0',
  ].join('\n');
  expect(routesIn(text.replaceAll(' ', '\t'))).toEqual([
    { to: '10.7.0.0/16', device: '' },
    { to: '128.0.0.0/1', device: 'wg0' },
    { to: '192.168.2.9', device: 'eth0' },
  ]);
});

test('a routine check waits for a starting container', async () => {
  const { checks, until } = await idleNode();
  checks.noteStarting('task', true);
  checks.noteChange();
  expect(await until(13)).toEqual([]);
  checks.noteStarting('task', false);
  expect(await until(20)).toEqual([14]);
});

test('a container that never starts delays one check, by five seconds', async () => {
  const { checks, until } = await idleNode();
  checks.noteStarting('task', true);
  checks.noteChange();
  expect(await until(20)).toEqual([16]);
  checks.noteChange();
  expect(await until(30)).toEqual([21]);
});

test('containers that keep starting do not prevent checks', async () => {
  const { checks, until } = await idleNode();
  const start = (): void => {
    checks.noteStarting('task', true);
    checks.noteChange();
  };
  expect(await until(30, start)).toEqual([16, 22, 28]);
});

test('the repair after a flush does not wait for a starting container', async () => {
  const { checks, monitor, until } = await idleNode();
  checks.noteStarting('task', true);
  monitor().onChange('flush');
  expect(await until(13)).toEqual([11, 12]);
});
