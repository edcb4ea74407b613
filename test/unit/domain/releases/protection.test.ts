// The guards against a deploy or a removal that was meant for another stack.

import { beforeEach, describe, expect, test } from '@jest/globals';
import { newestOf } from '../../../../domain/releases/content.ts';
import { promotedSpecs, withExactImage } from '../../../../domain/releases/promotion.ts';
import { asJob, ShippingShop } from './shipping.ts';
import { file, service, withFiles } from './world.ts';

let shop: ShippingShop;
beforeEach(() => {
  shop = new ShippingShop();
});

const Labels = { 'natswarm.protect': 'true' };
const db = (image = 'postgres:1') => service('db', image, {}, { Labels });
const plainDb = service('db', 'postgres:1');
const web = service('web', 'web:1', withFiles);
const objects = {
  secrets: [file('key', 'key')],
  configs: [file('page', 'page')],
  networks: [{ Name: 'shop_net', Driver: 'overlay' }],
};
const isProtected = (): boolean => shop.service('db').spec.Labels['natswarm.protect'] === 'true';
const remove = (kind: 'service' | 'secret' | 'config' | 'network', name: string): unknown => {
  const [object] = shop.store.where(kind, 'name', name);
  return shop.world.send(`${kind}.remove`, { id: object?.id });
};

describe('a protected stack', () => {
  beforeEach(() => {
    shop.deploy([db(), web], objects);
  });

  test.each([
    ['service', 'shop_db'],
    ['service', 'shop_web'],
    ['secret', 'shop_key'],
    ['config', 'shop_page'],
    ['network', 'shop_net'],
  ] as const)('keeps its %s %s', (kind, name) => {
    expect(() => remove(kind, name)).toThrow(
      'stack shop is protected. To end that, run "docker service update --label-rm natswarm.protect shop_db"',
    );
  });

  test('does not protect a stack whose name begins with its own', () => {
    shop.deployOther('shop_pr', [{ spec: { ...plainDb.spec, Name: 'shop_pr_db' } }]);
    remove('service', 'shop_pr_db');
    expect(shop.store.serviceByName('shop_pr_db')).toBeUndefined();
  });

  test('can be removed once the label is', () => {
    const { id, meta, spec } = shop.service('db');
    const unprotected = { ...spec, Labels: { 'com.docker.stack.namespace': 'shop' } };
    shop.world.send('service.update', { id, version: meta.version, spec: unprotected });
    remove('service', 'shop_db');
    expect(shop.service('db')).toBeUndefined();
  });

  test.each([false, true])(
    'loses an unprotected service to a release, with rollbackOnFailure %s',
    (rollbackOnFailure) => {
      expect(shop.deploy([db()], { prune: true, rollbackOnFailure }).outcome).toBe('succeeded');
      expect(shop.service('web')).toBeUndefined();
    },
  );

  test.each([
    ['drops the label', [plainDb, web], {}],
    ['prunes the service', [web], { prune: true }],
  ])('needs allowUnsafe for a deploy that %s', (_, services, flags) => {
    expect(() => shop.submit(services, flags)).toThrow(
      /shop_db: .* natswarm.protect.*--allow-unsafe/,
    );
    expect(shop.deploy(services, { ...flags, allowUnsafe: true }).outcome).toBe('succeeded');
    remove('service', 'shop_web');
  });

  test('rotates a secret, whose old version can then be removed', () => {
    const old = newestOf(shop.store, 'secret', 'shop_key');
    shop.world.send('secret.renew', { spec: file('key', 'new'), keep: true });
    shop.world.run(60_000);
    expect(shop.running()).toContain('web:1 new page');
    shop.world.request(shop.service('web').id, {});
    shop.world.send('secret.remove', { id: old?.id });
    expect(newestOf(shop.store, 'secret', 'shop_key')?.spec.Data).toBe(btoa('new'));
  });

  test('a failed deploy’s rollback removes whatever it has added', () => {
    const added = service('cache', 'broken', {}, { Labels });
    const more = { secrets: [...objects.secrets, file('more', 'x')], rollbackOnFailure: true };
    expect(shop.deploy([db(), web, added], more).outcome).toBe('rolled-back');
    expect([shop.service('cache'), newestOf(shop.store, 'secret', 'shop_more')]).toEqual([
      undefined,
      undefined,
    ]);
  });
});

