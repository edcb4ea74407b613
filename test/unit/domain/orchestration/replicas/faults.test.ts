// Updates of a replicated database whose members or leader fail.

import { describe, expect, test } from '@jest/globals';
import { taskReports } from '../../../../../domain/orchestration/sessions/reports.ts';
import { memberNodesUnheard } from '../../../../../domain/orchestration/sessions/unheard-nodes.ts';
import { obstacleOn, quorumStatusOf } from '../../../../../domain/maintenance/members.ts';
import type { Task, TaskStatus } from '../../../../../domain/model/objects.ts';
import { reasonText } from '../../../../../domain/model/reason.ts';
import {
  tasksWithNewMonitor,
  withMemberMonitor,
} from '../../../../../domain/orchestration/planners/member-monitor.ts';
import { serviceReasons } from '../../../../../domain/orchestration/planners/reasons.ts';
import { serviceProblems } from '../../../../../domain/monitoring/problems/services.ts';
import { PlaceSearch } from '../../../../../domain/monitoring/problems/place-search.ts';
import { tasksOf } from '../../../../../domain/proxy/backends.ts';
import { routesOfService, type ServiceRoute } from '../../../../../domain/proxy/routes.ts';
import { clusterOf, replicas, specOf } from '../planners/world.ts';
import { serve, withProxy } from '../../proxy/world.ts';
import { Database, imageOf, type Shape } from './database.ts';

const override = 'to override this, remove the label natswarm.quorum';
const reasonsOf = ({ world }: Database): string =>
  [...world.store.list('service')]
    .flatMap(({ id }) => serviceReasons(world.store, id, world.now).map(reasonText))
    .join('\n');

function setHealth(db: Database, members: readonly number[], isHealthy: boolean): void {
  for (const n of members) db.world.reportHealth(db.task(n), isHealthy);
}

