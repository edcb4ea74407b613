// What nodes say, as it comes into the mailbox of their actor at the leader, or into the log.

import { expect, test } from '@jest/globals';
import { fromCallback } from 'xstate';
import type { Committer } from '../../../../../../actors/manager/leader/committer.ts';
import { nodeAddress } from '../../../../../../actors/manager/leader/dispatch/node.machine.ts';
import { NodeMessages } from '../../../../../../actors/manager/leader/dispatch/node-messages.ts';
import { NodeRecords } from '../../../../../../actors/manager/leader/dispatch/node-records.ts';
import { type AgentVerb, subjects } from '../../../../../../bus/subjects.ts';
import { ActorChild } from '../../../../../../supervisors/child.ts';
import { Registry } from '../../../../../../supervisors/registry.ts';
import { MemoryHub } from '../../../../../support/memory-bus.ts';
import { VirtualClock } from '../../../../../../simulation/virtual-clock.ts';
import { settleOn } from '../../../../../support/virtual-time.ts';
import { World } from '../../../../domain/orchestration/planners/world.ts';

/** The nodes n1 and n2; only n1 has an actor. */
function build() {
  const clock = new VirtualClock();
  const hub = new MemoryHub(clock);
  const registry = new Registry();
  const world = new World(2);
  const leads = { mayServe: true };
  const heartbeats: string[] = [];
  const events: { readonly type: string; readonly reply?: (answer?: unknown) => void }[] = [];
  const propose: Committer['propose'] = async (decide) => {
    const context = { ...world.ctx(), newJoinToken: () => '', newUnlockKey: () => '' };
    const { changes, result } = decide(world.store, context);
    world.apply(changes);
    return { result, index: world.store.index };
  };
  const ports = {
    nodeId: 'n1',
    bus: hub.connect(),
    registry,
    clock,
    replica: { store: world.store, watch: () => () => undefined },
    committer: { propose, now: () => world.now },
    mayServe: () => leads.mayServe,
    diskSpace: () => 'enough' as const,
    onHello: () => undefined,
    report: () => undefined,
  };
  const records = new NodeRecords(ports);
  const messages = new NodeMessages(ports, records, (nodeId) => void heartbeats.push(nodeId));
  const actor = fromCallback<(typeof events)[number]>(({ receive }) => {
    receive((event) => {
      events.push(event);
      event.reply?.({ ok: true });
    });
  });
  const part = { id: nodeAddress('n1'), logic: actor, input: () => undefined };
  new ActorChild(part, { clock, registry, report: () => undefined }, () => undefined).start();
  const agent = hub.connect();
  const say = (node: string, verb: AgentVerb, body: unknown): Promise<unknown> =>
    settleOn(clock, agent.request(subjects.agent(node, verb), body, 1_000));
  const beat = (node: string): void => {
    agent.publish(subjects.agent(node, 'beat'), { session: 's' });
    clock.advance(10);
  };
  const state = (node: string): unknown => world.store.node(node)?.status.state;
  return { world, leads, messages, heartbeats, events, say, beat, state };
}

const hello = {
  session: 's',
  description: {
    hostname: 'h',
    platform: { architecture: 'x86_64', os: 'linux' },
    resources: { nanoCpus: 1e9, memoryBytes: 1e9 },
    engine: { version: '28.0.0', labels: {}, plugins: [] },
  },
};

test('a hello comes into the mailbox of its node’s actor once it is checked', async () => {
  const { say, events } = build();
  expect(await say('n1', 'hello', hello)).toEqual({ ok: true });
  expect(events).toMatchObject([{ type: 'hello', hello: { session: 's' } }]);
  const refused = async (node: string, body: unknown): Promise<unknown> =>
    ((await say(node, 'hello', body)) as { readonly error: { readonly code: string } }).error.code;
  expect(await refused('n1', { ...hello, session: 7 })).toBe('InvalidArgument');
  expect(await refused('n1', { ...hello, wire: 1_000 })).toBe('FailedPrecondition');
  expect(await refused('n2', hello)).toBe('Unavailable');
  expect(await refused('n3', hello)).toBe('NotFound');
  expect(events).toHaveLength(1);
});

test('a node that leaves is down also while its actor is started again', async () => {
  const { say, events, state } = build();
  expect(await say('n1', 'leave', {})).toEqual({ ok: true });
  expect(events).toMatchObject([{ type: 'leave' }]);
  expect(await say('n2', 'leave', {})).toEqual({ ok: true });
  expect(state('n2')).toBe('down');
});

test('heartbeats of a node that is removed are those of nobody', () => {
  const { world, messages, beat, heartbeats } = build();
  beat('n2');
  world.apply([{ op: 'delete', kind: 'node', id: 'n2' }]);
  messages.forget('n2');
  beat('n2');
  expect(heartbeats).toEqual(['n2']);
});

test('a leader without its lease answers nobody: another one may do so', async () => {
  const { say, leads, events } = build();
  leads.mayServe = false;
  for (const verb of ['hello', 'status', 'leave'] as const)
    await expect(say('n1', verb, hello)).rejects.toMatchObject({ code: 'timeout' });
  expect(events).toEqual([]);
});

test('that a daemon stops is answered when it is written down, and written once', async () => {
  const { world, say, events, heartbeats } = build();
  const stops = { session: '', stops: true };
  expect(await say('n2', 'beat', stops)).toEqual({ ok: true });
  expect(world.store.node('n2')?.stoppedAt).toBe(world.now);
  const { index } = world.store;
  expect(await say('n2', 'beat', stops)).toEqual({ ok: true });
  expect(world.store.index).toBe(index);
  expect([events, heartbeats]).toEqual([[], []]);
});
