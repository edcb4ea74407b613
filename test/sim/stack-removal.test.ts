// `natswarm stack rm` with the leader's real decisions and reconcilers, on simulated disks.

import { beforeEach, describe, expect, test } from '@jest/globals';
import { limits } from '../../domain/common/limits.ts';
import { identitiesOf } from '../../domain/interface/operations/stack.ts';
import type { NodeDescription } from '../../domain/model/objects.ts';
import { stackLabel } from '../../domain/spec/labels/stack.ts';
import { kinds } from '../../domain/store/kinds/table.ts';
import { range } from '../support/tier.ts';
import { clusterDraft } from '../unit/domain/interface/commands/helpers.ts';
import {
  forever,
  replicas,
  type SpecPatch,
  specOf,
  World,
} from '../unit/domain/orchestration/planners/world.ts';
import { Disks } from './combination/disks.ts';
import { StackRemover, stackService, volumeMount } from './combination/stack-remover.ts';

let world: World;
let disks: Disks;
let remover: StackRemover;

const data = volumeMount('shop_data', 'shop');
const Labels = { [stackLabel]: 'shop' };
const restic = { Name: 'restic', Data: btoa('RESTIC_REPOSITORY=/backups\nRESTIC_PASSWORD=x') };

async function run(ms = 10_000): Promise<void> {
  for (const _ of range(0, ms / 2_000)) {
    world.run(2_000);
    await disks.work();
    await remover.work();
  }
}

async function deploy(name: string, spec: SpecPatch): Promise<void> {
  world.create(name, spec);
  await run();
}

/** Adds a release with this one service to a stack's history. */
function release(stack: string, patch: SpecPatch): void {
  const services = [{ id: world.newId(), spec: specOf(`${stack}_old`, patch) }];
  const content = { services, files: [], networks: [] };
  const object = { id: world.newId(), stack, number: 1, outcome: 'succeeded', content } as const;
  world.apply([{ op: 'put', kind: 'release', object }]);
}

function setLevel(id: string, featureLevel: number): void {
  const description = { ...(world.store.node(id)?.description as NodeDescription), featureLevel };
  world.apply([{ op: 'patch', kind: 'node', id, fields: { description } }]);
}

const onDisks = (): readonly string[] =>
  [...disks.all.values()].flatMap((disk) => [...disk.data.keys()]).sort();
const homeNode = (name = 'shop_data'): string =>
  world.store.get('home', name)?.copies.find(({ state }) => state === 'live')?.nodeId ?? '';
const otherNode = (): string => (homeNode() === 'n1' ? 'n2' : 'n1');
const counts = (): object => Object.fromEntries(kinds.map((one) => [one, world.store.count(one)]));
const pending = async (): Promise<readonly string[]> =>
  (await remover.call('stack.cleanup', { id: 'shop' })).Pending.map(({ State }) => State);

/** Removes the stack, lets the nodes delete, and returns what was kept and why. */
async function removeShop(): Promise<readonly string[]> {
  const { Kept } = await remover.remove('shop');
  await run();
  return Kept.map(({ Name, Reason }) => `${Name} ${Reason}`);
}

beforeEach(() => {
  world = new World(3);
  disks = new Disks(world);
  remover = new StackRemover(world, disks);
  world.apply([{ op: 'put', kind: 'cluster', object: clusterDraft }]);
  world.onApplied = (applied) => disks.observe(applied);
  world.fate = (task) => disks.fateOf(task) ?? forever;
});

