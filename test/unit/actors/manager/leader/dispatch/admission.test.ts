import { describe, expect, test } from '@jest/globals';
import type { Committer } from '../../../../../../actors/manager/leader/committer.ts';
import { Admission } from '../../../../../../actors/manager/leader/dispatch/admission.ts';
import { Inbox } from '../../../../../../actors/manager/leader/dispatch/inbox.ts';
import { Heartbeats } from '../../../../../../actors/manager/leader/dispatch/node-messages.ts';
import { limits } from '../../../../../../domain/common/limits.ts';
import { Registry } from '../../../../../../supervisors/registry.ts';
import { MemoryHub } from '../../../../../support/memory-bus.ts';
import { VirtualClock } from '../../../../../../simulation/virtual-clock.ts';
import { World } from '../../../../domain/orchestration/planners/world.ts';

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

describe('the admission of agents’ messages', () => {
  function build() {
    const clock = new VirtualClock();
    const world = new World(2);
    const registry = new Registry();
    const barred: string[] = [];
    const hub = new MemoryHub(clock);
    const propose: Committer['propose'] = async (decide) => {
      const { changes, result } = decide(world.store, world.ctx());
      world.apply(changes);
      return { result, index: world.store.index };
    };
    const admission = new Admission({
      bus: hub.connect(),
      clock,
      committer: { propose, now: () => world.now },
      mayServe: () => true,
      registry,
      replica: { store: world.store, watch: () => () => undefined },
      report: (event, fields) =>
        void barred.push(`${event} ${(fields as { member: string }).member}`),
    });
    const heartbeat = admission.intake('beat').admits!;
    const send = (nodeId: string, count: number): number => {
      let read = 0;
      for (let i = 0; i < count; i++)
        if (heartbeat(`natswarm.v1.agent.${nodeId}.beat`, 100) === 'accept') read += 1;
      return read;
    };
    return { clock, world, barred, admission, send };
  }

  test('a node that floods is barred, and again while it does; other nodes are not affected', async () => {
    const { clock, world, barred, send } = build();
    expect(send('n1', 100_000)).toBe(limits.nodeMessagesBurst);
    await turn();
    expect(barred).toEqual(['node_flood_refused n1']);
    expect(world.store.node('n1')).toMatchObject({ status: { state: 'down' } });
    expect(send('n2', 1_000)).toBe(1_000);
    clock.advance(5_000);
    send('n1', 100_000);
    expect(barred).toEqual(['node_flood_refused n1', 'node_flood_refused n1']);
  });

  test('kinds share the budget of their node, and a hello costs more', () => {
    const { admission, send } = build();
    const hello = admission.intake('hello').admits!;
    const hellos = limits.nodeMessagesBurst / limits.nodeHelloMessages;
    for (let i = 0; i < hellos; i++)
      expect(hello('natswarm.v1.agent.n1.hello', 100)).toBe('accept');
    expect(hello('natswarm.v1.agent.n1.hello', 100)).toBe('drop');
    expect(send('n1', 1)).toBe(0);
  });

  test('nodes that do not belong to the cluster share one budget, and are not barred', () => {
    const { barred, send } = build();
    expect(send('x1', limits.nodeMessagesBurst)).toBe(limits.nodeMessagesBurst);
    expect(send('x2', 100_000)).toBe(0);
    expect(barred).toEqual([]);
  });
});

describe('heartbeats', () => {
  test('of a node that come while one waits are one; a single one does not wait', () => {
    const clock = new VirtualClock();
    const heard: string[] = [];
    const heartbeats = new Heartbeats(
      clock,
      (nodeId, { seq }) => void heard.push(`${nodeId} ${seq}`),
    );
    for (let seq = 1; seq <= 1_000; seq++) heartbeats.receive('n1', { session: 's', seq });
    heartbeats.receive('n2', { session: 's', seq: 1 });
    expect(heard).toEqual(['n1 1', 'n2 1']);
    clock.advance(limits.heartbeatEveryMsMin);
    expect(heard.slice(2)).toEqual(['n1 1000']);
    clock.advance(limits.heartbeatEveryMsMin);
    heartbeats.receive('n1', { session: 's', seq: 1_001 });
    expect(heard.slice(3)).toEqual(['n1 1001']);
    heartbeats.receive('n1', { session: 's', seq: 1_002 });
    heartbeats.forget('n1');
    clock.advance(1_000);
    expect(heard).toHaveLength(4);
  });
});

describe('the inbox', () => {
  function build() {
    const clock = new VirtualClock();
    const told: string[] = [];
    const asked: { resolve: () => void; reject: (error: Error) => void }[] = [];
    const inbox = new Inbox({
      clock,
      bus: {
        flush: () => new Promise<void>((resolve, reject) => void asked.push({ resolve, reject })),
      },
      report: (event) => void told.push(event),
    });
    let caughtUp = 0;
    const wait = (scope = new AbortController().signal): void =>
      void inbox.caughtUp(scope).then(() => (caughtUp += 1));
    const go = async (ms: number): Promise<void> => {
      clock.advance(ms);
      // the answers of a race, and what follows from them
      await turn();
    };
    return { inbox, asked, told, wait, go, caughtUp: () => caughtUp };
  }

  test('who comes while a question is on its way waits for the next one, with all others', async () => {
    const { asked, told, wait, go, caughtUp } = build();
    wait();
    await go(10);
    wait();
    wait();
    expect(asked).toHaveLength(1);
    asked[0]?.resolve();
    await go(0);
    expect(caughtUp()).toBe(1);
    asked[1]?.resolve();
    await go(0);
    expect(caughtUp()).toBe(3);
    await go(60_000);
    expect(asked).toHaveLength(2);
    expect(told).toEqual([]);
  });

  test('an answer that comes late proves nothing; the log tells of it once in a while', async () => {
    const { asked, told, wait, go, caughtUp } = build();
    wait();
    await go(0);
    for (let i = 0; i < 10; i++) {
      await go(600);
      asked[i]?.resolve();
      await go(0);
    }
    expect(caughtUp()).toBe(0);
    expect(told).toEqual(['leader_behind']);
    asked.at(-1)?.resolve();
    await go(0);
    expect(caughtUp()).toBe(1);
  });

  test('off the bus it waits for the next connection', async () => {
    const { asked, wait, go, caughtUp } = build();
    wait();
    await go(0);
    asked[0]?.reject(new Error('disconnected'));
    await go(499);
    expect(asked).toHaveLength(1);
    await go(1);
    asked[1]?.resolve();
    await go(0);
    expect(caughtUp()).toBe(1);
  });

  test('nobody waits any more, nothing is asked any more', async () => {
    const { inbox, asked, wait, go } = build();
    const end = new AbortController();
    wait(end.signal);
    await go(0);
    end.abort();
    await go(60_000);
    expect(asked).toHaveLength(1);
    wait();
    inbox.stop();
    await go(60_000);
    expect(asked.length).toBeLessThanOrEqual(2);
  });
});
