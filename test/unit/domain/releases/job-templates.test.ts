import { beforeEach, describe, expect, test } from '@jest/globals';
import { serviceChange } from '../../../../compose/plan/service-change.ts';
import { jobEndOf, jobRunOf } from '../../../../domain/model/mode.ts';
import type { Node, Service } from '../../../../domain/model/objects.ts';
import { serviceStandings } from '../../../../domain/releases/standing.ts';
import { statusReportOf } from '../../../../domain/releases/status-report.ts';
import { forecastPlacement } from '../../../../domain/volumes/discovery/forecast.ts';
import { pinsFollowing } from '../../../../domain/volumes/transfers/pins.ts';
import { directoryName } from '../../../../domain/orchestration/volume-placement/directories.ts';
import { volumeUses } from '../../../../domain/orchestration/volume-placement/mounts.ts';
import { groupOf } from '../../../../domain/interface/commands/home-fit.ts';
import { patchOf } from '../../../../domain/store/changes.ts';
import { range } from '../../../support/tier.ts';
import { file, service, Shop, withFiles } from './world.ts';

let shop: Shop;
beforeEach(() => {
  shop = new Shop();
});

const web = service('web', 'web:1');
const template = (ContainerSpec: object, task: object = {}, labels: object = {}) => ({
  spec: {
    Name: 'shop_render',
    Labels: { 'natswarm.job.parameters': '', 'natswarm.job.concurrency': '1', ...labels },
    Mode: { ReplicatedJob: {} },
    TaskTemplate: { ContainerSpec, ...task },
  },
});

function dispatch(...keys: readonly string[]): void {
  for (const key of keys) {
    const identity = { template: 'shop_render', name: `shop_${key}`, jobDigest: 'digest' };
    shop.world.send('service.dispatch', { ...identity, key, env: {} });
    shop.step(3_000);
  }
}
const tasksOf = (key: string) => shop.world.tasks(shop.service(key).id);

test('a release, the status and a plan describe a template as one', () => {
  const release = shop.deploy([template({ Image: 'render:1' })]);
  const { store, world } = shop;
  expect([release.outcome, store.count('task')]).toEqual(['succeeded', 0]);
  expect(serviceStandings(store, release, world.now)).toMatchObject([{ text: 'job template' }]);
  const { spec } = shop.service('render');
  const status = statusReportOf(store, shop.service('render'), world.now);
  expect(status).toMatchObject({ Reason: 'running', Desired: 0, IsTemplate: true, Reasons: [] });
  expect(serviceChange(spec, spec)).toBeUndefined();
  shop.deploy([template({ Image: 'render:2' })]);
  expect(serviceChange(spec, shop.service('render').spec)?.effect).toBe('applies to new jobs');
});

test('an automatic rollback keeps the new network, secret and config that jobs use', () => {
  shop.deploy([web]);
  const added = template(
    { Image: 'render:1', ...withFiles },
    { Networks: [{ Target: 'shop_net' }] },
  );
  const id = shop.submit([web, service('api', 'broken'), added], {
    rollbackOnFailure: true,
    networks: [{ Name: 'shop_net', Driver: 'overlay' }],
    secrets: [file('key', 'key1'), file('unused', 'text')],
    configs: [file('page', 'page1')],
  });
  dispatch('a', 'b');
  expect(shop.finish(id)).toMatchObject({ outcome: 'rolled-back', undone: { errors: [] } });
  expect(shop.running()).toEqual(['render:1 key1 page1', 'web:1']);
  expect([shop.service('b').dispatch?.stage, shop.store.count('secret')]).toEqual(['queued', 1]);
});

