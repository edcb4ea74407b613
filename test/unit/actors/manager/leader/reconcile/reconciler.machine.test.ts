import { expect, test } from '@jest/globals';
import { createActor } from 'xstate';
import {
  type PlanOutcome,
  reconcilerLogic,
  wake,
} from '../../../../../../actors/manager/leader/reconcile/reconciler.machine.ts';
import type { Reason } from '../../../../../../domain/model/reason.ts';
import { VirtualClock } from '../../../../../../simulation/virtual-clock.ts';

const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

const nothing: PlanOutcome = { gone: false, idle: true };

/** A reconciler whose plans come to what the test says, and what it did. */
function start(plan: (at: number) => Promise<PlanOutcome>) {
  const clock = new VirtualClock();
  const plans: number[] = [];
  const heard: (readonly Reason[])[] = [];
  const planner = {
    plan: () => {
      plans.push(clock.now());
      return plan(clock.now());
    },
    now: () => clock.now(),
    settleMs: { afterChange: 5, afterNothing: 5 },
    retryMs: { first: 10, last: 1_000 },
    onReasons: (reasons: readonly Reason[]) => heard.push(reasons),
  };
  const actor = createActor(reconcilerLogic(planner), { clock, input: 'web' });
  actor.start();
  const go = async (ms: number): Promise<void> => {
    await settled();
    for (let left = ms; left > 0; left -= 5) {
      clock.advance(5);
      await settled();
    }
  };
  return { actor, plans, heard, go };
}

test('a plan that fails is made again, ever more rarely, until one comes about', async () => {
  let fails = true;
  const { actor, plans, go } = start(() =>
    fails ? Promise.reject(new Error('planted')) : Promise.resolve(nothing),
  );
  await go(20_000);
  const pauses = plans.slice(1).map((at, i) => at - (plans[i] ?? 0));
  expect(pauses.slice(0, 3)).toEqual([10, 20, 40]);
  expect(pauses.at(-1)).toBe(1_000);
  fails = false;
  await go(1_000);
  const count = plans.length;
  await go(5_000);
  expect(plans).toHaveLength(count);
  actor.send({ type: 'dirty' });
  await settled();
  expect(plans).toHaveLength(count + 1);
  actor.stop();
});

test('what changes while a plan is made is planned once more, and a deadline is kept', async () => {
  const { actor, plans, go } = start((at) =>
    Promise.resolve(at < 100 ? { ...nothing, wakeAt: 100 } : nothing),
  );
  actor.send({ type: 'dirty' });
  actor.send({ type: 'dirty' });
  await go(1_000);
  expect(plans).toEqual([0, 5, 100]);
  actor.stop();
});

test('reasons are told when they are others than in the plan before; their numbers may change', async () => {
  let reasons: readonly Reason[] = [{ kind: 'update-paused', count: 1 }];
  const { actor, heard, go } = start(() => Promise.resolve({ ...nothing, reasons }));
  await go(50);
  reasons = [{ kind: 'update-paused', count: 2 }];
  actor.send({ type: 'dirty' });
  await go(50);
  expect(actor.getSnapshot().context.reasons).toEqual(reasons);
  reasons = [];
  actor.send({ type: 'dirty' });
  await go(50);
  expect(heard).toEqual([[{ kind: 'update-paused', count: 1 }], []]);
  expect(actor.getSnapshot().context.reasons).toEqual([]);
  actor.stop();
});

test('what is gone ends its reconciler', async () => {
  const { actor, go } = start(() => Promise.resolve({ gone: true, idle: true }));
  await go(5);
  expect(actor.getSnapshot().status).toBe('done');
});

test('what has come back while it was found to be gone is planned again', async () => {
  let isGone = true;
  const { actor, go, plans } = start(() => Promise.resolve({ gone: isGone, idle: true }));
  actor.send({ type: 'dirty' });
  isGone = false;
  await go(200);
  expect(actor.getSnapshot().status).toBe('active');
  expect(plans).toHaveLength(2);
  actor.stop();
});

test('what wakes it many times while a plan is due is one event and one plan', async () => {
  const { actor, plans, go } = start(() => Promise.resolve(nothing));
  await go(50);
  const sent: unknown[] = [];
  const send = actor.send.bind(actor);
  actor.send = (event) => (sent.push(event), send(event));
  const count = plans.length;
  wake(actor);
  for (let i = 0; i < 100; i++) wake(actor);
  expect(sent).toHaveLength(2); // begins a plan; one more follows it
  await go(50);
  expect(plans).toHaveLength(count + 2);
  wake(actor);
  await settled();
  expect(plans).toHaveLength(count + 3);
  actor.stop();
});
