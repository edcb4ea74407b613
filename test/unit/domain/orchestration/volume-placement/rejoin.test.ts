// Where a node's report unpins a volume, or moves its pin: a server that joins again, and a device on a network file system.

import { describe, expect, test } from '@jest/globals';
import type { Observation } from '../../../../../domain/model/volume-home.ts';
import { problems } from '../../../../../domain/monitoring/problems/problems.ts';
import { patchNode } from '../../../../../domain/store/changes.ts';
import { isNodeUp } from '../../../../../domain/store/lookups.ts';
import { planRejoins } from '../../../../../domain/volumes/discovery/rejoin.ts';
import { putHome } from '../../../../../domain/orchestration/volume-placement/copies.ts';
import {
  planMeasurement,
  type Reports,
} from '../../../../../domain/orchestration/volume-placement/sizes.ts';
import { replicas } from '../planners/world.ts';
import {
  bind,
  create,
  loseForAnHour,
  overlapDuring,
  places,
  policy,
  setAvailability,
  startFirst,
  update,
  volume,
  world,
} from './unlabelled-db.ts';

/** Applies what the nodes report, as the reconciler `volume-sizes` does. Each disk has the data ID of its node by default. */
function measure(reportOf: (nodeId: string) => Partial<Observation> = () => ({})): void {
  const { store, now } = world;
  const reports: Reports = ({ nodeId }) =>
    isNodeUp(store, nodeId)
      ? { size: 4_096, isEmpty: false, dataId: nodeId, ...reportOf(nodeId) }
      : undefined;
  world.apply(planRejoins(store, [...store.list('home')], () => reports, now));
  world.apply(
    [...store.list('home')].flatMap((home) => planMeasurement(store, home, reports, now)),
  );
  world.run(60_000);
}

function join(id: string, addr = '10.0.0.1', hostname = 'n1'): void {
  world.addNode(id);
  const { description, status } = world.store.node(id)!;
  const fields = { description: { ...description!, hostname }, status: { ...status, addr } };
  world.apply([patchNode(id, fields)]);
}

const withOldDisk = (nodeId: string): Partial<Observation> =>
  nodeId.startsWith('new') ? { dataId: 'n1' } : {};
const removeOld = (): unknown => world.send('node.remove', { id: 'n1' });
const kinds = (): readonly string[] =>
  problems({ view: world.store }, world.now).map(({ kind }) => kind);

