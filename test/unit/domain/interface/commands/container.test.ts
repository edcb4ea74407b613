import { describe, expect, test } from '@jest/globals';
import { limits } from '../../../../../domain/common/limits.ts';
import type { Task } from '../../../../../domain/model/objects.ts';
import { tasksUsing } from '../../../../../domain/orchestration/volume-placement/claims.ts';
import { volumeUses } from '../../../../../domain/orchestration/volume-placement/mounts.ts';
import { patchNode, patchOf } from '../../../../../domain/store/changes.ts';
import { containerBody } from '../../../../../engine/docker-config.ts';
import {
  clusterOf,
  replicas,
  type SpecPatch,
  type World,
} from '../../orchestration/planners/world.ts';

const data = { Type: 'volume', Source: 'data', Target: '/data' } as const;
const node = { Hostname: 'h', Platform: { Architecture: 'x86_64', OS: 'linux' } };

/** A service `db` that has started on n2, and could run anywhere. */
function withDb(
  container: object = { Mounts: [data] },
  patch: SpecPatch = {},
  world = clusterOf(3),
): World {
  for (const id of ['n1', 'n3']) world.node(id, { spec: { Availability: 'pause' } });
  world.create('db', {
    ...patch,
    task: { ContainerSpec: { Image: 'db:1', ...container }, ...patch.task },
  });
  world.settle();
  for (const id of ['n1', 'n3']) world.node(id, { spec: { Availability: 'active' } });
  return world;
}

function run(world: World, fields: object = {}) {
  const { id, warnings } = world.send('container.run', { id: 'db', command: ['sh'], ...fields });
  world.settle();
  const attend = (start = false): object => world.send('container.attend', { id, start });
  return { id, warnings, attend, task: (): Task => world.tasks(id)[0] as Task };
}

function scaleToZero(world: World): void {
  world.update('db', replicas(0));
  world.settle();
}

describe('the spec of a run', () => {
  test('keeps what the container needs, and nothing that serves or schedules it', () => {
    const world = clusterOf(3);
    const back = world.send('network.create', { spec: { Name: 'back', Driver: 'overlay' } }).id;
    const stack = { 'com.docker.stack.namespace': 'shop' };
    const container = {
      Command: ['entry'],
      Args: ['serve'],
      Hostname: 'db',
      User: 'app',
      Healthcheck: { Test: ['CMD', 'true'] },
      Labels: {
        'natswarm.tmpfs': '/run',
        'traefik.enable': 'true',
        'natswarm.volumes.shared': 'true',
      },
    };
    const Labels = {
      ...stack,
      'natswarm.protect': 'true',
      'natswarm.ship': 'true',
      'natswarm.quorum': 'db',
    };
    const task = {
      Networks: [{ Target: back, Aliases: ['db'] }],
      Resources: { Limits: { MemoryBytes: 1e9 }, Reservations: { NanoCPUs: 1e9 } },
      Placement: { Constraints: ['node.role==worker'], MaxReplicas: 1 },
    };
    const Ports = [
      { Protocol: 'tcp', TargetPort: 80, PublishedPort: 80, PublishMode: 'host' },
    ] as const;
    withDb(container, { Labels, task, EndpointSpec: { Ports } }, world);
    const { id } = run(world, { attach: true, stdin: true });
    const { spec } = world.service(id);
    expect(Object.keys(spec.Labels).filter((name) => name in Labels)).toEqual(Object.keys(stack));
    expect(spec.EndpointSpec).toEqual({ Mode: 'dnsrr' });
    expect(spec.TaskTemplate).toEqual({
      CopyOf: { serviceId: 'db', serviceName: 'db', serviceLabels: Labels, slot: 1 },
      ContainerSpec: {
        Image: 'db:1',
        Command: ['entry'],
        Args: ['sh'],
        User: 'app',
        Healthcheck: { Test: ['NONE'] },
        Labels: { 'natswarm.tmpfs': '/run' },
        Mounts: [],
        OpenStdin: true,
        TTY: false,
      },
      Networks: [{ Target: back }],
      Resources: { Limits: { MemoryBytes: 1e9 } },
      Placement: { Constraints: ['node.role==worker'] },
      RestartPolicy: { Condition: 'none', MaxAttempts: 0 },
      LogDriver: { Name: 'none' },
      ForceUpdate: 0,
    });
  });

  test('expands templates as the service’s replica does, and leaves the command as it is', () => {
    const Env = ['A={{.Service.Name}}.{{.Task.Slot}}@{{.Node.Hostname}}'];
    const world = withDb({
      Env,
      Mounts: [{ ...data, Source: '{{.Service.Name}}-{{.Task.Slot}}' }],
    });
    const task = run(world, { command: ['{{.Task.ID}}'], attach: true, stdin: true }).task();
    expect(task.nodeId).toBe('n2');
    expect(containerBody(task, node)).toMatchObject({
      Env: ['A=db.1@h'],
      Cmd: ['{{.Task.ID}}'],
      StdinOnce: true,
      HostConfig: { Mounts: [{ Source: 'db-1' }] },
    });
  });

  test('of a sidecar joins the network of its owner', () => {
    const world = withDb();
    const ContainerSpec = { Image: 'app:1', Labels: { 'natswarm.sidecar-of': 'db' } };
    world.create('side', { task: { ContainerSpec } });
    expect(run(world, { id: 'side' }).task().owner?.id).toBe(world.tasks('db')[0]?.id);
  });
});

