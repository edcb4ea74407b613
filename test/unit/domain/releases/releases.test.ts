import { describe, expect, test } from '@jest/globals';
import { changesBetween } from '../../../../api/view/release.ts';
import { imagesToKeep } from '../../../../domain/orchestration/images/in-use.ts';
import { jobRunOf } from '../../../../domain/model/mode.ts';
import { isBackendDue } from '../../../../domain/proxy/backends.ts';
import { routesOf } from '../../../../domain/proxy/routes.ts';
import { contentOf } from '../../../../domain/releases/content.ts';
import { currentOf, historyRetention } from '../../../../domain/releases/history.ts';
import { range } from '../../../support/tier.ts';
import { replicas } from '../orchestration/planners/world.ts';
import { http } from '../proxy/world.ts';
import { file, service, Shop, withFiles } from './world.ts';

const web = (version: number | string, spec: object = {}) =>
  service('web', `web:${version}`, {}, spec);
const broken = service('web', 'broken:1');
const port = (PublishedPort: number) => ({
  EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort, PublishMode: 'ingress' }] },
});
const deployFiles = (shop: Shop, version: number, more: object = {}) =>
  shop.deploy([service('web', `web:${version}`, withFiles)], {
    secrets: [file('key', `key${version}`)],
    configs: [file('page', `page${version}`)],
    ...more,
  });
const removeAll = ({ world, store }: Shop): void => {
  for (const kind of ['service', 'secret', 'config'] as const)
    for (const { id } of store.list(kind)) world.send(`${kind}.remove`, { id });
};

describe('the history', () => {
  test('scaling and unchanged deploys add no release, and the rollback still goes to the first image', () => {
    const shop = new Shop();
    for (const one of [web(1), web(2), web(2), web(2, replicas(2))]) shop.deploy([one]);
    expect(shop.history()).toEqual(['1 succeeded', '2 succeeded']);
    expect(shop.running()).toEqual(['web:2', 'web:2']);
    expect(shop.rollBack()).toMatchObject({ number: 3, restores: 1, outcome: 'succeeded' });
    expect(shop.running()).toEqual(['web:1']);
  });

  test('failed releases never push out the last good one', () => {
    const shop = new Shop();
    shop.deploy([web(1)]);
    for (const n of range(0, 12)) shop.deploy([service('web', `broken:${n}`)]);
    expect(shop.history()).toEqual(['1 succeeded', ...range(5, 14).map((n) => `${n} failed`)]);
    expect(imagesToKeep(shop.store).references).toContain('web:1');
    shop.rollBack();
    expect(shop.running()).toEqual(['web:1']);
  });

  test('the first deploy records what ran before it', () => {
    const shop = new Shop();
    shop.world.send('service.create', web(1, { Labels: { 'com.docker.stack.namespace': 'shop' } }));
    shop.step();
    shop.deploy([web(2)]);
    shop.rollBack();
    expect([shop.history()[0], shop.running()]).toEqual(['1 recorded', ['web:1']]);
  });

  test('what did not run before it is no good release', () => {
    const shop = new Shop();
    const Labels = { 'com.docker.stack.namespace': 'shop' };
    shop.world.send('service.create', service('web', 'broken:1', {}, { Labels }));
    shop.step();
    shop.deploy([web(2)]);
    expect(shop.history()).toEqual(['1 failed', '2 succeeded']);
    expect(() => shop.rollBack()).toThrow('no earlier good release');
  });

  test('a restart loop that runs at the moment is no good release', () => {
    const shop = new Shop();
    const Labels = { 'com.docker.stack.namespace': 'shop' };
    shop.world.send('service.create', service('web', 'crashing:1', {}, { Labels }));
    shop.step(9_000);
    expect(shop.running()).toEqual(['crashing:1']);
    shop.deploy([web(2)]);
    expect(shop.history()[0]).toBe('1 failed');
  });

  test('a release that somebody has mended has the spec that ran', () => {
    const shop = new Shop();
    const id = shop.submit([broken]);
    shop.world.request(shop.service('web').id, { image: 'web:1' });
    shop.finish(id);
    shop.deploy([web(2)]);
    shop.rollBack();
    expect(shop.running()).toEqual(['web:1']);
  });

  test('that of a removed stack has no secret, and expires', () => {
    const shop = new Shop();
    for (const version of [1, 2]) deployFiles(shop, version);
    removeAll(shop);
    shop.step();
    expect(JSON.stringify(shop.store.dump())).not.toMatch(
      new RegExp(`${btoa('key1')}|${btoa('key2')}`),
    );
    expect(() => shop.rollBack(1)).toThrow(/nothing was changed.*shop_key/);
    shop.step(historyRetention.removedStackMs);
    expect(shop.history()).toEqual([]);
  });

  test('the number of removed stacks is bounded', () => {
    const shop = new Shop();
    for (const n of range(0, historyRetention.removedStacks + 5)) {
      shop.submit([web(1)], { id: `preview${n}` });
      removeAll(shop);
      for (const _ of range(0, 2)) shop.step(1_000, `preview${n}`);
    }
    expect(shop.store.count('release')).toBe(historyRetention.removedStacks);
  });

  test('drift shows no free text', () => {
    const shop = new Shop();
    const secret = (text: string) => ({ Env: [`A=${text}`], Args: [text], Labels: { a: text } });
    const { content } = shop.deploy([service('web', 'web:1', secret('hunter1'))]);
    const ContainerSpec = { Image: 'web:2', ...secret('hunter2'), Hosts: ['1.1.1.1 hunter2'] };
    shop.world.request(shop.service('web').id, { ...replicas(3), task: { ContainerSpec } });
    const text = JSON.stringify(changesBetween(content, contentOf(shop.store, 'shop')));
    expect(text).toMatch(/web:1.* → .*web:2/);
    expect(text).toContain('Replicas: 1 → 3');
    expect(text).toContain('Env.A changes');
    expect(text).not.toContain('hunter');
  });
});

