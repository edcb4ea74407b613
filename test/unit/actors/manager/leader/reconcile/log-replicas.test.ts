import { expect, test } from '@jest/globals';
import { logReplicasOf } from '../../../../../../actors/manager/leader/reconcile/log-replicas.ts';
import type { ClusterReconciler } from '../../../../../../actors/manager/leader/reconcile/reconciler.ts';
import { nodeView } from '../../../../../../api/view/node.ts';
import { subjects } from '../../../../../../bus/subjects.ts';
import { AlertTracker } from '../../../../../../domain/monitoring/alerts/tracker.ts';
import { limits } from '../../../../../../domain/common/limits.ts';
import { placedManagers } from '../../../../../../domain/managers/membership/form.ts';
import type { LogSurvey } from '../../../../../../domain/managers/membership/plan.ts';
import type { Alert } from '../../../../../../domain/model/alerting.ts';
import type { ManagerPlace, ReplicaStall } from '../../../../../../domain/model/objects.ts';
import { problems } from '../../../../../../domain/monitoring/problems/problems.ts';
import { patchNode, patchOf } from '../../../../../../domain/store/changes.ts';
import {
  destinationLabel,
  type Member,
  quorumObstacle,
  stepsFor,
} from '../../../../../../workflows/node/members.ts';
import { nodeDraft, World } from '../../../../domain/interface/commands/helpers.ts';

const ids = ['a', 'b', 'c'];
const manager: ManagerPlace = { addr: 'a:1', bus: 'a:2', route: 'a:3', reachability: 'reachable' };
const spec = {
  Labels: { [destinationLabel]: 'root@host' },
  Role: 'manager',
  Availability: 'active',
} as const;

/** Three managers. The replicas of `a` and `b` have 1,000 records, and the test controls that of `c`. */
class Swarm extends World {
  lastRecord: number | undefined = 1_000;
  reply: object = {};
  alerts: readonly Alert[] = [];
  leader = this.newLeader();
  readonly #tracker = new AlertTracker();

  constructor() {
    super({ op: 'delete', kind: 'node', id: 'n1' });
    for (const id of ids)
      this.apply([{ op: 'put', kind: 'node', object: nodeDraft(id, { manager, spec }) }]);
    const log = { generation: 2, form: 'several' } as const;
    this.apply([patchOf('cluster', this.store.cluster()?.id ?? '', { log })]);
  }

  get stall(): ReplicaStall | undefined {
    return this.store.node('c')?.manager?.stall;
  }

  newLeader(): ClusterReconciler {
    const survey = async (): Promise<LogSurvey> => ({
      replicas: 3,
      leader: 'b',
      servers: ids.map((id) => ({
        peer: id,
        nodeId: id,
        online: true,
        copy: 'current',
        lastRecord: id === 'c' ? this.lastRecord : 1_000,
      })),
    });
    return logReplicasOf({
      view: this.store,
      now: () => this.ctx.now,
      report: () => undefined,
      group: { survey },
      bus: { request: async (to) => (to === subjects.manager('c', 'present') ? this.reply : {}) },
      propose: async (decide) => {
        const { changes, result } = decide(this.store, this.ctx);
        this.apply(changes);
        return { result, index: 0 };
      },
    });
  }

  async pass(seconds: number, lastRecord: number | undefined): Promise<void> {
    this.lastRecord = lastRecord;
    for (let passed = 0; passed < seconds; passed += 10) {
      const now = this.ctx.now + 10_000;
      Object.assign(this.ctx, { now });
      await this.leader.plan();
      const found = problems({ view: this.store }, now);
      this.alerts = this.#tracker.next(this.store, found, this.alerts, now, false);
    }
  }
}

test('a replica that lacks one record for a minute raises an alert, which survives an election', async () => {
  const swarm = new Swarm();
  await swarm.pass(60, 999);
  expect(swarm.stall).toBeUndefined();
  await swarm.pass(40, 999);
  expect(swarm.alerts).toMatchObject([{ kind: 'replica-stalled', subjects: ['node/c'] }]);
  const { index } = swarm.store;
  swarm.leader = swarm.newLeader();
  await swarm.pass(30, undefined);
  await swarm.pass(30, 999);
  expect(swarm.store.index).toBe(index);
  await swarm.pass(30, 1_000);
  expect([swarm.stall, swarm.alerts]).toEqual([undefined, []]);
});

test('a long catch-up is no stall', async () => {
  const swarm = new Swarm();
  const { index } = swarm.store;
  for (let record = 0; record < 50; record++) await swarm.pass(50, record);
  expect(swarm.store.index).toBe(index);
});

test('unknown progress is no stall', async () => {
  const swarm = new Swarm();
  await swarm.pass(10, 999);
  await swarm.pass(300, undefined);
  expect(swarm.stall).toBeUndefined();
});

test.each(['unreachable', 'unknown'] as const)(
  'the time in which a manager is %s does not count',
  async (reachability) => {
    const swarm = new Swarm();
    swarm.apply([patchNode('c', { manager: { ...manager, reachability } })]);
    await swarm.pass(300, 5);
    swarm.apply([patchNode('c', { manager })]);
    await swarm.pass(60, 5);
    expect(swarm.stall).toBeUndefined();
  },
);

test('a write error protects the quorum at once, and its manager is restarted first even if it leads', async () => {
  const swarm = new Swarm();
  swarm.reply = { writeError: 'read-only file system' };
  await swarm.pass(10, 1_000);
  const nodes = placedManagers(swarm.store).map((node) => nodeView(node, 'c') as Member);
  expect(quorumObstacle(nodes, 'a')).toContain('read-only file system');
  expect(quorumObstacle(nodes, 'c')).toBeUndefined();
  expect(stepsFor(nodes, 'rebooted')[0]?.node.ID).toBe('c');
  await swarm.pass(50, 1_000);
  expect(swarm.alerts).toEqual([]);
});

test.each([7, {}, 'x'.repeat(100_000)])(
  'hostile write error %# is cut or ignored',
  async (writeError) => {
    const swarm = new Swarm();
    swarm.reply = { writeError };
    await swarm.pass(10, 1_000);
    expect(swarm.stall?.error?.length ?? 0).toBeLessThanOrEqual(limits.statusTextLengthMax);
  },
);