describe('a rollback to the time before the label', () => {
  test('of the stack keeps it', () => {
    shop.deploy([plainDb]);
    shop.deploy([db('postgres:2')]);
    shop.rollBack();
    expect([shop.image('db'), isProtected()]).toEqual(['postgres:1', true]);
  });

  test('of the service keeps it', () => {
    shop.deploy([plainDb]);
    shop.deploy([db('postgres:2')]);
    shop.world.request(shop.service('db').id, {}, 'previous');
    expect([shop.image('db'), isProtected()]).toEqual(['postgres:1', true]);
  });

  test('keeps a protected service that did not exist then', () => {
    shop.deploy([service('web', 'web:1')]);
    shop.deploy([service('web', 'web:2'), db()]);
    shop.rollBack();
    expect(shop.running()).toEqual(['postgres:1', 'web:1']);
  });
});

test('a job template’s jobs do not inherit the label, and can be removed when they have ended', () => {
  const spec = { ...asJob, Labels: { ...Labels, 'natswarm.job.parameters': 'N' } };
  shop.deploy([service('task', 'job', {}, spec)]);
  const { id } = shop.world.send('service.dispatch', {
    template: 'shop_task',
    name: 'shop_one',
    jobDigest: 'digest',
    key: 'one',
    env: { N: '1' },
  });
  expect(shop.store.service(id)?.spec.Labels).not.toHaveProperty(['natswarm.protect']);
  shop.world.run(10_000);
  shop.world.send('service.remove', { id });
  expect(shop.store.service(id)).toBeUndefined();
});

describe('the project’s name', () => {
  beforeEach(() => {
    shop.deploy([plainDb], { project: 'shop' });
  });

  test('must stay, unless the deploy accepts another', () => {
    expect(() => shop.submit([plainDb], { project: 'blog' })).toThrow(
      'stack shop was deployed from the project shop, but these files have the name blog',
    );
    shop.deploy([plainDb], { project: 'blog', allowUnsafe: true });
    expect(() => shop.submit([plainDb], { project: 'shop' })).toThrow('from the project blog');
  });

  test('is not compared for files without one, and outlives their deploy and a rollback', () => {
    expect(shop.deploy([service('db', 'postgres:2')]).outcome).toBe('succeeded');
    shop.rollBack();
    expect(() => shop.submit([plainDb], { project: 'blog' })).toThrow('from the project shop');
  });

  test('is free again when the stack was removed', () => {
    remove('service', 'shop_db');
    expect(shop.deploy([plainDb], { project: 'blog' }).outcome).toBe('succeeded');
  });
});

describe('images from another stack', () => {
  const build = (digit: string) => [
    { id: `sha256:${digit.repeat(64)}`, key: digit.repeat(64), platform: 'linux/amd64' },
  ];
  const staged = (Image: string, images: object) => ({
    spec: { ...service('web', Image).spec, Name: 'staging_web' },
    images,
  });
  const from = { stack: 'staging', services: ['shop_web'] };

  test('are the builds of its last good release, also under a name that the service already has', () => {
    shop.deploy([{ ...service('web', 'app:latest'), images: build('1') }]);
    shop.deployOther('staging', [staged('app:latest', build('2'))]);
    shop.deployOther('staging', [staged('broken', build('3'))], { timeoutMs: 10_000 });
    const source = promotedSpecs(shop.store, 'shop', from).get('shop_web');
    shop.deploy([withExactImage(service('web', 'ignored'), source as never)]);
    expect(shop.service('web').spec.TaskTemplate.ContainerSpec).toMatchObject({
      Image: 'app:latest',
      LocalImages: build('2'),
    });
  });

  test('need a good release with a namesake', () => {
    expect(() => promotedSpecs(shop.store, 'shop', from)).toThrow(
      'stack staging has no good release',
    );
    shop.deployOther('staging', [staged('app:1', [])]);
    expect(() => promotedSpecs(shop.store, 'shop', { ...from, services: ['shop_api'] })).toThrow(
      'release 1 of staging has no service staging_api',
    );
  });
});
