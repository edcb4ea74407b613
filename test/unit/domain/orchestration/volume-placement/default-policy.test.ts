// Services without the label natswarm.volumes: named volumes and bind mounts on local disks.

import { describe, expect, test } from '@jest/globals';
import { services } from '../../../../../actors/manager/leader/reconcile/services.ts';
import type { Task } from '../../../../../domain/model/objects.ts';
import type { Mount } from '../../../../../domain/model/spec.ts';
import { problems } from '../../../../../domain/monitoring/problems/problems.ts';
import { breaks } from '../planners/rollout.ts';
import { replicas, type SpecPatch } from '../planners/world.ts';
import {
  world,
  volume,
  bind,
  policy,
  on,
  startFirst,
  create,
  update,
  setAvailability,
  loseForAnHour,
  wanted,
  places,
  overlapDuring,
} from './unlabelled-db.ts';

test.each([{}, policy('pinned')])(
  'a home outlasts the removal of a service whose task waits, with %j',
  (patch) => {
    create([volume], patch);
    setAvailability('n1', 'drain');
    const before = world.store.get('home', 'data');
    world.send('service.remove', { id: 'db' });
    // the scheduler may run before the service's plan has removed the task
    expect(world.scheduler.pass(world.store, world.ctx()).changes).toEqual([]);
    world.run(1_000);
    expect(world.store.get('home', 'data')).toEqual(before);
  },
);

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

    describe.each([2, 0])('and parallelism %d', (Parallelism) => {
      const config = { ...startFirst.UpdateConfig, Parallelism };
      const parallel = { UpdateConfig: config, RollbackConfig: config };

      /** A path pins only a replica that has run alone. */
      function createTwo(patch: SpecPatch): void {
        create([mount], patch);
        if (patch.Mode === undefined) update(replicas(2));
      }

      /** The fewest containers that have run at once during `event`, with a new leader after each transaction. */
      function fewestDuring(event: () => void): number {
        let fewest = Number.POSITIVE_INFINITY;
        world.onApplied = () => {
          world.changeLeader();
          const running = wanted().filter(({ status }) => status.state === 'running');
          fewest = Math.min(fewest, running.length);
        };
        event();
        world.run(60_000);
        return fewest;
      }

      test.each<[string, SpecPatch, number]>([
        ['two replicas', {}, 1],
        ['a global service', { Mode: { Global: {} } }, 2],
        [
          'two canaries',
          { Labels: { 'natswarm.update.canary': '2', 'natswarm.update.canary.wait': '1s' } },
          1,
        ],
      ])('updates and rolls back %s one at a time', (_name, patch, fewest) => {
        createTwo({ ...parallel, ...patch });
        expect(fewestDuring(() => update({ image: 'app:2' }))).toBe(fewest);
        expect(world.service('db').updateStatus?.state).toBe('completed');
        expect(fewestDuring(() => world.request('db', {}, 'previous'))).toBe(fewest);
        expect(world.service('db').updateStatus?.state).toBe('rollback_completed');
      });

      test('is told that the parallelism is ignored', () => {
        expect(create([volume], parallel)).toEqual([expect.stringContaining('one task at a time')]);
      });

      test('loses only one replica to a version that cannot start', () => {
        createTwo(parallel);
        breaks(world, 'broken');
        expect(fewestDuring(() => update({ image: 'broken' }))).toBe(1);
      });

      test('keeps that parallelism with the order stop-first', () => {
        createTwo({ UpdateConfig: { ...config, Order: 'stop-first' } });
        expect(fewestDuring(() => update({ image: 'app:2' }))).toBe(0);
      });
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

  test.each([
    ['/srv/pg', {}, 1],
    ['/srv/pg', policy('prefer'), 2],
    ['/srv/pg', { Labels: { 'natswarm.directories': '/srv/pg=none' } }, 2],
    ['/var/run/docker.sock', {}, 2],
    ['/var/log', {}, 2],
  ])(
    'a global service with start-first, the bind mount %s and the labels %j has %i tasks on a node at most',
    (Source, labels, most) => {
      const bind = { Type: 'bind', Source, Target: '/data' } as const;
      create([bind], { ...startFirst, ...labels, ...on('n1'), Mode: { Global: {} } });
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