describe('a run finds the data', () => {
  const bind = { Type: 'bind', Source: '/srv/db', Target: '/data' };

  test.each([
    ['a named volume', { Mounts: [data] }, {}],
    ['a read-only volume', { Mounts: [{ ...data, ReadOnly: true }] }, {}],
    ['a volume with the policy prefer', { Mounts: [data] }, { 'natswarm.volumes': 'prefer' }],
    ['a bind mount', { Mounts: [bind] }, {}],
    ['a tracked directory', { Mounts: [bind] }, { 'natswarm.directories': '/srv/db' }],
  ])('of %s without a replica, and changes no record', (_, container, Labels) => {
    const world = withDb(container, { Labels });
    scaleToZero(world);
    const records = () => [...world.store.list('home'), ...world.store.list('hostPaths')];
    const before = records();
    const { task, warnings } = run(world);
    expect(task()).toMatchObject({ nodeId: 'n2', status: { state: 'running' } });
    expect([records(), warnings]).toEqual([before, []]);
  });

  test('of an image’s anonymous volume', () => {
    const world = clusterOf(3);
    world.imageVolumes = () => ['/var/lib/mysql'];
    withDb({}, {}, world);
    const Source = [...world.store.list('home')][0]?.id;
    expect(run(world).warnings).toEqual([expect.stringContaining(`volume ${Source}`)]);
    scaleToZero(world);
    expect(run(world).task()).toMatchObject({
      nodeId: 'n2',
      spec: { ContainerSpec: { Mounts: [{ Source, Target: '/var/lib/mysql' }] } },
    });
  });

  test('of a service that has never run', () => {
    const world = withDb(undefined, replicas(0));
    world.disks.set('n3', new Map([['data', false]]));
    expect(run(world).task().nodeId).toBe('n3');
  });

  test('beside the task of a service whose volumes are not tracked, or fails', () => {
    const world = withDb(undefined, { Labels: { 'natswarm.volumes': 'any' } });
    expect(run(world).task().nodeId).toBe('n2');
    world.node('n2', { spec: { Availability: 'pause' } });
    expect(() => run(world)).toThrow('on node n2, which is paused');
  });

  test('or fails, even if the service may start without it', () => {
    const world = withDb(undefined, { Labels: { 'natswarm.volumes': 'prefer' } });
    world.node('n2', { spec: { Availability: 'pause' } });
    const { attend } = run(world);
    world.run(5_000);
    expect(attend()).toMatchObject({
      Result: {
        Outcome: 'not-started',
        Cause: expect.stringContaining('volume data is on node n2'),
      },
    });
  });

  test('and must not start without it; a move sees the run, and a backup’s settings do not', () => {
    const world = withDb();
    world.run(1_000);
    const { task, warnings } = run(world);
    expect(warnings).toEqual([expect.stringMatching(/volume data .* db\.1/)]);
    expect(task().localVolumes).toMatchObject([{ name: 'data', isRequired: true }]);
    expect(tasksUsing(world.store, 'data', 'n2')).toContain(task());
    expect(
      volumeUses(world.store)
        .get('data')
        ?.map(({ service }) => service.id),
    ).toEqual(['db']);
  });

  test('but does not use a node of the last release', () => {
    const world = withDb();
    const description = { ...world.store.node('n2')!.description!, featureLevel: 29 };
    world.apply([patchNode('n2', { description })]);
    const { attend } = run(world);
    world.run(5_000);
    expect(attend()).toMatchObject({ Result: { Cause: expect.stringContaining('too old') } });
  });
});