describe('a template with a volume', () => {
  const Mounts = [{ Type: 'volume', Source: 'data', Target: '/data' }];
  beforeEach(() => {
    shop.deploy([template({ Image: 'job', Mounts }, {}, { 'natswarm.volumes': 'pinned' })]);
    dispatch('a', 'b', 'c');
  });

  test('stands for its jobs in the volume’s record, in moves and in backups', () => {
    const { store } = shop;
    const { nodeId } = tasksOf('c')[0]!;
    expect(store.get('home', 'data')?.copies).toMatchObject([{ nodeId, users: ['shop_render.0'] }]);
    expect(groupOf(store, 'data', nodeId).users).toMatchObject([{ serviceName: 'shop_render' }]);
    expect(volumeUses(store).get('data')).toHaveLength(1);
  });

  test('does not let a later job start without the data', () => {
    expect(tasksOf('c')).toMatchObject([{ localVolumes: [{ name: 'data', isRequired: true }] }]);
  });

  test('is in the placement forecast, by which a deploy fills new volumes', () => {
    const { spec } = shop.service('render');
    expect(forecastPlacement(shop.store, [spec], new Map(), shop.world.now)).toMatchObject([
      { task: 'shop_render.0', reason: 'existing volume data' },
    ]);
  });
});

test('waiting jobs follow a directory to another node, and finished ones do not run again', () => {
  const Mounts = [{ Type: 'bind', Source: '/srv/files', Target: '/files' }];
  const pin = { Placement: { Constraints: ['node.id==n1'] } };
  const labels = { 'natswarm.directories': '/srv/files', 'natswarm.volumes': 'any' };
  shop.deploy([template({ Image: 'job', Mounts }, pin, labels)]);
  dispatch('finished');
  const { store, world } = shop;
  const spec = { ...store.node('n1')!.spec, Availability: 'pause' } as const;
  world.apply([{ op: 'patch', kind: 'node', id: 'n1', fields: { spec } }]);
  dispatch('pending', 'queued');
  world.apply(pinsFollowing(store, directoryName('/srv/files'), 'n2', world.now));
  shop.step(10_000);
  const summaryOf = (job: Service): string =>
    [
      jobRunOf(job),
      jobEndOf(job)?.outcome,
      ...world.tasks(job.id).map((task) => task.nodeId),
    ].join();
  expect(['finished', 'pending', 'queued'].map((key) => summaryOf(shop.service(key)))).toEqual([
    '1,succeeded,n1',
    '1,succeeded,n2',
    '1,succeeded,n2',
  ]);
});

