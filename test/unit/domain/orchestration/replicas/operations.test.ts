// Members of a replicated database in backups, reboots, moves, placement and advice.

import { describe, expect, test } from '@jest/globals';
import {
  obstacleOn,
  quorumStatusOf,
  warningsOn,
} from '../../../../../domain/maintenance/members.ts';
import type { Task } from '../../../../../domain/model/objects.ts';
import { problems } from '../../../../../domain/monitoring/problems/problems.ts';
import { Balance } from '../../../../../domain/orchestration/scheduler/balance.ts';
import { nodeLossNote } from '../../../../../domain/volumes/discovery/consequences.ts';
import {
  advanceTransfer,
  type Transferred,
} from '../../../../../domain/volumes/transfers/transfer.ts';
import { putHome } from '../../../../../domain/orchestration/volume-placement/copies.ts';
import { range } from '../../../../support/tier.ts';
import { clusterOf, replicas, type SpecPatch, specOf } from '../planners/world.ts';
import { Database, type Shape } from './database.ts';

const lines = ({ world }: Database): string =>
  problems({ view: world.store }, world.now)
    .map(({ kind, name, what, why }) => `${kind}: ${name} ${what}. ${why}`)
    .join('\n');
const nodesOf = (db: Database): readonly string[] =>
  db.tasks.map(({ nodeId }) => nodeId).toSorted();