describe('what is deleted', () => {
  test('ten previews with moves, backups and seeds leave the state and the disks as they were', async () => {
    world.send('secret.create', { spec: restic });
    await deploy('shop_db', stackService('shop', [data]));
    world.send('home.backup', { id: 'shop_data', secret: 'restic', method: 'live' });
    await run();
    const before = [counts(), onDisks()];
    for (const number of range(0, 10)) {
      const stack = `shop${number % 2 ? '_' : '-'}pr${number}`;
      const id = `${stack}_data`;
      if (number % 3 === 0) world.send('home.restore', { id, source: 'shop_data', node: 'n3' });
      await run();
      await deploy(`${stack}_db`, stackService(stack, [volumeMount(id, stack)]));
      world.send('home.move', { id, node: homeNode(id) === 'n1' ? 'n2' : 'n1' });
      await run(20_000);
      world.send('home.backup', { id, secret: 'restic', method: 'live' });
      await run();
      if (number < 4) await remover.call('stack.remove', { id: stack });
      else release(stack, stackService(stack, [volumeMount(id, stack)]));
      const { Copies, Kept, Repositories } = await remover.remove(stack);
      expect([Copies.length, Kept]).toEqual([2, []]);
      expect(Repositories).toEqual([{ Volume: id, Location: '/backups', Secret: 'restic' }]);
      await run();
      expect(disks.repositories.texts(id)).toHaveLength(1);
    }
    expect([counts(), onDisks()]).toEqual(before);
  });

  test('a stack whose name begins with this one keeps its services and volumes', async () => {
    for (const stack of ['shop', 'shop_pr1', 'shop-pr1'])
      await deploy(`${stack}_db`, stackService(stack, [volumeMount(`${stack}_data`, stack)]));
    await removeShop();
    expect(onDisks()).toEqual(['shop-pr1_data', 'shop_pr1_data']);
    expect(world.store.count('service')).toBe(2);
  });

  test('untracked, templated and anonymous volumes and spares are found after the services are gone', async () => {
    world.imageVolumes = ({ serviceId }) => (serviceId === 'shop_db' ? ['/var/lib/mysql'] : []);
    world.send('secret.create', { spec: restic });
    const cache = stackService('shop', [volumeMount('shop_cache', 'shop')]);
    disks.oracle.allowSplit('shop_cache');
    release('shop', cache);
    await deploy('shop_agent', { ...cache, Mode: { Global: {} } });
    const perSlot = stackService('shop', [volumeMount('queue-{{.Task.Slot}}', 'shop')]);
    await deploy('shop_queue', { ...perSlot, ...replicas(2) });
    await deploy('shop_db', stackService('shop', [data]));
    world.send('home.backup', { id: 'shop_data', secret: 'restic', method: 'live' });
    await run();
    world.send('home.restore', { id: 'shop_data', overwrite: true });
    disks.oracle.transferBegan('shop_data', homeNode(), () => disks.repositories.texts());
    await run(20_000);
    expect(onDisks()).toHaveLength(8);
    await remover.call('stack.remove', { id: 'shop' });
    await run();
    expect(onDisks()).toHaveLength(8);
    expect([await removeShop(), onDisks()]).toEqual([[], []]);
  });

  test('without volumes, the objects with the label go, except those that others use', async () => {
    const secret = (Name: string): string =>
      world.send('secret.create', { spec: { Name, Labels, Data: 'MA==' } }).id;
    const File = { Name: 'key', UID: '0', GID: '0', Mode: 0o400 };
    const Secrets = [{ SecretID: secret('lent'), SecretName: 'lent', File }];
    secret('own');
    world.send('secret.renew', { spec: { Name: 'own', Data: 'MQ==' }, keep: true });
    world.send('network.create', { spec: { Name: 'back', Driver: 'overlay', Labels } });
    await deploy('shop_db', stackService('shop', [data]));
    await deploy('other', { task: { ContainerSpec: { Image: 'good:0', Secrets } } });
    release('shop', stackService('shop', [data]));
    const { Removed, Kept } = await remover.call('stack.remove', { id: 'shop' });
    await run();
    expect(Removed.map(({ Name }) => Name)).toEqual(['shop_db', 'own', 'back']);
    expect(Kept).toMatchObject([{ Name: 'lent', Reason: 'in-use' }]);
    expect(counts()).toMatchObject({ secret: 1, release: 1, home: 1, cleanup: 0 });
    expect([onDisks(), remover.buildRequests]).toEqual([['shop_data'], []]);
  });

  test('nodes keep the images of other stacks’ services and releases, but not those of tasks on a dead node', async () => {
    await deploy('shop_db', stackService('shop', [data], 'own:1'));
    await deploy('prod_db', stackService('prod', [], 'promoted:2'));
    release('prod', stackService('prod', [], 'promoted:1'));
    release('shop', stackService('shop', [], 'own:0'));
    world.lose(homeNode());
    await removeShop();
    expect(remover.buildRequests).toHaveLength(4);
    for (const { keep } of remover.buildRequests)
      expect(keep.references.toSorted()).toEqual(['promoted:1', 'promoted:2']);
  });
});

