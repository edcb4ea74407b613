// Services without the label natswarm.volumes: named volumes and bind mounts on local disks.

import { beforeEach, describe, expect, test } from '@jest/globals';
import { services } from '../../../../actors/manager/leader/reconcile/services.ts';
import { eventOf } from '../../../../api/events/event.ts';
import { safeDefaultsLevel } from '../../../../domain/format/levels.ts';
import { limits } from '../../../../domain/limits.ts';
import { pinnedPathsOn, tenantsOf } from '../../../../domain/maintenance/dependents.ts';
import type { Task } from '../../../../domain/model/objects.ts';
import type { Mount } from '../../../../domain/model/spec.ts';
import { problems } from '../../../../domain/problems/problems.ts';
import { sidecarLabel } from '../../../../domain/spec/compose-labels.ts';
import { isWanted } from '../../../../domain/task-state.ts';
import { planHostPaths } from '../../../../domain/tracking/host-paths.ts';
import { directoryName } from '../../../../domain/volumes/directories.ts';
import { range } from '../../../support/tier.ts';
import {
  clusterOf,
  replicas,
  seconds,
  type SpecPatch,
  specOf,
  type World,
} from '../orchestrate/world.ts';

let world: World;
beforeEach(() => {
  world = clusterOf(3);
});

const volume: Mount = { Type: 'volume', Source: 'data', Target: '/data' };
const bind = (Source: string): Mount => ({ Type: 'bind', Source, Target: '/data' });
const policy = (value: string) => ({ Labels: { 'natswarm.volumes': value } });
const mounting = (...Mounts: Mount[]) => ({ task: { ContainerSpec: { Image: 'app:1', Mounts } } });
const on = (node: string) => ({ task: { Placement: { Constraints: [`node.id==${node}`] } } });
const startFirst = {
  UpdateConfig: {
    Parallelism: 1,
    Monitor: 5 * seconds,
    FailureAction: 'pause',
    MaxFailureRatio: 0,
    Order: 'start-first',
  },
} as const;

/** Creates the service `db` on n1, and then makes that node the scheduler's last choice. */
function create(mounts: readonly Mount[], { task, ...patch }: SpecPatch = {}): readonly string[] {
  const spec = specOf('db', { ...patch, task: { ...mounting(...mounts).task, ...task } });
  const { warnings } = world.send('service.create', { spec }, { newId: () => 'db' });
  world.run(1_000);
  world.create('filler', { ...replicas(4), ...on('n1') });
  world.run(1_000);
  return warnings ?? [];
}

function update(patch: SpecPatch): void {
  world.request('db', patch);
  world.run(30_000);
}

function setAvailability(id: string, Availability: 'active' | 'pause' | 'drain'): void {
  world.node(id, { spec: { Availability } });
  world.run(60_000);
}

const adopt = (path: string, node: string): unknown =>
  world.send('home.adopt', { id: directoryName(path), node });

function loseForAnHour(id: string): void {
  world.lose(id);
  world.run(3_600_000);
}

const wanted = (): Task[] =>
  world
    .tasks('db')
    .filter(({ desired }) => isWanted(desired))
    .sort((a, b) => a.slot - b.slot);
/** The node of each slot, or why it waits. */
const places = (): string[] => wanted().map(({ nodeId, status }) => status.err ?? nodeId);

/** The most containers of the first slot that have run at once during `event`. */
function overlapDuring(event: () => void, stopMs = 90_000): number {
  let most = 0;
  world.stopMs = () => stopMs;
  world.onApplied = () => {
    const live = world
      .tasks('db')
      .filter(({ slot, status }) => slot <= 1 && ['starting', 'running'].includes(status.state));
    most = Math.max(most, live.length);
  };
  event();
  world.run(300_000);
  return most;
}