describe.each<Shape>(['services', 'slots'])('members as %s', (shape) => {
  /** Starts the backups of these members. Returns the seconds at which they begin to hold them. */
  function backUp(
    db: Database,
    method: string,
    members: readonly number[],
    afterOneSecond = (): void => {},
  ): readonly number[] {
    const { world } = db;
    const [since, begun] = [world.now, [] as number[]];
    const Data = btoa('RESTIC_REPOSITORY=/b\nRESTIC_PASSWORD=x');
    world.send('secret.create', { spec: { Name: 'restic', Data } });
    world.onReport = (task, state) => {
      if (state === 'starting' && task.run !== undefined) begun.push((world.now - since) / 1_000);
    };
    for (const n of members) world.send('home.backup', { id: `db-${n}`, secret: 'restic', method });
    db.run(1_000);
    afterOneSecond();
    db.run(310_000);
    return begun;
  }

  test.each([
    ['pause', [0, 3, 6]],
    // the member that was stopped has to be up again
    ['stop', [0, 6, 12]],
    ['live', [0, 0, 0]],
  ])('backups with the method %s begin at the seconds %j', (method, expected) => {
    const db = new Database(shape);
    if (method === 'live') db.world.onApplied = () => {};
    expect(backUp(db, method, [1, 2, 3])).toEqual(expected);
    expect(db.running).toBe('good:1 good:1 good:1');
  });

  test('a backup does not wait for a dead node', () => {
    const db = new Database(shape);
    db.lose(3);
    expect(backUp(db, 'pause', [1, 2])).toEqual([0, 3]);
  });

  test('a node that dies during its freeze gives up its turn', () => {
    const db = new Database(shape);
    const dies = (): void => db.world.lose(db.task(1).nodeId);
    expect(backUp(db, 'pause', [1, 2, 3], dies)).toEqual([0, 1, 4]);
  });

  test.each([
    ['waits for it', false, [0, 3]],
    ['begins when its node dies', true, [0, 1]],
  ])('if a member without a node is backed up, the next backup %s', (_, isLost, expected) => {
    const db = new Database(shape);
    const { nodeId } = db.task(1);
    // These push the tasks that had a node out of the history. A deploy would refuse the constraint, but an automatic rollback does not.
    for (const n of range(2, 10)) {
      const task = { Placement: { Constraints: ['node.id==none'] } };
      db.world.update(db.service(1).id, { image: `good:${n}`, task });
      db.run(60_000);
    }
    const dies = (): unknown => isLost && db.world.lose(nodeId);
    expect(backUp(db, 'pause', [1, 2], dies)).toEqual(expected);
  });

  test('backups that have waited for lost volumes take turns once those are released', () => {
    const db = new Database(shape, {}, { nodes: 5 });
    for (const n of [1, 2]) db.lose(n);
    const release = (): void => {
      for (const id of ['db-1', 'db-2']) db.world.send('home.release', { id });
    };
    expect(backUp(db, 'stop', [1, 2], release)).toEqual([4, 10]);
  });

  test('a backup waits five minutes for a member that does not become healthy', () => {
    const db = new Database(shape);
    db.submit({ image: 'stuck:2' });
    db.run(1_000);
    expect(backUp(db, 'pause', [2])).toEqual([300]);
  });

  test('a backup does not wait for a member in a restart loop', () => {
    const db = new Database(shape);
    db.deploy({ image: 'broken:2' });
    db.run(60_000);
    expect(backUp(db, 'pause', [2])).toEqual([0]);
  });

  test('a node may stop only while the members on other nodes are up', () => {
    const db = new Database(shape);
    const obstacle = (n: number) => obstacleOn(db.world.store, db.task(n).nodeId, db.world.now);
    expect(obstacle(1)).toBeUndefined();
    const node = db.lose(3);
    expect(obstacle(1)).toBe(
      `${db.nameOf(1)} must keep running while ${db.nameOf(3)} is down with node ${node} (2 of 3 members are up); to override this, remove the label natswarm.quorum`,
    );
    expect(obstacle(3)).toBeUndefined();
  });

  test('members on one node all run, and only cause a warning for its reboot', () => {
    const db = new Database(shape, {}, { nodes: 1 });
    const { store, now } = db.world;
    expect([db.running, lines(db)]).toEqual(['good:1 good:1 good:1', '']);
    expect(obstacleOn(store, 'n1', now)).toBeUndefined();
    expect(warningsOn(store, 'n1', now)).toEqual([expect.stringContaining('3 of 3 members stop')]);
  });

  test('a move is refused while another member is down', () => {
    const db = new Database(shape, {}, { nodes: 4 });
    db.lose(3);
    expect(() => db.world.send('home.move', { id: 'db-1', node: 'n4' })).toThrow(
      `${db.nameOf(3)} is down`,
    );
  });

  test.each([true, false])(
    'a move waits if a member fails during the copy; it returns: %s',
    (returns) => {
      const db = new Database(shape, {}, { nodes: 4 });
      const { world } = db;
      const home = () => world.store.get('home', 'db-1') as Transferred;
      const advance = (): void =>
        world.apply(advanceTransfer(world.store, home().transfer, new Map(), world.now));
      world.send('home.move', { id: 'db-1', node: 'n4' });
      const node = db.lose(3);
      world.apply([putHome({ ...home(), transfer: { ...home().transfer, step: 'stop' } })]);
      advance();
      expect(home().transfer.waiting?.reason).toContain(`${db.nameOf(3)} is down`);
      if (returns) world.back(node);
      db.run(300_000);
      advance();
      expect([db.task(1).displaced, home().lastTransfer?.error]).toEqual(
        returns ? [true, undefined] : [undefined, expect.stringContaining('must keep running')],
      );
    },
  );

  test.each(['spread', 'pack', 'use'])('members keep apart under the placement %s', (way) => {
    const db = new Database(shape, { image: 'good:0', container: { Mounts: [] } });
    const { world } = db;
    for (const { id } of world.store.list('service')) world.send('service.remove', { id });
    for (const node of ['n1', 'n2']) {
      const task = { Placement: { Constraints: [`node.id==${node}`] } };
      world.create(`load-${node}`, { ...replicas(10), task });
    }
    db.run(5_000);
    db.deploy({ labels: { 'natswarm.placement': way } });
    expect(nodesOf(db)).toEqual(['n1', 'n2', 'n3']);
  });

  test('five members share three nodes evenly, without a warning', () => {
    const db = new Database(shape, {}, { size: 5 });
    expect([nodesOf(db), lines(db)]).toEqual([['n1', 'n1', 'n2', 'n2', 'n3'], '']);
  });

  test('members that share a node are reported once an eligible node has none', () => {
    const task = { Placement: { Constraints: ['node.labels.disk==ssd'] } };
    const db = new Database(shape, { task }, { nodes: 0 });
    db.world.addNode('n1', { disk: 'ssd' });
    db.world.addNode('n2');
    db.run(60_000);
    expect(lines(db)).not.toContain('share');
    db.world.addNode('n3', { disk: 'ssd' });
    const advice = /share node n1.*node n3 has no member.*"natswarm volume move db-3 --to n3"/;
    expect(lines(db)).toMatch(advice);
    expect(quorumStatusOf(db.world.store, db.service(1), db.world.now)?.Warning).toMatch(advice);
  });

  test('the advised move replaces the released data of a node that has returned', () => {
    const db = new Database(shape);
    const node = db.lose(3);
    db.world.send('home.release', { id: 'db-3' });
    db.run(30_000);
    db.world.back(node);
    db.run(5_000);
    expect(lines(db)).toContain(`"natswarm volume move db-3 --to ${node} --overwrite"`);
  });

  test('a rebalance separates members without volumes, and never joins them', () => {
    const db = new Database(shape, { container: { Mounts: [] } }, { nodes: 2 });
    const { world } = db;
    const moves = (): readonly string[] => {
      const balance = new Balance(world.store, world.now);
      const members = new Set([1, 2, 3].map((n) => db.service(n)));
      return [...members].flatMap((one) =>
        [...balance.movesOf(one)].flatMap((move) => move?.to ?? []),
      );
    };
    world.addNode('n3');
    world.create('load', {
      ...replicas(10),
      task: { Placement: { Constraints: ['node.id==n3'] } },
    });
    db.run(5_000);
    expect([moves(), lines(db)]).toEqual([['n3'], expect.stringContaining('natswarm rebalance')]);
    db.deploy({ image: 'good:2', container: { Mounts: [] } });
    expect([nodesOf(db), moves()]).toEqual([['n1', 'n2', 'n3'], []]);
  });

  test('members are never preempted', () => {
    const task = { Resources: { Reservations: { NanoCPUs: 6e9 } } };
    const db = new Database(shape, { task });
    const before = db.tasks;
    db.world.create('urgent', { Labels: { 'natswarm.priority': '10' }, task });
    db.run(60_000);
    expect(db.tasks).toEqual(before);
  });

  test('problems count the members, and advise a release first only while a majority is up', () => {
    const db = new Database(shape);
    const node = db.lose(3);
    db.run(30_000);
    for (const kind of ['node-down', 'volume-unavailable', 'service-short'])
      expect(lines(db)).toMatch(new RegExp(`^${kind}: .*2 of 3 members are up`, 'm'));
    const releaseFirst = /^[^\n]*?(?<!restore.*)volume release/;
    const advice = (): readonly (string | undefined)[] => [
      db.task(3).status.err,
      /^volume-unavailable: volume db-3.*/m.exec(lines(db))?.[0],
      warningsOn(db.world.store, node, db.world.now)[0],
    ];
    expect(advice()).toEqual(Array(3).fill(expect.stringMatching(releaseFirst)));
    expect(nodeLossNote(db.world.store, node)).toMatch(/volume release .* Then restore any other/);
    expect(db.world.send('node.remove', { id: node }).warnings?.[0]).toContain('copies its data');
    db.lose(2);
    const restoreFirst = expect.stringMatching(/volume restore .*volume release/);
    expect(advice()).toEqual([restoreFirst, restoreFirst, undefined]);
  });
});