describe('the life of a run', () => {
  test('an attached run starts only when its client says so, and a failure is not retried', () => {
    const world = withDb();
    world.fate = ({ serviceId }) => ({
      runsMs: serviceId === 'db' ? Infinity : 1_000,
      ends: 'failed',
    });
    const { id, attend } = run(world, { attach: true });
    world.run(9_000);
    expect(attend()).toMatchObject({
      State: 'ready',
      Container: expect.stringMatching(/^db-run-/),
    });
    attend(true);
    world.run(9_000);
    expect(attend()).toMatchObject({ State: 'failed', Result: { Outcome: 'failed' } });
    expect(world.tasks(id)).toHaveLength(1);
  });

  test('it fails if no node has its locally built image', () => {
    const world = withDb();
    world.hasImage = () => false;
    const { attend } = run(world, { attach: true });
    world.run(5_000);
    expect(attend()).toMatchObject({ Result: { Outcome: 'not-started' } });
  });

  test('it is removed 30 s after the last renewal', () => {
    const world = withDb();
    const { id, attend } = run(world);
    world.run(29_000);
    attend();
    world.run(29_999);
    expect(world.tasks(id)).toMatchObject([{ desired: 'complete' }]);
    world.run(1);
    expect([world.store.service(id), world.tasks(id)]).toEqual([undefined, []]);
    expect(attend).toThrow('not found');
  });

  test('it outlasts two long times without a leader in a row', () => {
    const world = withDb();
    const { attend } = run(world);
    for (const _ of [1, 2]) {
      world.now += 3_600_000;
      world.run(1_000);
    }
    expect(attend()).toMatchObject({ State: 'running' });
  });

  test('frequent renewals write nothing', () => {
    const world = withDb();
    const { attend } = run(world);
    const { index } = world.store;
    world.now += 4_000;
    attend();
    expect(world.store.index).toBe(index);
  });

  test.each(['container.remove', 'service.remove'])('%s ends it in a protected stack', (name) => {
    const Labels = { 'com.docker.stack.namespace': 'shop', 'natswarm.protect': 'true' };
    const world = withDb(undefined, { Labels });
    const { id } = run(world);
    world.send(name, { id });
    world.settle();
    expect(world.tasks(id)).toEqual([]);
  });
});

describe('refusals', () => {
  test.each([
    [{ id: 'absent' }, 'not found'],
    [{ command: [] }, 'a command is required'],
    [{ command: 'sh' }, 'must be'],
    [{ command: [1] }, 'must be'],
    [{ command: ['a\0b'] }, 'NUL'],
    [{ command: ['x'.repeat(limits.runCommandLengthMax)] }, 'characters'],
    [{ stdin: true }, 'needs "attach"'],
  ])('of request %#', (fields, text) => {
    expect(() => run(withDb(), fields)).toThrow(text);
  });

  test('of more runs than the limit', () => {
    const world = withDb();
    const create = () => world.send('container.run', { id: 'db', command: ['sh'] });
    for (let i = 0; i < limits.runsMax; i++) create();
    expect(create).toThrow('100 commands');
  });

  test('of an update, and of services that only look like a run', () => {
    const world = withDb(undefined, { Labels: { 'natswarm.job.copy-of': 'web' } });
    expect(() => world.request(run(world).id, { image: 'db:2' })).toThrow('cannot be updated');
    for (const name of ['container.attend', 'container.remove'])
      expect(() => world.send(name, { id: 'db' })).toThrow('run db not found');
    const { TaskTemplate } = world.service(run(world).id).spec;
    const { id } = world.send('service.create', { spec: { Name: 'forged', TaskTemplate } });
    expect(world.service(id).spec.TaskTemplate).not.toHaveProperty('CopyOf');
  });

  test('beside a manager of the last release, which could not read an access either', () => {
    const world = withDb();
    world.apply([patchOf('cluster', 'c', { featureLevel: 29 })]);
    expect(() => run(world)).toThrow('feature level 30');
    world.send('access.note', { action: 'exec', container: 'plain' });
    expect(world.store.count('access')).toBe(0);
  });
});