describe.each([
  ['a named volume', volume],
  ['a bind mount on a local disk', bind('/srv/pg')],
])('a replica that writes to %s', (_, mount) => {
  test.each<[string, () => void]>([
    ['an update', () => update({ image: 'app:2' })],
    ['a crash', () => world.report(wanted()[0]!, 'failed')],
    ['a scale to 0 and back', () => [update(replicas(0)), update(replicas(1))]],
    [
      'a scale to 2, an update, and a scale to 1',
      () => [update(replicas(2)), update({ image: 'app:2' }), update(replicas(1))],
    ],
  ])('stays on its node through %s', (_name, event) => {
    create([mount]);
    event();
    world.run(10_000);
    expect(places()).toEqual(['n1']);
  });

  test('waits for a drained node, and returns to it', () => {
    create([mount]);
    setAvailability('n1', 'drain');
    expect(places()).toEqual([
      expect.stringMatching(/node n1, which is drained.*natswarm\.volumes=prefer/),
    ]);
    setAvailability('n1', 'active');
    expect(places()).toEqual(['n1']);
  });

  test('keeps its container on a lost node for days', () => {
    create([mount]);
    const [{ id }] = wanted() as [Task];
    world.lose('n1');
    world.run(3 * 86_400_000);
    expect(places()).toEqual([
      expect.stringMatching(/node n1, which is down.*natswarm\.volumes=prefer/),
    ]);
    world.back('n1');
    world.run(0);
    expect([places(), wanted()[0]?.id]).toEqual([['n1'], id]);
  });

  test('returns to its node if its service is removed and created again', () => {
    create([mount]);
    world.send('service.remove', { id: 'db' });
    setAvailability('n1', 'drain');
    create([mount]);
    expect(places()).toEqual([expect.stringMatching(/node n1, which is drained/)]);
    setAvailability('n1', 'active');
    expect(places()).toEqual(['n1']);
  });

  test('waits after its node is removed', () => {
    create([mount]);
    loseForAnHour('n1');
    world.send('node.remove', { id: 'n1' });
    world.run(60_000);
    expect(places()).toEqual([expect.stringMatching(/node n1, which was removed/)]);
  });

  test('raises an alert that does not advise giving up the data', () => {
    create([mount]);
    setAvailability('n1', 'drain');
    world.run(600_000);
    const texts = problems({ view: world.store }, world.now).map((one) => one.alertText ?? one.why);
    expect(texts).toContainEqual(expect.stringMatching(/(data|pg).* on node n1, which is drained/));
    expect(texts.join()).not.toContain('prefer');
  });

  test.each(['prefer', 'any'])('leaves a lost node once it has the policy %s', (value) => {
    create([mount]);
    loseForAnHour('n1');
    update(policy(value));
    expect(places()).toEqual(['n2']);
  });

  test('leaves a lost node once the swarm has the policy prefer', () => {
    create([mount]);
    loseForAnHour('n1');
    const woken: string[] = [];
    world.onApplied = (applied) => woken.push(...services.keys(applied, world.store));
    const cluster = world.store.cluster()!;
    const spec = { ...cluster.spec, ...policy('prefer') };
    world.apply([{ op: 'patch', kind: 'cluster', id: cluster.id, fields: { spec } }]);
    expect(woken).toContain('db');
    world.run(1_000);
    expect(places()).toEqual(['n2']);
  });

  test('stays on its new node when the label prefer is removed after a failover', () => {
    create([mount], policy('prefer'));
    loseForAnHour('n1');
    world.back('n1');
    update({ Labels: {}, image: 'app:2' });
    expect(places()).toEqual(['n2']);
    setAvailability('n2', 'drain');
    expect(places()).toEqual([expect.stringMatching(/node n2, which is drained/)]);
  });

  test.each<[string, Mount, SpecPatch]>([
    ['its mount is read-only', { ...mount, ReadOnly: true }, {}],
    ['it is a job', mount, { Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } } }],
  ])('leaves a drained node if %s', (_name, given, patch) => {
    create([given], patch);
    setAvailability('n1', 'drain');
    expect(places()).toEqual(['n2']);
  });

  test('gets its second replica on another node', () => {
    create([mount]);
    update(replicas(2));
    expect(places()).toEqual(['n1', 'n2']);
  });

  test('starts while another node is down', () => {
    loseForAnHour('n3');
    create([mount]);
    expect(places()).toEqual(['n1']);
  });

  describe('with the order start-first', () => {
    test.each([
      ['no label', {}],
      ['the label pinned', policy('pinned')],
    ])('stops first with %s, however long that takes', (_name, labels) => {
      create([mount], { ...startFirst, ...labels });
      expect(overlapDuring(() => update({ image: 'app:2' }))).toBe(1);
      expect(overlapDuring(() => world.request('db', {}, 'previous'))).toBe(1);
      expect([places(), wanted()[0]?.spec.ContainerSpec.Image]).toEqual([['n1'], 'app:1']);
    });

    test('is told that the order is ignored, and how to keep it', () => {
      create([mount]);
      const send = (patch: SpecPatch) => {
        const { spec, meta } = world.service('db');
        return world.send('service.update', {
          id: 'db',
          version: meta.version,
          spec: { ...spec, ...patch },
        }).warnings;
      };
      expect(send(startFirst)).toEqual([
        expect.stringMatching(
          /db stops its old task first.*(volume data|\/srv\/pg).*natswarm\.volumes=prefer/,
        ),
      ]);
      expect(send(policy('any'))).toBeNull();
    });

    test.each(['prefer', 'any'])('keeps the overlap with the policy %s', (value) => {
      create([mount], { ...startFirst, ...policy(value) });
      expect(overlapDuring(() => update({ image: 'app:2' }))).toBe(2);
    });

    test('keeps the overlap for a read-only mount', () => {
      expect(create([{ ...mount, ReadOnly: true }], startFirst)).toEqual([]);
      expect(overlapDuring(() => update({ image: 'app:2' }))).toBe(2);
    });

    test('is updated although it has a host port', () => {
      const Ports = [
        { Protocol: 'tcp', TargetPort: 80, PublishedPort: 80, PublishMode: 'host' },
      ] as const;
      create([mount], { ...startFirst, EndpointSpec: { Ports } });
      update({ image: 'app:2' });
      expect([places(), world.service('db').updateStatus?.state]).toEqual([['n1'], 'completed']);
    });

    test('leaves a drained node at once, because no replacement could start beside it', () => {
      create([mount], startFirst);
      world.node('n1', { spec: { Availability: 'drain' } });
      world.run(0);
      expect(world.tasks('db').map(({ status }) => status.state)).toEqual(['shutdown', 'pending']);
    });
  });

  describe('with constraints that exclude its node', () => {
    test('refuses the update, and keeps running', () => {
      create([mount]);
      const before = wanted();
      expect(() => update(on('n2'))).toThrow(
        /exclude node n1, which has (volume data|\/srv\/pg).*db=0/,
      );
      expect(wanted()).toEqual(before);
    });

    test('refuses a manual rollback to them, but not an automatic one', () => {
      const UpdateConfig = { ...startFirst.UpdateConfig, FailureAction: 'rollback' } as const;
      world.node('n1', { spec: { Labels: { old: 'yes' } } });
      create([mount], {
        UpdateConfig,
        task: { Placement: { Constraints: ['node.labels.old==yes'] } },
      });
      world.fate = ({ spec }) => ({
        runsMs: spec.ContainerSpec.Image === 'bad' ? 4_000 : Infinity,
        ends: 'failed',
      });
      world.request('db', { image: 'bad', task: { Placement: {} } });
      world.run(1_000);
      world.node('n1', { spec: { Labels: {} } });
      expect(() => world.request('db', {}, 'previous')).toThrow(/exclude node n1/);
      world.run(30_000);
      expect(world.service('db').updateStatus?.state).toBe('rollback_started');
    });

    test.each<[string, () => void, SpecPatch]>([
      ['its node is down', () => loseForAnHour('n1'), {}],
      ['its node is drained', () => setAvailability('n1', 'drain'), {}],
      ['the same update scales it to 0', () => undefined, replicas(0)],
      ['the same update sets the policy prefer', () => undefined, policy('prefer')],
    ])('accepts the update if %s', (_name, event, patch) => {
      create([mount]);
      event();
      update({ ...on('n2'), ...patch });
      expect(world.service('db').spec.TaskTemplate.Placement).toEqual(on('n2').task.Placement);
    });
  });
});