test('a member never waits for a member of its own cluster, but still for other services', () => {
  const db = new Database('services');
  const { world } = db;
  const startAfter = (names: string): Task => {
    const { id, spec } = db.service(2);
    world.request(id, { Labels: { ...spec.Labels, 'natswarm.start-after': names } });
    world.report(db.task(2), 'failed');
    db.run(20_000);
    return db.task(2);
  };
  db.lose(3);
  expect(startAfter('db3').status.state).toBe('running');
  expect(startAfter('db3,cache').status.err).toContain('service cache');
});

describe('the label', () => {
  const Labels = { 'natswarm.quorum': 'db' };
  const task = { ContainerSpec: { Image: 'db:1', Healthcheck: { Test: ['CMD', 'ping'] } } };
  const create = (patch: SpecPatch, world = clusterOf(2)) =>
    world.send('service.create', { spec: specOf('db', { Labels, task, ...patch }) });

  test.each<[string, SpecPatch]>([
    ['not a job or a global service', { Mode: { Global: {} } }],
    ['not a job or a global service', { Mode: { GlobalJob: {} } }],
    ['not a job', { Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } } }],
    ['with natswarm.scale.max', { Labels: { ...Labels, 'natswarm.scale.max': '3' } }],
    ['name of a cluster', { Labels: { 'natswarm.quorum': '' } }],
    ['name of a cluster', { Labels: { 'natswarm.quorum': 'other/db' } }],
    ['name of a cluster', { Labels: { 'natswarm.quorum': 'a\u001b[2J' } }],
    ['name of a cluster', { Labels: { 'natswarm.quorum': 'a'.repeat(64) } }],
    ['did you mean natswarm.quorum', { Labels: { 'natswarm.quorom': 'db' } }],
  ])('is refused: %s, %j', (text, patch) => expect(() => create(patch)).toThrow(text));

  test.each([
    [undefined, [expect.stringContaining('no health check unless its image has one')]],
    [{ Test: ['NONE'] }, [expect.stringContaining('no health check, so')]],
    [{ Interval: 5e9 }, null],
  ])('the health check %j causes the warnings %j', (Healthcheck, expected) => {
    const ContainerSpec = { Image: 'db:1', ...(Healthcheck && { Healthcheck }) };
    expect(create({ task: { ContainerSpec } }).warnings).toEqual(expected);
  });

  test('a huge number of replicas does not make the status list them all', () => {
    const world = clusterOf(1);
    const { id } = create(replicas(50_000), world);
    expect(quorumStatusOf(world.store, world.service(id), world.now)?.Members).toBe(100);
  });
});