describe('what is kept', () => {
  const otherUsers: Record<string, () => unknown> = {
    'a service of another stack': () => deploy('x', stackService('x', [volumeMount('shop_data')])),
    'a service without a stack or replicas': () =>
      deploy('x', { ...stackService('x', [volumeMount('shop_data')]), Labels: {}, ...replicas(0) }),
    'a release of another stack': () => release('x', stackService('x', [volumeMount('shop_data')])),
    async 'a removed service of a renamed stack'() {
      await remover.call('stack.remove', { id: 'shop' });
      await deploy('shop_2_db', stackService('shop_2', [volumeMount('shop_data', 'shop_2')]));
      await remover.call('stack.remove', { id: 'shop_2' });
    },
  };
  test.each(Object.keys(otherUsers))('a volume that %s mounts is shared', async (name) => {
    await deploy('shop_db', stackService('shop', [data]));
    await otherUsers[name]?.();
    expect(await removeShop()).toEqual(['shop_data shared']);
    expect(onDisks()).toContain('shop_data');
  });

  test('a volume that the stack has created and later declared external survives repeated removals', async () => {
    await deploy('shop_db', stackService('shop', [data]));
    world.update('shop_db', {
      ...stackService('shop', [volumeMount('shop_data')]),
      ...replicas(0),
    });
    expect(await removeShop()).toEqual(['shop_data external']);
    expect([await removeShop(), onDisks()]).toEqual([['shop_data shared'], ['shop_data']]);
  });

  test('a restored volume that the stack mounts as external stays, also after the services are gone', async () => {
    world.send('secret.create', { spec: restic });
    await deploy('prod_db', stackService('prod', [volumeMount('prod_data', 'prod')]));
    world.send('home.backup', { id: 'prod_data', secret: 'restic', method: 'live' });
    await run();
    world.send('home.restore', { id: 'shop_data', source: 'prod_data', node: 'n3' });
    await run();
    await deploy('shop_db', stackService('shop', [volumeMount('shop_data')]));
    await remover.call('stack.remove', { id: 'shop' });
    await removeShop();
    expect(onDisks()).toEqual(['prod_data', 'shop_data']);
  });

  test.each([{}, { [stackLabel]: 'older' }])(
    'a volume that existed with the labels %j is adopted, also while its node is down',
    async (labels) => {
      disks.on('n2').create('shop_data', labels);
      await run(2_000);
      await deploy('shop_db', stackService('shop', [data]));
      world.lose('n2');
      expect(await removeShop()).toEqual(['shop_data adopted']);
      world.back('n2');
      expect([await removeShop(), onDisks()]).toEqual([['shop_data adopted'], ['shop_data']]);
    },
  );

  test('a global service’s volume that became external survives repeated removals', async () => {
    disks.oracle.allowSplit('shop_data');
    await deploy('shop_agent', { ...stackService('shop', [data]), Mode: { Global: {} } });
    world.update('shop_agent', stackService('shop', [volumeMount('shop_data')]));
    expect(await removeShop()).toEqual(['shop_data external']);
    expect(await removeShop()).toEqual(['shop_data untracked']);
    expect(onDisks()).toHaveLength(3);
  });

  test('an untracked or restored volume with a name of its own stays, and a seed that was never mounted is named', async () => {
    world.send('secret.create', { spec: restic });
    await deploy('prod_db', stackService('prod', [volumeMount('prod_data', 'prod')]));
    world.send('home.backup', { id: 'prod_data', secret: 'restic', method: 'live' });
    await run();
    for (const id of ['fixtures', 'shop_data'])
      world.send('home.restore', { id, source: 'prod_data', node: 'n3' });
    await run();
    disks.oracle.allowSplit('uploads');
    await deploy('shop_db', stackService('shop', [volumeMount('fixtures', 'shop')]));
    await deploy('shop_agent', {
      ...stackService('shop', [volumeMount('uploads', 'shop')]),
      Mode: { Global: {} },
    });
    const before = onDisks();
    expect(await removeShop()).toEqual([
      'fixtures adopted',
      'uploads untracked',
      'shop_data unclaimed',
    ]);
    expect(onDisks()).toEqual(before);
  });

  test('no repository is named for a volume that was never backed up, but its secret stays', async () => {
    world.send('secret.create', { spec: { ...restic, Labels } });
    await deploy('shop_db', stackService('shop', [data]));
    world.send('home.backup', { id: 'shop_data', secret: 'restic' });
    expect(await remover.remove('shop')).toMatchObject({
      Repositories: [],
      Kept: [{ Name: 'restic' }],
    });
  });

  test('a directory and a volume with driver options stay', async () => {
    const DriverConfig = { Name: 'local', Options: { o: 'bind', device: '/srv/disk' } };
    const bind = { Type: 'bind', Source: '/srv/uploads', Target: '/uploads' } as const;
    const device = { ...data, VolumeOptions: { Labels, DriverConfig } };
    const labels = { ...Labels, 'natswarm.directories': bind.Source };
    await deploy('shop_db', { ...stackService('shop', [bind, device]), Labels: labels });
    expect(await removeShop()).toEqual(['/srv/uploads directory', 'shop_data driver']);
    expect(onDisks()).toHaveLength(2);
  });

  test('a backup job continues with its other volumes, and the stack’s secret for the repository stays', async () => {
    world.send('secret.create', { spec: { ...restic, Labels } });
    await deploy('shop_db', stackService('shop', [data, volumeMount('outside')]));
    const { id } = world.send('home.backup', { id: 'shop_data', secret: 'restic' });
    await run();
    expect(await removeShop()).toEqual(['outside external', 'restic repository']);
    const { Mounts } = world.service(id).spec.TaskTemplate.ContainerSpec;
    expect(Mounts).toMatchObject([{ Source: 'outside' }]);
    world.send('service.remove', { id });
    await removeShop();
    expect([world.store.count('secret'), onDisks()]).toEqual([1, ['outside']]);
  });

  test('the secret of a repository stays although its job was removed', async () => {
    world.send('secret.create', { spec: { ...restic, Labels } });
    await deploy('shop_db', stackService('shop', [data]));
    const { id } = world.send('home.backup', { id: 'shop_data', secret: 'restic' });
    await run();
    world.send('service.remove', { id });
    expect([await removeShop(), onDisks()]).toEqual([['restic repository'], []]);
  });

  test('a volume that has got another copy since the list was confirmed stays whole', async () => {
    await deploy('shop_db', stackService('shop', [data]));
    const plan = await remover.plan('shop');
    world.send('home.move', { id: 'shop_data', node: otherNode() });
    await run(20_000);
    const { Kept } = await remover.remove('shop', plan);
    await run();
    expect([Kept[0]?.Reason, onDisks()]).toEqual(['unlisted', ['shop_data', 'shop_data']]);
    expect([await removeShop(), onDisks()]).toEqual([[], []]);
  });
});