describe('after a server has left and joined again', () => {
  function leave(...given: Parameters<typeof create>): void {
    create(...given);
    measure();
    loseForAnHour('n1');
  }

  test.each<[string, Parameters<typeof create>]>([
    ['a volume', [[volume]]],
    ['a pinned volume', [[volume], policy('pinned')]],
    ['a directory', [[bind('/srv/app')], { Labels: { 'natswarm.directories': '/srv/app' } }]],
  ])('%s follows it while the old node is down', (_name, given) => {
    leave(...given);
    join('new');
    measure(withOldDisk);
    expect(places()).toEqual(['new']);
    expect(kinds().filter((kind) => kind.startsWith('volume'))).toEqual([]);
  });

  test('a volume follows it to another address once the old node is removed', () => {
    leave([volume]);
    join('new', '10.0.0.9');
    measure(withOldDisk);
    expect(places()).toEqual([
      expect.stringMatching(/is down: if it has joined again.*adopt data --node new"\. Otherwise/),
    ]);
    removeOld();
    measure(withOldDisk);
    expect(places()).toEqual(['new']);
  });

  test('the constraints on its old ID follow, once for all volumes', () => {
    const Placement = { Constraints: ['node.id == n1', 'node.id!=n2'] };
    leave([volume, { ...volume, Source: 'logs', Target: '/logs' }], { task: { Placement } });
    const { specVersion } = world.service('db');
    join('new');
    measure(withOldDisk);
    expect(places()).toEqual(['new']);
    expect(world.service('db')).toMatchObject({
      specVersion: specVersion + 1,
      spec: { TaskTemplate: { Placement: { Constraints: ['node.id==new', 'node.id!=n2'] } } },
    });
    expect(world.service('filler').spec.TaskTemplate.Placement?.Constraints).toEqual([
      'node.id==n1',
    ]);
  });

  test.each<[string, () => void]>([
    ['has other data', () => measure()],
    ['has no such volume', () => measure(() => ({ size: 'missing', dataId: undefined }))],
    ['has a namesake', () => [join('new2'), measure(withOldDisk)]],
    [
      'has the outdated source of a move',
      () => {
        const home = world.store.get('home', 'data')!;
        const moved = { nodeId: 'new', hostname: 'n1', state: 'moved', users: [] } as const;
        world.apply([putHome({ ...home, copies: [...home.copies, moved] })]);
        measure(withOldDisk);
      },
    ],
  ])('the replica waits if it %s', (_name, report) => {
    leave([volume]);
    removeOld();
    join('new');
    report();
    expect(places()).toEqual([
      expect.stringMatching(/was removed: if it has joined again.*volume adopt data --node/),
    ]);
  });

  test('the replica waits if the data ID is unknown', () => {
    create([volume]);
    loseForAnHour('n1');
    join('new');
    measure(() => ({ dataId: undefined }));
    expect(places()).toEqual([expect.stringMatching(/is down: if it has joined again/)]);
  });

  test('a namesake does not take the volume of a node that is up', () => {
    create([volume]);
    measure();
    join('new');
    measure(withOldDisk);
    expect(places()).toEqual(['n1']);
  });

  test('the message for a local path advises adopt first', () => {
    leave([bind('/srv/pg')]);
    join('new');
    world.run(60_000);
    expect(places()).toEqual([
      expect.stringMatching(/is down: if it has joined again.*adopt \/srv\/pg --node new"/),
    ]);
  });

  describe('a volume with several homes', () => {
    function leaveOneOfThree(): void {
      create([volume]);
      update(replicas(3));
      measure();
      loseForAnHour('n1');
    }

    test('keeps the others', () => {
      leaveOneOfThree();
      join('new');
      measure(withOldDisk);
      expect(places()).toEqual(['new', 'n2', 'n3']);
      expect(world.store.get('home', 'data')?.copies.map(({ state }) => state)).toEqual(
        Array(3).fill('live'),
      );
    });

    test('gets no advice to merge them', () => {
      leaveOneOfThree();
      join('new', '10.0.0.9');
      measure();
      expect(places()[0]).toMatch(/if it has joined again with its data, run "docker node rm n1"/);
      removeOld();
      measure();
      const texts = problems({ view: world.store }, world.now).map(({ why }) => why);
      expect([...places(), ...texts].join()).not.toContain('adopt');
    });

    test('is named by its old node ID in the advice to release it', () => {
      leaveOneOfThree();
      const home = world.store.get('home', 'data')!;
      const copies = home.copies.map((copy) => ({ ...copy, hostname: `host-${copy.nodeId}` }));
      world.apply([putHome({ ...home, copies })]);
      removeOld();
      join('new', '10.0.0.1', 'host-n1');
      measure();
      expect(places()[0]).toMatch(/on node host-n1, .*"natswarm volume release data --node n1"/);
    });

    test('shares the home with a replica that was placed on that server meanwhile', () => {
      leaveOneOfThree();
      join('new', '10.0.0.9');
      update(replicas(4));
      removeOld();
      measure(withOldDisk);
      expect(places()).toEqual(['new', 'n2', 'n3', 'new']);
    });
  });
});

describe('a volume whose device is on a network file system', () => {
  const onNetwork = (): Partial<Observation> => ({ isOnNetwork: true });

  test.each<[string, () => void]>([
    ['a lost node', () => loseForAnHour('n1')],
    ['a drained node', () => setAvailability('n1', 'drain')],
  ])('leaves %s, and reports no data left behind', (_name, event) => {
    create([volume]);
    measure(onNetwork);
    event();
    expect([places(), kinds().includes('volume-left-behind')]).toEqual([['n2'], false]);
    measure(onNetwork);
    expect(kinds()).not.toContain('volume-left-behind');
  });

  test('is reported as left behind if the new node has a local directory there', () => {
    create([volume]);
    measure(onNetwork);
    loseForAnHour('n1');
    measure();
    expect(kinds()).toContain('volume-left-behind');
  });

  test.each<[string, () => void]>([
    ['the policy is pinned', () => update(policy('pinned'))],
    ['its node no longer reports that', () => measure()],
  ])('waits if %s', (_name, change) => {
    create([volume]);
    measure(onNetwork);
    change();
    loseForAnHour('n1');
    expect(places()).toEqual([expect.stringMatching(/n1, which is down/)]);
  });

  test('still has one writer during an update', () => {
    create([volume], startFirst);
    measure(onNetwork);
    expect(overlapDuring(() => update({ image: 'app:2' }))).toBe(1);
  });
});