describe('a deploy', () => {
  test.each<[string, object]>([
    [
      'shop_bad: ',
      { services: [web(2), service('bad', 'x', {}, { Labels: { 'natswarm.x': '' } })] },
    ],
    ['already in use', { services: [web(2, port(80)), service('other', 'x', {}, port(80))] }],
    ['not found', { services: [service('web', 'x', withFiles)], configs: [file('page', 'a')] }],
    ['the same name', { services: [web(2), web(3)] }],
    ['at least one', { services: [] }],
    ['needs a Name', { services: [{ spec: { Name: {} } }] }],
    ['name of a stack', { id: 'a.*' }],
  ])('that is refused with "%s" changes nothing', (text, fields) => {
    const shop = new Shop();
    shop.deploy([web(1)]);
    const { index } = shop.store;
    expect(() => shop.submit([web(2)], fields)).toThrow(text);
    const check = { id: 'shop', services: [web(2)], ...fields };
    expect(() => shop.world.send('release.check', check)).toThrow(text);
    expect(shop.store.index).toBe(index);
  });

  test('is checked without a change, also while another one has its turn', () => {
    const shop = new Shop();
    shop.submit([web(1)]);
    const result = shop.world.send('release.check', { id: 'shop', services: [service('db', 'x')] });
    expect(result).toMatchObject({ steps: ['Creating service shop_db'] });
    expect([shop.history(), shop.service('db')]).toEqual([['1 running'], undefined]);
  });

  test.each([
    [443, /ingress port\. .*natswarm\.http\.host/],
    [8443, /ingress port$/],
  ])('with a conflict on port %d is refused with %s', (number, text) => {
    const services = [web(1, port(number)), service('other', 'x', {}, port(number))];
    expect(() => new Shop().submit(services)).toThrow(text);
  });

  test('with a flag that is no option of a tmpfs is refused', () => {
    const app = service('app', 'x', { Labels: { 'natswarm.tmpfs': '/tmp /run:exec,rbind' } });
    expect(() => new Shop().submit([app])).toThrow('invalid mount "/run:exec,rbind"');
  });

  test('does not take a service or a secret of another stack', () => {
    const shop = new Shop();
    deployFiles(shop, 1);
    expect(() => shop.submit([web(2)], { id: 'blog' })).toThrow('already exists');
    const secrets = [file('key', 'stolen')];
    expect(() => shop.submit([service('x', 'x')], { id: 'blog', secrets })).toThrow(
      'only updates to Labels',
    );
  });

  test('moves a port to another service', () => {
    const shop = new Shop();
    shop.deploy([web(1, port(80)), service('next', 'next:1')]);
    expect(shop.deploy([service('next', 'next:1', {}, port(80)), web(1)]).outcome).toBe(
      'succeeded',
    );
  });

  test('waits for an unfinished one, unless it replaces it; a rollback does not wait', () => {
    const shop = new Shop();
    shop.deploy([web(1)]);
    const first = shop.submit([web(2)], { author: 'ci', key: 'k' });
    expect(shop.submit([web(2)], { key: 'k' })).toBe(first);
    expect(() => shop.submit([web(3)])).toThrow('release 2, by ci, has not ended');
    shop.submit([web(3)], { replace: true });
    shop.rollBack();
    expect(shop.history()).toEqual(['1 succeeded', '2 replaced', '3 replaced', '4 succeeded']);
    expect(shop.running()).toEqual(['web:1']);
  });

  test('keeps its place in a bounded queue while it asks', () => {
    const shop = new Shop();
    const wait = (key: string) => shop.world.send('release.wait', { id: 'shop', key });
    const first = shop.submit([web(1)], { author: 'ci' });
    expect(['a', 'b', 'c', 'b'].map(wait)).toMatchObject(
      [0, 1, 2, 1].map((ahead) => ({ ahead, author: 'ci' })),
    );
    shop.finish(first);
    for (const key of ['b', 'other'])
      expect(() => shop.submit([web(3)], { key })).toThrow('are waiting');
    wait('c');
    shop.deploy([web(2)], { key: 'a' });
    wait('c');
    shop.step(5_000);
    expect(wait('c')).toEqual({ ahead: 0 });
    expect(() => range(0, 100).map((n) => wait(`${n}`))).toThrow('100 deploys');
  });

  test('that waits is cancelled by a replacement and by a rollback', () => {
    const shop = new Shop();
    const wait = (key: string) => shop.world.send('release.wait', { id: 'shop', key });
    shop.deploy([web(1)]);
    shop.submit([web(2)]);
    wait('a');
    shop.submit([web(3)], { replace: true });
    expect(wait('b')).toMatchObject({ ahead: 0 });
    shop.rollBack();
    expect(() => wait('a')).toThrow('release 3 has overtaken');
    expect(() => shop.submit([web(4)], { key: 'b' })).toThrow('release 4 has overtaken');
    expect(shop.deploy([web(5)]).outcome).toBe('succeeded');
  });

  test('that fails does not wait for what was broken before it', () => {
    const shop = new Shop();
    const nowhere = (n: number) =>
      web(n, {
        TaskTemplate: {
          ContainerSpec: { Image: `web:${n}` },
          Placement: { Constraints: ['node.id==x'] },
        },
      });
    shop.deploy([nowhere(1)]);
    const { outcome, endedAt = 0, meta } = shop.deploy([nowhere(2)], { rollbackOnFailure: true });
    expect([outcome, endedAt - meta.createdAt < 80_000]).toEqual(['failed', true]);
  });

  test('that is detached holds the lock for a minute', () => {
    const shop = new Shop();
    shop.submit([broken], { detach: true, timeoutMs: 600_000 });
    expect(() => shop.submit([web(1)])).toThrow('has not ended');
    shop.step(60_000);
    expect(shop.deploy([web(1)]).outcome).toBe('succeeded');
  });

  test('that fails restores services, files and pruned services, and removes what is new', () => {
    const shop = new Shop();
    deployFiles(shop, 1);
    shop.deploy([service('old', 'old:1', {}, port(80))]);
    const before = contentOf(shop.store, 'shop');
    const failed = shop.deploy(
      [service('web', 'broken:1', withFiles), service('new', 'new:1', {}, port(80))],
      {
        secrets: [file('key', 'key2'), file('added', 'x')],
        networks: [{ Name: 'shop_added', Driver: 'overlay' }],
        prune: true,
        rollbackOnFailure: true,
      },
    );
    expect(failed).toMatchObject({ outcome: 'rolled-back', undone: { errors: [] } });
    expect(changesBetween(before, contentOf(shop.store, 'shop'))).toEqual([]);
    expect(shop.running()).toEqual(['old:1', 'web:1 key1 page1']);
    expect([
      ...shop.store.where('secret', 'name', 'shop_added'),
      ...shop.store.where('network', 'name', 'shop_added'),
    ]).toEqual([]);
  });

  test('that replaces another one does not return to it', () => {
    const shop = new Shop();
    shop.deploy([web(1)]);
    shop.submit([web(2)]);
    shop.deploy([broken], { replace: true, rollbackOnFailure: true });
    expect([shop.running(), currentOf(shop.store, 'shop')?.number]).toEqual([['web:1'], 1]);
  });

  test('does not bring back a stack that is removed meanwhile', () => {
    const shop = new Shop();
    shop.deploy([web(1)]);
    const id = shop.submit([broken], { rollbackOnFailure: true });
    removeAll(shop);
    expect([shop.finish(id).outcome, shop.store.count('service')]).toEqual(['cancelled', 0]);
  });
});