describe('the image of a template', () => {
  const imageOf = () => shop.service('render')?.spec.TaskTemplate.ContainerSpec.Image;

  test.each([
    ['a changed template', [web, template({ Image: 'render:1' })], 'render:1'],
    ['a new template', [web], undefined],
    ['a first deploy', [], undefined],
  ])('is fetched first, so that a wrong tag changes nothing: %s', (_, before, image) => {
    if (before.length > 0) shop.deploy(before);
    const release = shop.deploy([web, template({ Image: 'missing:2' })]);
    expect(release).toMatchObject({
      outcome: 'failed',
      failure: { services: [{ name: 'shop_render' }] },
    });
    expect(imageOf()).toBe(image);
    expect(shop.deploy([web, template({ Image: 'render:2' })]).outcome).toBe('succeeded');
    expect(imageOf()).toBe('render:2');
  });

  test('is fetched while jobs fill all nodes', () => {
    const full = { Resources: { Reservations: { NanoCPUs: 8e9 } } };
    shop.deploy([template({ Image: 'render:1' }, full, { 'natswarm.job.concurrency': '2' })]);
    dispatch('a', 'b');
    expect(shop.deploy([template({ Image: 'missing:2' }, full)]).outcome).toBe('failed');
  });

  /** Deploys a template while only these nodes can pull, and returns the outcome and the nodes that were asked to. */
  function deployWithPullsOn(nodeIds: readonly string[], changed: object) {
    const asked = new Set<string>();
    shop.registry = (_, nodeId) => {
      asked.add(nodeId);
      return nodeIds.includes(nodeId) ? { state: 'here' } : { state: 'failed', error: 'no space' };
    };
    return [shop.deploy([changed]).outcome, [...asked]];
  }

  test.each([
    ['memory', { MemoryBytes: 64e9 }],
    ['CPUs', { NanoCPUs: 32e9 }],
    ['a GPU', { GenericResources: [{ DiscreteResourceSpec: { Kind: 'gpu', Value: 1 } }] }],
  ])(
    'is fetched only by the node that has what the jobs reserve, even if it is full: %s',
    (_, Reservations) => {
      const { store, world } = shop;
      for (const n of range(3, 7)) world.addNode(`n${n}`);
      const generic = [{ DiscreteResourceSpec: { Kind: 'gpu', Value: 1 } }];
      const resources = { nanoCpus: 32e9, memoryBytes: 64e9, generic };
      world.apply([
        patchOf('node', 'n6', { description: { ...store.node('n6')!.description!, resources } }),
      ]);
      const version = (Image: string) => template({ Image }, { Resources: { Reservations } });
      expect(deployWithPullsOn(['n6'], version('render:1'))).toEqual(['succeeded', ['n6']]);
      dispatch('a');
      expect(tasksOf('a')).toMatchObject([{ nodeId: 'n6', status: { state: 'running' } }]);
      expect(deployWithPullsOn(['n6'], version('render:2'))).toEqual(['succeeded', ['n6']]);
    },
  );

  test('is not fetched if no node is large enough', () => {
    const huge = template(
      { Image: 'render:1' },
      { Resources: { Reservations: { MemoryBytes: 64e9 } } },
    );
    expect(deployWithPullsOn([], huge)).toEqual(['succeeded', []]);
  });

  test.each([
    ['active', []],
    ['pause', [expect.stringContaining('shop_render, so its image was not checked')]],
  ])(
    'is reported as unchecked only if no node can fetch it: its node is set to %s',
    (Availability, warnings) => {
      const { store, world } = shop;
      const spec = { ...store.node('n2')!.spec, Availability } as Node['spec'];
      world.apply([patchOf('node', 'n2', { spec })]);
      const services = [
        template({ Image: 'render:1' }, { Placement: { Constraints: ['node.id==n2'] } }),
      ];
      expect(world.send('release.submit', { id: 'shop', services }).warnings).toEqual(warnings);
    },
  );

  test('is fetched only by the node that has the jobs’ pinned volume', () => {
    for (const n of range(3, 7)) shop.world.addNode(`n${n}`);
    const Mounts = [{ Type: 'volume', Source: 'data', Target: '/data' }];
    const version = (Image: string) =>
      template({ Image, Mounts }, {}, { 'natswarm.volumes': 'pinned' });
    shop.deploy([version('render:1')]);
    dispatch('a');
    const home = [tasksOf('a')[0]!.nodeId];
    expect(deployWithPullsOn(home, version('render:2'))).toEqual(['succeeded', home]);
  });

  test('is not fetched from a registry that the same release starts', () => {
    const Ports = [{ Protocol: 'tcp', TargetPort: 5_000, PublishedPort: 5_000 }];
    const registry = service('registry', 'registry:2', {}, { EndpointSpec: { Ports } });
    shop.registry = () => ({ state: 'failed', error: 'connection refused' });
    const release = shop.deploy([registry, template({ Image: 'localhost:5000/render' })]);
    expect(release.outcome).toBe('succeeded');
  });

  test('fails neither a rollback nor an automatic one', () => {
    shop.deploy([web, template({ Image: 'render:1' })]);
    shop.registry = (image) =>
      image === 'render:1' ? { state: 'failed', error: 'manifest unknown' } : { state: 'here' };
    const changed = template({ Image: 'render:2' });
    const broken = shop.deploy([service('web', 'broken'), changed], { rollbackOnFailure: true });
    expect([broken.outcome, imageOf()]).toEqual(['rolled-back', 'render:1']);
    shop.deploy([service('web', 'web:2'), changed]);
    expect([shop.rollBack().outcome, imageOf()]).toEqual(['succeeded', 'render:1']);
  });
});