describe('refusals change nothing', () => {
  const refusals: Record<string, () => readonly [request: object, text: string]> = {
    'a protected stack'() {
      world.update('shop_db', { Labels: { ...Labels, 'natswarm.protect': 'true' } });
      return [{}, 'stack shop is protected'];
    },
    'a running move'() {
      world.send('home.move', { id: 'shop_data', node: otherNode() });
      return [{ volumes: true, copies: [] }, 'volume cancel shop_data'];
    },
    'a request without copies': () => [{ volumes: true }, '"volumes" needs "copies"'],
    'an invalid name': () => [{ id: '../shop' }, 'not a valid stack name'],
    'a node with too many pending deletions'() {
      const copies = range(1, limits.pendingDeletionsMax).map((i) => ({
        volume: 'v',
        name: `v${i}`,
        dataId: 'a',
      }));
      const object = { id: 'n3/old', nodeId: 'n3', stack: 'old', removedAt: 0, copies };
      world.apply([{ op: 'put', kind: 'cleanup', object }]);
      return [{ volumes: true, copies: [] }, 'node n3 has too many pending deletions'];
    },
  };
  test.each(Object.keys(refusals))('%s', async (name) => {
    await deploy('shop_db', stackService('shop', [data]));
    const [request, text] = refusals[name]?.() ?? [];
    const { index } = world.store;
    await expect(remover.call('stack.remove', { id: 'shop', ...request })).rejects.toThrow(text);
    expect(() => world.send('stack.remove', { id: 'shop', ...request })).toThrow();
    expect(world.store.index).toBe(index);
  });

  test('copies of another stack in the request, and a report that claims them, delete nothing', async () => {
    await deploy('prod_db', stackService('prod', [volumeMount('prod_data', 'prod')]));
    const copies = identitiesOf(await remover.plan('prod'));
    const reports = copies.map(({ node, ...copy }) => ({
      ...copy,
      nodeId: node,
      size: 1,
      creator: 'shop',
    }));
    world.send('stack.remove', { id: 'shop', volumes: true, copies, reports });
    await run();
    expect([copies.length, onDisks(), homeNode('prod_data')]).toEqual([
      1,
      ['prod_data'],
      copies[0]?.node,
    ]);
    expect(() => world.send('stack.remove', { id: 'shop', reports: [{ name: 7 }] })).toThrow(
      '"reports"',
    );
  });
});

