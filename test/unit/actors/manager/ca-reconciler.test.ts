import { expect, test } from '@jest/globals';
import { CaReconciler } from '../../../../actors/manager/leader/reconcile/ca.ts';
import type { MembershipNotice } from '../../../../bus/protocol.ts';
import { subjects } from '../../../../bus/subjects.ts';
import { caAfter } from '../../../../domain/managers/ca/rotation.ts';
import type { Command, CommandContext } from '../../../../domain/interface/commands/command.ts';
import { Store } from '../../../../domain/store/store.ts';
import { MemoryHub } from '../../../support/memory-bus.ts';
import { VirtualClock } from '../../../../simulation/virtual-clock.ts';
import {
  clusterWith,
  firstRoot,
  nodeOf,
  nothing,
  tools,
  wall,
} from '../../domain/managers/ca/helpers.ts';

/** The leader's reconciler of the CA, with one node that is ready, and what that node was told. */
function duty() {
  const store = Store.load(1, {
    cluster: [clusterWith()],
    node: [nodeOf('n1', firstRoot.certPem)],
    service: [],
    task: [],
  });
  const hub = new MemoryHub(new VirtualClock());
  const ca = new CaReconciler({
    tools: tools(),
    queryExternalCa: () => Promise.reject(new Error('there is no external CA')),
    bus: hub.connect(),
    view: store,
    now: () => wall,
    propose: async (decide) => {
      const { result } = decide(store, { now: wall, newId: () => 'id' } as never);
      return Promise.resolve({ result, index: store.index });
    },
    newJoinToken: () => 'token',
    term: { generation: 1, epoch: 1 },
    report: () => undefined,
  });
  const rotate = (): void => {
    const cluster = clusterWith();
    const next = caAfter(cluster, { ...nothing, forceRotate: 1 }, { now: wall, ca: tools() });
    const change = { op: 'patch', kind: 'cluster', id: cluster.id, fields: next } as const;
    store.apply({ index: 2, at: wall, changes: [change] });
  };
  const told = (): readonly boolean[] =>
    (hub.bodies(subjects.node('n1', 'membership')) as MembershipNotice[]).map(({ renew }) => renew);
  return { ca, rotate, told };
}

test('a node that was told to renew while it was away hears it with its next hello', async () => {
  const { ca, rotate, told } = duty();
  rotate();
  await ca.plan();
  expect(told()).toEqual([true]);
  ca.onHello('n1');
  expect(told()).toEqual([true, true]);
});

test('one whose turn has not come, or when nothing is rotated, is told of roots and managers only', () => {
  const { ca, rotate, told } = duty();
  ca.onHello('n1');
  rotate();
  ca.onHello('n1');
  expect(told()).toEqual([false, false]);
});

test('an external CA that cannot be asked is one that does not answer', async () => {
  const { ca } = duty();
  const command = {
    decide: (_view: unknown, ctx: CommandContext) => {
      const answers = ctx.ca?.externalResponds('root', ['https://ca']);
      return { changes: [], result: answers };
    },
  } as unknown as Command;
  const known = await ca.inquire(command, {}, {} as CommandContext);
  expect(known?.externalResponds('root', ['https://ca'])).toBe(false);
});