describe('a named volume', () => {
  test('names the copy in the remedies of one of several replicas, and only that replica waits', () => {
    create([volume], replicas(2));
    loseForAnHour('n2');
    expect(places()).toEqual([
      'n1',
      expect.stringContaining('"natswarm volume release data --node n2"'),
    ]);
    world.send('home.release', { id: 'data', node: 'n2' });
    world.run(1_000);
    setAvailability('n1', 'drain');
    expect(places()).toEqual([
      expect.stringContaining('"natswarm volume move data --to NODE --from n1"'),
      'n3',
    ]);
  });

  test('gets no advice to move it while every other node has a copy of its own', () => {
    create([volume], replicas(3));
    setAvailability('n3', 'drain');
    expect(places()[2]).toMatch(/which is drained: activate it\. .*prefer$/);
  });

  test.each([
    [{}, 1],
    [policy('prefer'), 2],
  ])(
    'of a global service with start-first and the labels %j has %i writers at most',
    (labels, most) => {
      const Mode = { Global: {} };
      create([volume], { ...startFirst, ...labels, ...on('n1'), Mode });
      expect(overlapDuring(() => update({ image: 'app:2' }), 10_000)).toBe(most);
    },
  );

  test('that a user has adopted keeps the first replica of a new service waiting', () => {
    world.send('home.adopt', { id: 'data', node: 'n2' });
    setAvailability('n2', 'drain');
    create([volume]);
    expect(places()).toEqual([expect.stringMatching(/data is on node n2, which is drained/)]);
  });

  test('that a user has adopted goes to only one of two replicas', () => {
    world.send('home.adopt', { id: 'data', node: 'n2' });
    create([volume], replicas(2));
    expect(places()).toEqual(['n2', 'n1']);
  });

  test('keeps the overlap of start-first if the nodes mount it from network storage', () => {
    for (const id of ['n1', 'n2', 'n3']) world.disks.set(id, new Map([['data', true]]));
    create([volume], startFirst);
    expect(overlapDuring(() => update({ image: 'app:2' }))).toBe(2);
  });
});