describe.each<Shape>(['services', 'slots'])('members as %s', (shape) => {
  describe('whose health checks fail', () => {
    test('are not up, and hold up the reboot of another member’s node until they recover', () => {
      const db = new Database(shape);
      const obstacle = () => obstacleOn(db.world.store, db.task(1).nodeId, db.world.now);
      setHealth(db, [3], false);
      expect(obstacle()).toContain(`${db.nameOf(3)} is unhealthy (2 of 3 members are up)`);
      setHealth(db, [3], true);
      expect(obstacle()).toBeUndefined();
      expect(quorumStatusOf(db.world.store, db.service(3), db.world.now)?.Up).toBe(3);
    });

    test('are a problem of their service, and no deploy succeeds with them', () => {
      const db = new Database(shape);
      setHealth(db, [3], false);
      expect(db.deploy({}).outcome).toBe('failed');
      const { store, now } = db.world;
      const { shortage } = serviceProblems(store, db.service(3), new PlaceSearch(store), now);
      expect(shortage?.cause.one).toBe('fails its health check');
    });

    test('are updated before the healthy ones', () => {
      const db = new Database(shape);
      setHealth(db, [3], false);
      db.submit({ image: 'good:2' });
      db.run(5_000);
      expect(db.running).toBe('good:1 good:1 good:2');
    });

    test('are replaced one at a time if all are unhealthy', () => {
      const db = new Database(shape);
      setHealth(db, [1, 2, 3], false);
      expect(db.deploy({ image: 'good:2' }).outcome).toBe('succeeded');
      expect(db.starts.map(([second]) => second)).toEqual([0, 13, 26]);
    });

    describe('while another member is dead', () => {
      const forced = { task: { ForceUpdate: 1 } };

      /** Member 1 is down with its node, and the last two members are unhealthy. */
      function degraded(): { readonly db: Database; readonly replaced: () => readonly number[] } {
        const db = new Database(shape, {}, { size: 5, nodes: 5 });
        db.lose(1);
        setHealth(db, [4, 5], false);
        const before = db.tasks.map(({ id }) => id);
        const replaced = () => [2, 3, 4, 5].filter((n) => !before.includes(db.task(n).id));
        return { db, replaced };
      }

      test('are replaced one at a time by a forced update, which leaves the healthy ones running', () => {
        const { db, replaced } = degraded();
        db.submit(forced);
        db.run(5_000);
        expect(replaced()).toHaveLength(1);
        db.world.changeLeader();
        db.run(60_000);
        expect(replaced()).toEqual([4, 5]);
        expect(db.starts.map(([second]) => second)).toEqual([0, 13]);
      });

      test.each([
        ['an update', { image: 'good:2' }],
        ['a forced update', { ...forced, image: 'good:2' }],
      ])('do not take a new version with %s', (_, version) => {
        const { db, replaced } = degraded();
        db.submit(version);
        db.run(60_000);
        expect(replaced()).toEqual([]);
      });
    });

    test('are not replaced before a new leader has heard of them', () => {
      const db = new Database(shape);
      setHealth(db, [1, 2, 3], false);
      db.world.apply(memberNodesUnheard(db.world.store));
      db.world.back('n1', 'n2', 'n3');
      db.deploy({ image: 'good:2' });
      expect(db.starts.map(([second]) => second)).toEqual([10, 23, 36]);
    });

    test('keep running while the first replacement does not come up, until the label is removed', () => {
      const db = new Database(shape);
      setHealth(db, [1, 2, 3], false);
      db.deploy({ image: 'stuck:2' });
      expect(db.running).toBe('- good:1 good:1');
      expect(reasonsOf(db)).toContain(override);
      const labels = { 'natswarm.quorum': undefined };
      db.deploy({ image: 'good:3', update: { Parallelism: 0 }, labels });
      expect(db.running).toBe('good:3 good:3 good:3');
    });

    test('do not take a version with which another member has become unhealthy', () => {
      const db = new Database(shape);
      setHealth(db, [1, 2, 3], false);
      db.submit({ image: 'good:2' });
      db.run(10_000);
      setHealth(db, [1], false);
      db.run(120_000);
      expect(db.running).toBe('good:2 good:1 good:1');
    });

    test('are not canaries that pass: the wait begins again with the recovery', () => {
      const labels = { 'natswarm.update.canary': '1', 'natswarm.update.canary.wait': '1m' };
      const db = new Database(shape, { labels });
      db.submit({ image: 'good:2', labels });
      db.run(30_000);
      setHealth(db, [1], false);
      db.run(60_000);
      setHealth(db, [1], true);
      db.run(55_000);
      expect(db.running).toBe('good:2 good:1 good:1');
      db.run(10_000);
      expect(db.running).toBe('good:2 good:2 good:1');
    });
  });

  describe.each(['broken:2', 'crashing:2'])('while %s fails on the first member', (image) => {
    /** Crashes the second member, and returns the images of the second and the third afterwards. */
    function othersAfterCrash(db: Database): string {
      db.world.report(db.task(2), 'failed');
      db.run(120_000);
      return db.running.replace(/^\S+ /, '');
    }

    test('a member restarts with its own version after a repeated deploy', () => {
      const db = new Database(shape);
      db.deploy({ image });
      db.deploy({ image });
      expect(othersAfterCrash(db)).toBe('good:1 good:1');
      expect(db.deploy({ image: 'good:3' }, { timeoutMs: 300_000 }).outcome).toBe('succeeded');
    });

    test('a member restarts with its own version if the update continues', () => {
      const db = new Database(shape);
      db.deploy({ image, update: { FailureAction: 'continue' } });
      expect(othersAfterCrash(db)).toBe('good:1 good:1');
    });

    test('a member restarts with its own version if the failing member’s node is down', () => {
      const db = new Database(shape);
      db.submit({ image, update: { FailureAction: 'continue' } });
      while (!db.task(1).restarts) db.run(1_000);
      const { nodeId } = db.world.store.task(db.task(1).replaces ?? '') as Task;
      db.world.lose(nodeId);
      db.world.report(db.task(2), 'failed');
      db.run(120_000);
      expect([2, 3].map((n) => imageOf(db.task(n)))).toEqual(['good:1', 'good:1']);
    });

    test('a member restarts with its own version after a rollback has failed', () => {
      const db = new Database(shape, { image: 'old:1' });
      db.deploy({ image: 'good:1' });
      const usual = db.world.fate;
      const failing = {
        ...db.task(1),
        spec: { ...db.task(1).spec, ContainerSpec: { Image: image } },
      };
      db.world.fate = (task) => usual(imageOf(task) === 'old:1' ? failing : task);
      db.finish(db.world.send('release.rollback', { id: 'db', timeoutMs: 60_000 }).id);
      expect(db.service(1).updateStatus?.state).toBe('rollback_paused');
      expect(othersAfterCrash(db)).toBe('good:1 good:1');
    });

    test('a member in a restart loop is updated at once', () => {
      const db = new Database(shape);
      db.deploy({ image, update: { FailureAction: 'continue' } });
      const usual = db.world.fate;
      db.world.fate = (task) => (task.id === db.task(2).id ? { fails: 'starting' } : usual(task));
      othersAfterCrash(db);
      expect(db.tasks.map(imageOf)).toEqual([image, image, 'good:1']);
    });
  });

  describe('after the leader’s server has lost power in a rollout', () => {
    /** The first member is updated and monitored, and the third was on the leader's server. */
    function afterPowerLoss(): readonly [Database, string] {
      const db = new Database(shape);
      db.submit({ image: 'good:2' });
      db.run(12_000);
      db.world.apply(memberNodesUnheard(db.world.store));
      db.world.back(db.task(1).nodeId, db.task(2).nodeId);
      db.run(20_000);
      return [db, db.task(3).nodeId];
    }

    test('no update, reboot or move stops a member until all their nodes have reported', () => {
      const [db, node] = afterPowerLoss();
      const { store, now } = db.world;
      const reason = `${db.nameOf(3)} has yet to be reported by node ${node}`;
      expect(imageOf(db.task(2))).toBe('good:1');
      expect(reasonsOf(db)).toContain(reason);
      expect(obstacleOn(store, db.task(2).nodeId, now, true)).toContain(reason);
      // commands wait for that, instead of refusing
      expect(obstacleOn(store, db.task(2).nodeId, now)).toBeUndefined();
      db.world.back(node);
      db.run(60_000);
      expect(db.running).toBe('good:2 good:2 good:2');
    });

    test('the server’s hello is not enough, because it reports the lost container only later', () => {
      const [db, node] = afterPowerLoss();
      db.world.back(node);
      db.run(2_000);
      db.world.report(db.task(3), 'failed');
      db.run(10_000);
      expect(db.running).toBe('good:2 good:1 good:2');
    });
  });

  test.each([{}, { 'natswarm.update.canary': '1' }])(
    'a healthy rollout does not advise removing the label: %j',
    (labels) => {
      const db = new Database(shape, { labels });
      db.world.stopMs = () => 2_000;
      db.submit({ image: 'good:2', labels });
      let reasons = '';
      for (let second = 0; second < 60; second++) {
        db.run(1_000);
        reasons += reasonsOf(db);
      }
      expect(db.running).toBe('good:2 good:2 good:2');
      expect(reasons).toContain('waiting while');
      expect(reasons).not.toContain(override);
    },
  );

  test('a rollout advises it once a member has been starting for five minutes', () => {
    const db = new Database(shape);
    db.submit({ image: 'stuck:2' });
    db.run(299_000);
    expect(reasonsOf(db)).not.toContain(override);
    db.run(2_000);
    expect(reasonsOf(db)).toContain(override);
  });
});