describe('a node that cannot delete yet', () => {
  let nodeId: string;
  beforeEach(async () => {
    await deploy('shop_db', stackService('shop', [data]));
    nodeId = homeNode();
  });

  async function removeWhileDown(): Promise<() => Promise<unknown>> {
    world.lose(nodeId);
    const removal = await remover.remove('shop');
    await run();
    expect([removal.Unsearched.length, await pending(), onDisks()]).toEqual([
      1,
      ['down'],
      ['shop_data'],
    ]);
    const copies = identitiesOf(removal);
    return async () => (await remover.call('stack.cleanup', { id: 'shop', copies })).Copies;
  }

  async function bringBack(): Promise<void> {
    world.back(nodeId);
    await run();
    expect(await pending()).toEqual([]);
  }

  test('deletes when it returns, also if the command was repeated meanwhile', async () => {
    const states = await removeWhileDown();
    await removeShop();
    expect(await states()).toEqual(['pending']);
    await bringBack();
    expect([await states(), onDisks()]).toEqual([['deleted'], []]);
  });

  test('keeps a volume that a service has mounted again, even for a while', async () => {
    const states = await removeWhileDown();
    await deploy('shop_db2', { ...stackService('shop', [data]), ...replicas(0) });
    world.send('service.remove', { id: 'shop_db2' });
    expect(await states()).toEqual(['unknown']);
    await bringBack();
    expect([await states(), onDisks()]).toEqual([['kept'], ['shop_data']]);
  });

  test('keeps a volume that a user adopts at its return', async () => {
    await removeWhileDown();
    world.back(nodeId);
    world.send('home.adopt', { id: 'shop_data', node: nodeId });
    await bringBack();
    expect(onDisks()).toEqual(['shop_data']);
  });

  test('keeps other data under the listed name', async () => {
    await removeWhileDown();
    disks.on(nodeId).delete('shop_data');
    disks.on(nodeId).create('shop_data', Labels);
    await bringBack();
    expect(onDisks()).toEqual(['shop_data']);
  });

  test('is no longer waited for once it is removed', async () => {
    await removeWhileDown();
    world.send('node.remove', { id: nodeId });
    await run();
    expect(world.store.count('cleanup')).toBe(0);
  });

  test('waits until the stack’s tasks have stopped', async () => {
    world.stopMs = () => 30_000;
    await removeShop();
    expect([await pending(), onDisks()]).toEqual([['tasks'], ['shop_data']]);
    await run(30_000);
    expect([await pending(), onDisks()]).toEqual([[], []]);
  });

  test('is asked again after it has not responded', async () => {
    remover.silent.add(nodeId);
    await removeShop();
    const { Pending } = await remover.call('stack.cleanup', { id: 'shop' });
    expect(Pending).toMatchObject([{ NodeID: nodeId, State: 'deleting', Error: 'no response' }]);
    remover.silent.clear();
    await run();
    expect([await pending(), onDisks()]).toEqual([[], []]);
  });

  test('gets no request while it runs the last release, and a copy of unknown origin stays', async () => {
    disks.on(nodeId).create('cache');
    world.update('shop_db', stackService('shop', [data, volumeMount('cache', 'shop')]));
    await run();
    setLevel(nodeId, 29);
    expect(await removeShop()).toEqual(['cache unverified']);
    expect([await pending(), onDisks()]).toEqual([['outdated'], ['cache', 'shop_data']]);
    expect(remover.buildRequests.map((request) => request.nodeId)).not.toContain(nodeId);
    setLevel(nodeId, 30);
    await run();
    expect([await pending(), onDisks()]).toEqual([[], ['cache']]);
  });
});