describe('a bind mount', () => {
  test('begins no tracking, and causes no event', () => {
    const actions: unknown[] = [];
    world.onApplied = (applied) =>
      actions.push(
        ...applied.flatMap((one) => (one.id === 'db' ? (eventOf(one, 0)?.action ?? []) : [])),
      );
    create([bind('/srv/pg')]);
    expect([pinnedPathsOn(world.store, 'n1'), world.store.count('home'), actions]).toEqual([
      ['/srv/pg'],
      0,
      ['create'],
    ]);
  });

  test.each<[string, string, SpecPatch]>([
    ['network storage', '/mnt/nas', {}],
    ['a socket', '/var/run/docker.sock', {}],
    ['a system directory', '/var/log/app', {}],
    ['the root directory', '/', {}],
    ['a path for each node', '/srv/{{.Node.Hostname}}', {}],
    ['an excluded path', '/srv/pg/', { Labels: { 'natswarm.directories': '/srv/pg=none' } }],
    ['a path that several replicas mount', '/srv/cache', replicas(2)],
  ])('from %s pins nothing', (_, source, patch) => {
    create([bind(source)], patch);
    setAvailability('n1', 'drain');
    expect(places()[0]).toMatch(/^n[23]$/);
  });

  test('pins nothing while its node cannot report on it, but keeps an earlier report', () => {
    world.storageOf = () => 'unknown';
    create([bind('/srv/pg')]);
    expect(pinnedPathsOn(world.store, 'n1')).toEqual([]);
    for (const [storage, paths] of [
      ['local', ['/srv/pg']],
      ['unknown', ['/srv/pg']],
      ['other', []],
    ] as const) {
      world.storageOf = () => storage;
      world.run(0);
      expect(pinnedPathsOn(world.store, 'n1')).toEqual(paths);
    }
  });

  test.each<[string, string, SpecPatch]>([
    ['a path for each slot', '/srv/db-{{.Task.Slot}}', {}],
    ['the members of a database', '/srv/db', { Labels: { 'natswarm.quorum': 'db' } }],
  ])('pins each of several replicas for %s', (_, source, patch) => {
    create([bind(source)], { ...replicas(2), ...patch });
    setAvailability('n2', 'drain');
    expect(places()).toEqual(['n1', expect.stringMatching(/node n2, which is drained/)]);
  });

  test('lets a waiting replica go once it is excluded', () => {
    create([bind('/srv/pg')]);
    setAvailability('n1', 'drain');
    expect(places()[0]).toContain('natswarm.directories=/srv/pg=none');
    update({ Labels: { 'natswarm.directories': '/srv/pg=none' } });
    expect(places()).toEqual(['n2']);
  });

  test('of a sidecar keeps its owner on the node too', () => {
    world.create('vpn');
    const ContainerSpec = {
      Image: 'app:1',
      Mounts: [bind('/srv/pg')],
      Labels: { [sidecarLabel]: 'vpn' },
    };
    create([], { task: { ContainerSpec } });
    world.request('vpn', { image: 'app:2' });
    world.run(30_000);
    expect([places(), wanted()[0]?.status.state]).toEqual([['n1'], 'running']);
  });

  test('keeps the replica if an update mounts a subdirectory', () => {
    create([bind('/srv/pg')]);
    update(mounting(bind('/srv/pg/data')));
    expect(places()).toEqual(['n1']);
  });

  test('brings the replica back if a rollback mounts it again', () => {
    create([bind('/srv/pg')]);
    update(mounting(bind('/srv/typo')));
    expect(places()).toEqual(['n2']);
    world.request('db', {}, 'previous');
    world.run(30_000);
    expect(places()).toEqual(['n1']);
  });

  test('keeps the volumes of its replica from moving, until it is excluded', () => {
    create([volume, { ...bind('/srv/pg'), Target: '/pg' }]);
    const move = () => world.send('home.move', { id: 'data', node: 'n2' });
    expect(move).toThrow(/db also writes to \/srv\/pg on node n1.*\/srv\/pg=none/);
    update({ Labels: { 'natswarm.directories': '/srv/pg=none' } });
    expect(move().id).toBeDefined();
  });

  test.each<[string, () => void, () => void]>([
    ['scaled to 0', () => update(replicas(0)), () => update(replicas(1))],
    ['on a lost node', () => loseForAnHour('n1'), () => world.back('n1')],
    [
      'on a drained node',
      () => setAvailability('n1', 'drain'),
      () => setAvailability('n1', 'active'),
    ],
  ])(
    'can be adopted on another node while its replica is %s, and stays untracked',
    (_, stop, resume) => {
      create([bind('/srv/pg')]);
      expect(() => adopt('/srv/pg', 'n3')).toThrow(/db\.1.* is writing to \/srv\/pg on node n1/);
      stop();
      adopt('/srv/pg', 'n3');
      resume();
      world.run(60_000);
      expect([places(), pinnedPathsOn(world.store, 'n3'), world.store.count('home')]).toEqual([
        ['n3'],
        ['/srv/pg'],
        0,
      ]);
    },
  );

  test('can be adopted after its service is removed, for the next deploy', () => {
    create([bind('/srv/pg')]);
    world.send('service.remove', { id: 'db' });
    world.run(1_000);
    adopt('/srv/pg', 'n3');
    create([bind('/srv/pg')]);
    expect([places(), world.store.count('home')]).toEqual([['n3'], 0]);
  });

  test('stays adopted although the task on the lost node has yet to be replaced', () => {
    create([bind('/srv/pg')]);
    loseForAnHour('n1');
    adopt('/srv/pg', 'n3');
    expect(planHostPaths(world.store, [world.service('db')], world.storageOf)).toEqual([]);
  });

  test('of members is adopted only for the one that is stopped', () => {
    create([bind('/srv/db')], { ...replicas(2), Labels: { 'natswarm.quorum': 'db' } });
    for (const id of ['n1', 'n2']) setAvailability(id, 'drain');
    expect(() => adopt('/srv/db', 'n3')).toThrow(/different files .* n1 and n2/);
    setAvailability('n1', 'active');
    expect(() => adopt('/srv/db', 'n1')).toThrow(/has the files of db\.1/);
    adopt('/srv/db', 'n3');
    world.run(1_000);
    expect(places()).toEqual(['n1', 'n3']);
  });

  test('lets the volumes of its replica follow once it is adopted', () => {
    create([volume, { ...bind('/srv/pg'), Target: '/pg' }]);
    update(replicas(0));
    adopt('/srv/pg', 'n2');
    expect(world.send('home.move', { id: 'data', node: 'n2' }).id).toBeDefined();
  });

  test('can be abandoned on a paused node, until that is active again', () => {
    create([bind('/srv/pg')]);
    const kind = () =>
      tenantsOf(world.store, 'n1').find(({ service }) => service.id === 'db')?.kind;
    expect(() => world.send('node.abandon', { id: 'n1' })).toThrow(/pause it first/);
    setAvailability('n1', 'pause');
    world.send('node.abandon', { id: 'n1' });
    world.run(1_000);
    expect(kind()).toBe('stateless');
    setAvailability('n1', 'active');
    expect(kind()).toBe('pinned');
  });

  test('that is tracked leaves no record, which a move of the directory would outdate', () => {
    create([bind('/srv/pg')]);
    update({ Labels: { 'natswarm.directories': '/srv/pg' } });
    expect(world.store.count('hostPaths')).toBe(0);
  });

  test('is forgotten once its service and its node are both removed', () => {
    create([bind('/srv/pg')]);
    world.send('service.remove', { id: 'db' });
    loseForAnHour('n1');
    expect(world.store.count('hostPaths')).toBe(1);
    world.send('node.remove', { id: 'n1' });
    world.run(0);
    expect(world.store.count('hostPaths')).toBe(0);
  });

  test('is recorded for a bounded number of removed services, the latest ones', () => {
    const paths = [{ slot: 1, path: '/srv/pg', nodeId: 'n1', hostname: 'n1' }];
    for (const n of range(0, limits.removedHostPathsMax + 1)) {
      world.now += 1;
      world.apply([{ op: 'put', kind: 'hostPaths', object: { id: `s${n}`, paths } }]);
    }
    world.run(0);
    expect([world.store.count('hostPaths'), world.store.get('hostPaths', 's0')]).toEqual([
      limits.removedHostPathsMax,
      undefined,
    ]);
  });

  test('is not recorded while a manager runs an earlier release', () => {
    const fields = { featureLevel: safeDefaultsLevel - 1 };
    world.apply([{ op: 'patch', kind: 'cluster', id: 'c', fields }]);
    create([bind('/srv/pg')]);
    expect(world.store.count('hostPaths')).toBe(0);
  });

  test('is recorded for a bounded number of paths, of which the present one stays', () => {
    create([bind('/srv/0')]);
    for (const n of range(1, limits.hostPathsMax + 2)) update(mounting(bind(`/srv/${n}`)));
    const paths = world.store.get('hostPaths', 'db')?.paths.map(({ path }) => path) ?? [];
    expect([paths.length, paths.at(-1)]).toEqual([
      limits.hostPathsMax,
      `/srv/${limits.hostPathsMax + 1}`,
    ]);
  });
});