test('a repair reaches a member that has never run, although another one is in a restart loop', () => {
  const db = new Database('services', { image: 'stuck:1' });
  db.world.request(db.service(1).id, { image: 'broken:2' });
  db.run(60_000);
  db.world.request(db.service(2).id, { image: 'good:2' });
  db.run(5_000);
  expect(db.running).toBe('- good:2 -');
});

test('two services with two canaries each finish their updates, although a task restarts', () => {
  const world = clusterOf(3);
  const Labels = { 'natswarm.quorum': 'db', 'natswarm.update.canary': '2' };
  for (const id of ['a', 'b']) world.create(id, { Labels, ...replicas(3), image: 'good:1' });
  world.run(30_000);
  for (const id of ['a', 'b']) world.request(id, { image: 'good:2' });
  world.run(1_000);
  for (const task of world.tasks('b').slice(0, 1)) world.report(task, 'failed');
  world.run(600_000);
  const states = ['a', 'b'].map((id) => world.service(id).updateStatus?.state);
  expect(states).toEqual(['completed', 'completed']);
});

describe('a report of a running task’s health', () => {
  function report(db: Database, fields: Partial<TaskStatus>, nodeId = db.task(1).nodeId): void {
    const status: TaskStatus = { state: 'running', message: 'started', at: 0, ...fields };
    const updates = [{ taskId: db.task(1).id, status }];
    db.world.apply(taskReports(db.world.store, db.world.ctx(), nodeId, updates).changes);
  }

  test('is dropped if a later one has overtaken it', () => {
    const db = new Database('services');
    report(db, { at: db.world.now });
    report(db, { at: db.world.now - 1, reason: 'unhealthy' });
    expect(db.task(1).status.reason).toBeUndefined();
  });

  test('is dropped if it comes from another node, or after the task’s end', () => {
    const db = new Database('services');
    report(db, { at: db.world.now, reason: 'unhealthy' }, db.task(2).nodeId);
    db.world.report(db.task(1), 'failed');
    report(db, { at: db.world.now + 1, reason: 'unhealthy' });
    expect(db.task(1).status).toEqual({ state: 'failed', message: 'failed', at: db.world.now });
  });
});

test('nodes learn for how long members may outlast a failing check, and when that changes', () => {
  const db = new Database('services');
  const { world } = db;
  const monitorMs = () => withMemberMonitor(world.store, db.task(1)).memberMonitorMs;
  expect(monitorMs()).toBe(10_000);
  const resent: Task[] = [];
  world.onApplied = (applied) => resent.push(...tasksWithNewMonitor(world.store, applied));
  world.update(db.task(1).serviceId, {
    UpdateConfig: { Parallelism: 1, MaxFailureRatio: 0, Monitor: 30e9 },
  });
  expect([monitorMs(), resent]).toEqual([30_000, [db.task(1)]]);
});

test('the HTTPS proxy and dependent services wait for an unhealthy member to recover', () => {
  const world = clusterOf(2);
  withProxy(world);
  const Labels = { 'natswarm.quorum': 'db', 'natswarm.http.host': 'db.example' };
  world.send('service.create', { spec: specOf('db', { Labels }) }, { newId: () => 'db' });
  world.run(1_000);
  serve(world, 'db');
  const [route] = routesOfService(world.service('db')) as [ServiceRoute];
  const member = (): Task => world.tasks('db')[0] as Task;
  const state = () => [
    tasksOf(world.store, route).ready.length,
    world.tasks('app')[0]?.status.state,
  ];
  world.reportHealth(member(), false);
  world.create('app', { Labels: { 'natswarm.start-after': 'db' } });
  world.run(1_000);
  expect(state()).toEqual([0, 'pending']);
  world.reportHealth(member(), true);
  world.run(1_000);
  expect(state()).toEqual([1, 'running']);
});
