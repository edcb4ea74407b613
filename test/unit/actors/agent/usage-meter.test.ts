import { expect, test } from '@jest/globals';
import { ProbeHandler } from '../../../../actors/agent/probe-handler.ts';
import { type MeterPorts, UsageMeter } from '../../../../actors/agent/usage-meter.ts';
import { usageOn } from '../../../../actors/manager/remote/usage.ts';
import { subjects } from '../../../../bus/subjects.ts';
import { limits } from '../../../../domain/common/limits.ts';
import { aborted } from '../../../../lib/clock.ts';
import { VirtualClock } from '../../../../simulation/virtual-clock.ts';
import { MemoryHub } from '../../../support/memory-bus.ts';
import { pauseOn, settleOn } from '../../../support/virtual-time.ts';
import { buildTask } from './builders.ts';

/** A node whose containers each use half a core, and a manager that asks it. */
function aNode(ids = ['t1']) {
  const clock = new VirtualClock();
  const hub = new MemoryHub(clock);
  const end = new AbortController();
  const engine = { reads: 0, hanging: new Set<string>(), ids };
  const usage: MeterPorts['usage'] = async ({ id }, scope) => {
    engine.reads += 1;
    if (engine.hanging.has(id)) throw (await aborted(scope)) ?? new Error('aborted');
    return { at: clock.now(), cpuMs: clock.now() / 2, memoryBytes: 120, statsMemoryBytes: 100 };
  };
  const tasks = () => engine.ids.map((id) => buildTask(id));
  const meter = new UsageMeter({ clock, usage, tasks, scope: end.signal });
  const handler = new ProbeHandler(() => Promise.reject(new Error('no probe')), undefined, meter);
  hub.connect().subscribe(subjects.node('n1', 'probe'), (message) => void handler.handle(message));
  const bus = hub.connect();
  const ask = (node = 'n1') => settleOn(clock, usageOn(bus, node));
  const wait = (ms: number) => settleOn(clock, pauseOn(clock, ms));
  return { clock, hub, bus, end, engine, meter, ask, wait };
}
const used = { cpu: 0.5, memory: 100 };

test('the engine is read only on request: twice at first, and then once', async () => {
  const { engine, ask, wait, meter } = aNode();
  await wait(60_000);
  expect(engine.reads).toBe(0);
  expect(await ask()).toEqual(new Map([['t1', used]]));
  expect(engine.reads).toBe(2);
  await wait(5_000);
  expect(await ask()).toEqual(new Map([['t1', used]]));
  await wait(600_000);
  expect(engine.reads).toBe(3);
  expect(meter.latest()).toEqual([]);
  // the average since the old reading would not be the present load
  await ask();
  expect(engine.reads).toBe(5);
});

test('a flood of requests shares one measurement', async () => {
  const { clock, bus, engine, ask } = aNode();
  await settleOn(clock, Promise.all(Array.from({ length: 200 }, () => usageOn(bus, 'n1'))));
  await ask();
  expect(engine.reads).toBe(2);
});

test('a container whose statistics hang is unknown, and the others are reported', async () => {
  const { engine, ask, wait } = aNode(['t1', 't2']);
  engine.hanging.add('t1');
  expect(await ask()).toEqual(new Map([['t2', used]]));
  await wait(5_000);
  engine.hanging.clear();
  expect((await ask())?.size).toBe(2);
});

test('continuous measurement keeps the latest values current, without ended tasks or those of a hanging engine', async () => {
  const { clock, end, engine, meter, wait } = aNode(['t1', 't2']);
  const ended = meter.measureContinuously();
  const known = () => meter.latest().map(({ task }) => task.id);
  await wait(120_000);
  expect(known()).toEqual(['t1', 't2']);
  engine.ids = ['t2'];
  expect(known()).toEqual(['t2']);
  engine.hanging.add('t2');
  await wait(20_000);
  expect(known()).toEqual([]);
  end.abort();
  await settleOn(clock, ended);
});

test.each([{ measure: 'all' }, { measure: ['usage'] }, 'usage', null])(
  'the request %j is refused, and measures nothing',
  async (body) => {
    const { clock, bus, engine } = aNode();
    const reply = await settleOn(clock, bus.request(subjects.node('n1', 'probe'), body, 1_000));
    expect(reply).toMatchObject({ ok: false, error: { code: 'InvalidArgument' } });
    expect(engine.reads).toBe(0);
  },
);

const withTask = (fields: object) => ({ ok: true, tasks: [{ id: 't1', ...used, ...fields }] });
test.each([
  { ok: false, error: { code: 'InvalidArgument', message: 'not a request for an address' } },
  { ok: true, tasks: 'many' },
  ...[-1, Number.NaN, 1e308, '1'].flatMap((value) => [
    withTask({ cpu: value }),
    withTask({ memory: value }),
  ]),
  withTask({ id: '\u001b[2J' }),
])('after the response %j, the node’s usage is unknown', async (body) => {
  const { hub, ask } = aNode();
  hub.connect().subscribe(subjects.node('n2', 'probe'), ({ reply }) => reply?.(body));
  expect(await ask('n2')).toBeUndefined();
});

test('a silent node’s usage is unknown, and a long response is cut', async () => {
  const { hub, ask } = aNode();
  const length = limits.taskUsagesPerResponseMax + 1;
  const tasks = Array.from({ length }, (_, i) => ({ id: `t${i}`, ...used }));
  hub.connect().subscribe(subjects.node('silent', 'probe'), () => undefined);
  hub.connect().subscribe(subjects.node('wordy', 'probe'), ({ reply }) => reply?.({ tasks }));
  expect(await ask('silent')).toBeUndefined();
  expect((await ask('wordy'))?.size).toBe(limits.taskUsagesPerResponseMax);
});