describe('a rollback', () => {
  test('restores the files of a deploy, but not a secret that a rotation has replaced', () => {
    const shop = new Shop();
    for (const version of [1, 2, 3, 4]) deployFiles(shop, version);
    shop.rollBack(1);
    expect(shop.running()).toEqual(['web:1 key1 page1']);
    shop.world.send('secret.renew', { spec: file('key', 'rotated') });
    for (const to of [2, 1]) {
      shop.rollBack(to);
      expect(shop.running()).toEqual([`web:${to} rotated page${to}`]);
    }
  });

  test('removes added services, and brings back removed ones with their IDs and networks', () => {
    const shop = new Shop();
    const task = { ContainerSpec: { Image: 'old:1' }, Networks: [{ Target: 'shop_back' }] };
    const old = service('old', '', {}, { TaskTemplate: task });
    shop.deploy([old], { networks: [{ Name: 'shop_back', Driver: 'overlay' }] });
    const { id, spec } = shop.service('old');
    shop.deploy([web(1)], { prune: true });
    shop.world.send('network.remove', { id: spec.TaskTemplate.Networks?.[0]?.Target });
    expect(shop.rollBack().outcome).toBe('succeeded');
    expect([shop.running(), shop.service('old').id]).toEqual([['old:1'], id]);
  });

  test.each([false, true])(
    'runs no job, and later updates do; the stack was removed: %s',
    (isRemoved) => {
      const shop = new Shop();
      const Labels = { 'natswarm.update.before': 'migrate', 'natswarm.start-after': 'migrate' };
      const Mode = { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } };
      for (const n of [1, 2])
        shop.deploy([
          web(n, { Labels }),
          service('migrate', `job:${n}`, {}, { Mode, UpdateConfig: null, RollbackConfig: null }),
        ]);
      if (isRemoved) removeAll(shop);
      const started: string[] = [];
      shop.world.onApplied = (applied) => {
        for (const { kind, before, after } of applied)
          if (kind === 'task' && after && !before) started.push(after.spec.ContainerSpec.Image);
      };
      expect([shop.rollBack(1).outcome, started]).toEqual(['succeeded', ['web:1']]);
      const run = jobRunOf(shop.service('migrate'));
      shop.world.request(shop.service('web').id, { image: 'web:3' });
      shop.step(30_000);
      expect(jobRunOf(shop.service('migrate'))).toBeGreaterThan(run);
      expect(shop.running()).toEqual(['web:3']);
    },
  );

  test('keeps a later scale, and the constraints of a service with data', () => {
    const shop = new Shop();
    const db = (version: number, node: string) => {
      const ContainerSpec = {
        Image: `db:${version}`,
        Mounts: [{ Type: 'bind', Source: '/a', Target: '/a' }],
      };
      const Placement = { Constraints: [`node.id==${node}`] };
      const Labels = { 'natswarm.volumes': 'prefer' };
      return service('db', '', {}, { Labels, TaskTemplate: { ContainerSpec, Placement } });
    };
    shop.deploy([db(1, 'n1'), web(1)]);
    shop.deploy([db(2, 'n2'), web(2)]);
    shop.world.request(shop.service('web').id, replicas(2));
    shop.rollBack();
    expect(shop.running()).toEqual(['db:1', 'web:1', 'web:1']);
    expect(shop.service('db').spec.TaskTemplate.Placement?.Constraints).toEqual(['node.id==n2']);
    shop.world.request(shop.service('web').id, replicas(3));
    shop.rollBack(3);
    expect(shop.running()).toHaveLength(3);
    shop.deploy([db(3, 'absent')]);
    expect(shop.rollBack().outcome).toBe('succeeded');
  });
});

test('a route has one service in a release, and returns with a removed service', () => {
  const shop = new Shop();
  shop.world.send('proxy.enable', { email: 'ops@example.org' });
  const routed = (name: string) =>
    service(name, 'web:1', {}, { Labels: http({ host: 'shop.example' }) });
  const owners = () =>
    routesOf(shop.store)
      .get('shop.example')
      ?.map((one) => one.service.spec.Name);
  expect(() => shop.submit([routed('a'), routed('b')])).toThrow('already in use by service shop_a');
  for (const name of ['a', 'b']) shop.submit([routed(name)], { prune: true, replace: true });
  expect(owners()).toEqual(['shop_b']);
  shop.world.send('release.rollback', { id: 'shop', to: 1 });
  expect(owners()).toEqual(['shop_a']);
  expect(isBackendDue(shop.store, shop.world.now)).toBe(true);
  shop.step(100);
  expect(isBackendDue(shop.store, shop.world.now)).toBe(false);
});
