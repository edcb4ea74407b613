import { expect, test } from '@jest/globals';
import { type ProbeResponse, ProbeHandler } from '../../../../../../actors/agent/probe-handler.ts';
import type { Committer } from '../../../../../../actors/manager/leader/committer.ts';
import { UpdateChecks } from '../../../../../../actors/manager/leader/reconcile/update-checks.ts';
import type { BusMessage } from '../../../../../../bus/ports.ts';
import { subjects } from '../../../../../../bus/subjects.ts';
import { limits } from '../../../../../../domain/common/limits.ts';
import { MemoryHub } from '../../../../../support/memory-bus.ts';
import { VirtualClock } from '../../../../../../simulation/virtual-clock.ts';
import { settleOn } from '../../../../../support/virtual-time.ts';
import { World } from '../../../../domain/orchestration/planners/world.ts';

const url = 'http://:80/healthz';

/** A service of two tasks, whose update waits for the address. */
function build(probe: (taskId: string) => Promise<Partial<ProbeResponse>>) {
  const world = new World(1);
  const clock = new VirtualClock();
  const hub = new MemoryHub(clock);
  const handler = new ProbeHandler(async (id) => ({ status: 200, text: '', ...(await probe(id)) }));
  hub.connect().subscribe(subjects.node('n1', 'probe'), (message) => void handler.handle(message));
  const propose: Committer['propose'] = async (decide) => {
    const { changes, result } = decide(world.store, world.ctx());
    world.apply(changes);
    return { result, index: world.store.index };
  };
  const ports = { bus: hub.connect(), propose, now: () => world.now, view: world.store };
  const checks = new UpdateChecks({ ...ports, report: () => undefined });
  const due: boolean[] = [];
  world.onApplied = (applied) => void due.push(checks.observe(applied));
  const Labels = { 'natswarm.update.check': url, 'natswarm.update.check.timeout': '30s' };
  world.create('web', { Labels, Mode: { Replicated: { Replicas: 2 } } });
  world.settle();
  world.update('web', { image: 'app:2' });
  world.run(2_000);
  const state = () => world.service('web').updateProgress?.check;
  return { world, due, state, plan: () => settleOn(clock, checks.plan()) };
}

test('the update goes on when the new task has answered well', async () => {
  const asked: string[] = [];
  const answers = [{ status: 302 }, { status: 204 }];
  const { world, due, state, plan } = build(async (id) => {
    asked.push(id);
    return answers.shift() ?? {};
  });
  expect(due).toContain(true);
  expect(await plan()).toMatchObject({ wakeAt: world.now + 3_000 });
  expect(state()).toMatchObject({ error: 'it answered 302' });
  await plan();
  expect(state()).toEqual({ since: expect.any(Number), passedAt: world.now });
  const [first] = world.tasks('web').filter(({ byUpdate }) => byUpdate);
  expect(asked).toEqual([first?.id, first?.id]);
  expect((await plan()).wakeAt).toBeUndefined();
  world.run(60_000);
  expect(world.service('web').updateStatus?.state).toBe('completed');
});

test('errors are those of the node', async () => {
  const { state, plan } = build(() => Promise.reject(new Error('connect ECONNREFUSED')));
  await plan();
  expect(state()).toMatchObject({ error: 'connect ECONNREFUSED' });
});

test('a node refuses other requests, and more than it may make at a time', async () => {
  let end = (): void => undefined;
  const ended = new Promise<void>((resolve) => {
    end = resolve;
  });
  const handler = new ProbeHandler(() => ended.then(() => ({ status: 200, text: '' })));
  const ask = (body: unknown) =>
    new Promise((reply: NonNullable<BusMessage['reply']>) => void handler.handle({ body, reply }));
  for (const bad of [
    'ftp://a/',
    'http://:0/',
    'http://:70000/',
    'http://me:secret@a/',
    7,
    `http://a/${'a'.repeat(1_100)}`,
  ])
    expect(await ask({ taskId: 't1', url: bad })).toMatchObject({ ok: false });
  const running = Array.from({ length: limits.probesMax }, () => ask({ taskId: 't1', url }));
  expect(await ask({ taskId: 't1', url })).toMatchObject({ error: { code: 'ResourceExhausted' } });
  const route = { scheme: 'http', host: 'a.example', isMalformed: false };
  const routed = () => ask({ taskId: 't1', url, route });
  const hanging = Array.from({ length: limits.routeProbesMax }, routed);
  expect(await routed()).toMatchObject({ error: { code: 'ResourceExhausted' } });
  end();
  expect((await Promise.all(hanging)).at(-1)).toMatchObject({ ok: true });
  expect(await Promise.all(running)).toContainEqual({ ok: true, status: 200 });
  expect(await ask({ taskId: 't1', url })).toMatchObject({ ok: true });
});
