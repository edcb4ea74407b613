// What a key with `ship:shop` can change, and what it cannot.

import { beforeEach, describe, expect, test } from '@jest/globals';
import { withoutOtherStacks } from '../../../../domain/releases/other-stacks.ts';
import { currentOf, originOf } from '../../../../domain/releases/history.ts';
import { range } from '../../../support/tier.ts';
import { asJob, asKey, marked, markedService, pinned, ShippingShop } from './shipping.ts';
import { file, service, withFiles } from './world.ts';

let shop: ShippingShop;
beforeEach(() => {
  shop = new ShippingShop();
});

const db = (container = {}) => service('db', 'postgres:1', container);
const web = (image = 'app:1', Labels = {}, container = {}) =>
  markedService('web', image, Labels, container);
const migrate = (image = 'app:1') => markedService('migrate', image, {}, {}, asJob);
function migrateOnce(image: string) {
  const { spec } = migrate(image);
  const RestartPolicy = { Condition: 'none' };
  return { spec: { ...spec, TaskTemplate: { ...spec.TaskTemplate, RestartPolicy } } };
}
const afterMigration = { 'natswarm.update.before': 'migrate' };
function setVariable(name: string): void {
  const { id, spec } = shop.service(name);
  const ContainerSpec = { ...spec.TaskTemplate.ContainerSpec, Env: ['A=1'] };
  shop.world.request(id, { task: { ContainerSpec } });
}
const variablesOf = (name: string): unknown =>
  shop.service(name).spec.TaskTemplate.ContainerSpec.Env;

describe('ship', () => {
  test('gives the marked services of the repository the image, and runs their job', () => {
    shop.deploy([web('app:1', afterMigration), migrate(), db()]);
    const [database, runs] = [shop.service('db'), shop.taskIds('migrate')];
    expect(shop.ship('app:2')).toMatchObject({
      number: 2,
      outcome: 'succeeded',
      sender: 'client ci',
    });
    expect(shop.running()).toEqual([pinned('app:2'), 'postgres:1']);
    expect(shop.image('migrate')).toBe('app:2');
    expect(shop.taskIds('migrate').filter((id) => !runs.includes(id))).toHaveLength(1);
    expect(shop.service('db')).toBe(database);
  });

  test('of the image that runs adds no release, and runs no job', () => {
    shop.deploy([web(), migrate()]);
    const runs = shop.taskIds('migrate');
    expect(shop.ship('app:1')).toMatchObject({ number: 1, isRepeat: true, outcome: 'succeeded' });
    expect(shop.taskIds('migrate')).toEqual(runs);
  });

  test.each([
    ['another repository', 'evil/app:2', 'shop_web can get images only from app'],
    ['a repository with the same prefix', 'app/x:2', 'only from app'],
    ['another registry', 'ghcr.io/library/app:2', 'only from app'],
    [
      'an unmarked service',
      'db=postgres:2',
      'only these services of shop have the label natswarm.ship: shop_web',
    ],
    ['the image of an unmarked service', 'postgres:2', 'only from app'],
    ['a service of a stack with a longer name', 'shop_pr_web=app:2', 'only these services of shop'],
    ['shell syntax', 'app:$(id)', 'not a valid reference'],
  ])('is refused for %s', (_, word, text) => {
    shop.deploy([web(), db()]);
    shop.deployOther('shop_pr', [{ spec: { ...web().spec, Name: 'shop_pr_web' } }]);
    expect(() => shop.beginShip(word)).toThrow(text);
    expect(shop.history()).toEqual(['1 succeeded']);
  });

  test('needs SERVICE=IMAGE if one repository has several programs', () => {
    shop.deploy([web('app:web-1'), markedService('worker', 'app:worker-1')]);
    expect(() => shop.beginShip('app:web-2')).toThrow('name each as SERVICE=IMAGE');
    shop.ship('web=app:web-2');
    expect([shop.image('web'), shop.image('worker')]).toEqual(['app:web-2', 'app:worker-1']);
  });

  test('is refused while the pre-update job would keep the old code', () => {
    shop.deploy([web('app:1', afterMigration), service('migrate', pinned('app:1'), {}, asJob)]);
    expect(() => shop.beginShip('app:2')).toThrow(
      'the pre-update job of shop_web would keep its old image',
    );
  });

  test('keeps the version of a secret that was rotated without a restart', () => {
    const files = { secrets: [file('key', 'old')], configs: [file('page', 'page')] };
    shop.deploy([web('app:1', {}, withFiles)], files);
    shop.world.send('secret.renew', { spec: file('key', 'new'), noRoll: true });
    shop.ship('app:2');
    expect(shop.running()).toEqual([`${pinned('app:2')} old page`]);
    shop.finish(shop.begin('rollback'));
    expect(shop.running()).toEqual([`${pinned('app:1')} old page`]);
  });

  test('that fails restores only its images, and keeps what an administrator has changed meanwhile', () => {
    shop.deploy([web(), db()]);
    const id = shop.beginShip('app:bad');
    shop.step();
    for (const name of ['web', 'db']) setVariable(name);
    expect(shop.finish(id).outcome).toBe('rolled-back');
    expect(shop.running()).toEqual([pinned('app:1'), 'postgres:1']);
    expect([variablesOf('web'), variablesOf('db')]).toEqual([['A=1'], ['A=1']]);
    expect(shop.service('web').spec.DeployedImage).toBeUndefined();
  });

  test.each([
    ['service', service('report', 'broken')],
    ['job', service('report', 'broken', {}, asJob)],
  ])('is not rolled back because of an unmarked %s that was broken before', (_, broken) => {
    shop.deploy([web(), broken]);
    for (const _ of range(0, 30)) shop.step(5_000);
    expect(shop.ship('app:2').failure).toMatchObject({ isExcused: true });
    expect(shop.running()).toEqual([pinned('app:2')]);
  });

  test('waits for an administrator’s detached release, and release.wait agrees', () => {
    shop.deploy([web()]);
    shop.submit([web(), service('slow', 'broken')], { detach: true, timeoutMs: 600_000 });
    for (const _ of range(0, 20)) shop.step(5_000);
    for (const verb of ['restart', 'rollback'] as const)
      expect(() => shop.begin(verb)).toThrow('is busy');
    expect(() => shop.beginShip('app:2')).toThrow('is busy: release 2');
    const wait = (isShip: boolean) =>
      shop.world.send('release.wait', { id: 'shop', key: 'k', isShip });
    expect(wait(true)).toMatchObject({ release: 2 });
    expect(wait(false)).not.toHaveProperty('release');
  });

  test('is not rolled back because of another service whose update has just failed', () => {
    shop.deploy([web(), markedService('api', 'api:1')]);
    shop.deploy([web('app:bad'), markedService('api', 'api:1')]);
    shop.finish(shop.begin('restart', { names: ['web'] }));
    expect(shop.ship('api:2').failure).toMatchObject({ isExcused: true });
    expect(shop.image('api')).toBe('api:2');
  });

  test('runs its own migration, although that of a ship that was rolled back still runs', () => {
    const onlyBeforeUpdates = (image: string) =>
      markedService('migrate', image, { 'natswarm.schedule': 'never' }, {}, asJob);
    shop.deploy([web('app:1', afterMigration), onlyBeforeUpdates('app:1')]);
    const usual = shop.world.fate;
    shop.world.fate = (task) =>
      task.serviceName === 'shop_migrate' && task.spec.ContainerSpec.Image.includes(':slow')
        ? { runsMs: 40_000, ends: 'complete' }
        : usual(task);
    shop.beginShip('app:slow');
    for (const _ of range(0, 5)) shop.step();
    shop.finish(shop.begin('rollback'));
    expect(shop.ship('app:2').outcome).toBe('succeeded');
    const runs = [...shop.store.tasksOfService(shop.service('migrate').id)];
    expect(runs.map(({ spec, status }) => [spec.ContainerSpec.Image, status.state])).toContainEqual(
      [pinned('app:2'), 'complete'],
    );
  });

  test('--from takes the namesake’s image with its builds, and records that commit', () => {
    shop.deploy([web(), db()], { commit: 'aaa' });
    const images = [
      { id: `sha256:${'1'.repeat(64)}`, key: '2'.repeat(64), platform: 'linux/amd64' },
    ];
    const named = (name: string, Image: string) => ({
      spec: { ...service(name, Image).spec, Name: `staging_${name}` },
      images,
    });
    shop.deployOther('staging', [named('web', 'staging-web:1f'), named('db', 'postgres:2')], {
      commit: 'bbb',
    });
    const release = shop.finish(shop.begin('ship', { from: 'staging' }));
    expect(release).toMatchObject({
      outcome: 'succeeded',
      commit: 'bbb',
      origin: { commit: 'aaa' },
    });
    expect(shop.service('web').spec.TaskTemplate.ContainerSpec).toMatchObject({
      Image: 'staging-web:1f',
      LocalImages: images,
    });
    expect(shop.image('db')).toBe('postgres:1');
    // The repository stays that of the administrator's deploy.
    expect(() => shop.beginShip('staging-web:2')).toThrow('only from app');
    expect(() => shop.begin('ship', { from: 'blog' })).toThrow('needs the permission "view:blog"');
  });

  test('the commit of the last full deploy outlives the kept releases, and follows a repeated deploy', () => {
    shop.deploy([web()], { commit: 'aaa' });
    shop.deploy([web()], { commit: 'bbb' });
    for (const n of range(2, 14)) shop.ship(`app:${n}`);
    expect(shop.history()).not.toContain('1 succeeded');
    expect(originOf(currentOf(shop.store, 'shop'))).toEqual({ commit: 'bbb' });
  });
});

describe('during the fetch', () => {
  beforeEach(() => {
    shop.deploy([web()]);
    shop.beginShip('app:2');
  });

  test('an administrator’s change survives', () => {
    setVariable('web');
    shop.resume();
    expect([shop.image('web'), variablesOf('web')]).toEqual(['app:2', ['A=1']]);
  });

  test('the key is revoked, although another one gets its name', () => {
    shop.world.send('client.remove', { id: shop.keyId });
    expect(() => shop.resume()).toThrow('client ci was removed');
    shop.createKey();
    expect(() => shop.resume()).toThrow('client ci was removed');
  });

  test('the label is removed', () => {
    shop.world.request(shop.service('web').id, { Labels: { 'natswarm.ship': 'false' } });
    expect(() => shop.resume()).toThrow('has no service with the label natswarm.ship');
  });
});

describe('rollback', () => {
  test('restores the images, and nothing else of that release', () => {
    shop.deploy([web(), migrate(), db(), service('old', 'old')]);
    shop.deploy(
      [
        web('app:2', {}, { Env: ['A=1'] }),
        migrate('app:2'),
        service('db', 'postgres:2'),
        service('new', 'new'),
      ],
      { prune: true },
    );
    const runs = shop.taskIds('migrate');
    expect(shop.finish(shop.begin('rollback'))).toMatchObject({
      restores: 1,
      outcome: 'succeeded',
    });
    expect(shop.running()).toEqual([pinned('app:1'), 'new', 'postgres:2']);
    expect([shop.image('migrate'), variablesOf('web')]).toEqual(['app:1', ['A=1']]);
    expect(shop.taskIds('migrate')).toEqual(runs);
  });

  test.each([
    ['was not marked', service('web', pinned('app:1'))],
    ['had another repository', web('other:1')],
  ])('leaves a service that %s then', (_, earlier) => {
    shop.deploy([earlier]);
    shop.deploy([web('app:2')]);
    for (const to of [undefined, 1])
      expect(() => shop.begin('rollback', { to })).toThrow(
        'release 1 has no other image that a key may restore',
      );
  });

  test('a second one does not bring the bad image back, unless it has its number', () => {
    shop.deploy([web()]);
    shop.ship('app:2');
    for (const _ of range(0, 2)) shop.finish(shop.begin('rollback'));
    expect([shop.image('web'), shop.history().length]).toEqual(['app:1', 3]);
    shop.finish(shop.begin('rollback', { to: 2 }));
    expect(shop.image('web')).toBe('app:2');
  });

  test('after a deploy that changed no image names the release that has another one', () => {
    shop.deploy([web()]);
    shop.ship('app:2');
    shop.deploy([web('app:1', {}, { Env: ['A=1'] })], { shipped: 'keep' });
    expect(() => shop.begin('rollback')).toThrow('the last one that has is release 1');
  });

  test('does not wait for canaries', () => {
    const canary = { 'natswarm.update.canary': '1', 'natswarm.update.canary.wait': '5m' };
    const twice = { Mode: { Replicated: { Replicas: 2 } } };
    shop.deploy([markedService('web', 'app:1', canary, {}, twice)]);
    shop.deploy([markedService('web', 'app:2', canary, {}, twice)], { timeoutMs: 600_000 });
    expect(shop.finish(shop.begin('rollback')).outcome).toBe('succeeded');
    expect(shop.running()).toEqual([pinned('app:1'), pinned('app:1')]);
  });

  test('changes nothing after a ship whose image was missing', () => {
    shop.deploy([web()]);
    shop.ship('app:2');
    const services = [{ spec: { Name: 'shop_web' }, imageError: 'app:typo: missing' }];
    const id = shop.begin('ship', { images: [{ image: 'app:typo' }], services });
    expect(shop.finish(id)).toMatchObject({ outcome: 'failed', isUnapplied: true });
    expect(shop.finish(shop.begin('rollback')).outcome).toBe('succeeded');
    expect(shop.image('web')).toBe('app:2');
  });

  test('takes the place of a ship, and overtakes waiting ships but no administrator’s deploy', () => {
    shop.deploy([web()]);
    const id = shop.beginShip('app:2');
    shop.step();
    const wait = (key: string) =>
      shop.world.send('release.wait', { id: 'shop', key, isShip: key === 'ship' });
    for (const key of ['ship', 'deploy']) wait(key);
    shop.begin('rollback');
    expect(shop.store.get('release', id)?.outcome).toBe('replaced');
    expect(() => wait('ship')).toThrow('has overtaken this deploy');
    expect(wait('deploy')).toMatchObject({ ahead: 0 });
  });
});

describe('restart', () => {
  test('replaces the tasks of marked services, runs no job, and adds no release', () => {
    shop.deploy([web('app:1', afterMigration), migrate(), db()]);
    const before = ['web', 'migrate', 'db'].map((name) => shop.taskIds(name));
    expect(shop.finish(shop.begin('restart'))).toMatchObject({
      isRepeat: true,
      outcome: 'succeeded',
    });
    const added = ['web', 'migrate', 'db'].map(
      (name, i) => shop.taskIds(name).filter((id) => !before[i]?.includes(id)).length,
    );
    expect(added).toEqual([1, 0, 0]);
  });

  test.each([
    ['migrate', 'a restart runs no job'],
    ['db', 'only these services of shop'],
  ])('of %s is refused', (name, text) => {
    shop.deploy([web(), migrate(), db()]);
    expect(() => shop.begin('restart', { names: [name] })).toThrow(text);
  });

  test('does not roll out a version whose migration has failed', () => {
    shop.deploy([web('app:1', afterMigration), migrate()]);
    expect(shop.deploy([web('app:2', afterMigration), migrate('app:bad')]).outcome).toBe('failed');
    expect(() => shop.begin('restart')).toThrow('has not passed its pre-update job');
  });
});

describe('after a deploy whose migration has failed', () => {
  const failingMigration = migrateOnce('app:bad');
  /** Returns the image and the variables of each task that the service has ever been given. */
  function watchVersions(): ReadonlySet<string> {
    const [versions, usual] = [new Set<string>(), shop.world.fate];
    shop.world.fate = (task) => {
      const { Image, Env = [] } = task.spec.ContainerSpec;
      if (task.serviceName === 'shop_web') versions.add([Image.split('@')[0], ...Env].join(' '));
      return usual(task);
    };
    return versions;
  }
  function failDeploy(container = {}): ReadonlySet<string> {
    shop.deploy([web('app:1', afterMigration), migrateOnce('app:1')]);
    const failed = shop.deploy([web('app:2', afterMigration, container), failingMigration]);
    expect(failed.outcome).toBe('failed');
    return watchVersions();
  }
  const otherThanFirst = (versions: ReadonlySet<string>): readonly string[] =>
    [...versions].filter((one) => one !== 'app:1');

  test('a failed ship does not roll it out, and the next ship needs no names', () => {
    const versions = failDeploy();
    expect(shop.ship('app:bad-3').outcome).toBe('rolled-back');
    expect([otherThanFirst(versions), shop.running()]).toEqual([[], [pinned('app:1')]]);
    expect(shop.ship('app:4').outcome).toBe('succeeded');
    expect([shop.running(), shop.image('migrate')]).toEqual([[pinned('app:4')], 'app:4']);
  });

  test('a ship of the same image runs the migration again, and rolls back if it still fails', () => {
    shop.deploy([web('app:1', afterMigration), migrateOnce('app:1')]);
    const versions = watchVersions();
    const usual = shop.world.fate;
    shop.world.fate = (task) =>
      task.serviceName === 'shop_migrate' ? { runsMs: 2_000, ends: 'failed' } : usual(task);
    const deploySecond = () => shop.deploy([web('app:2', afterMigration), migrateOnce('app:2')]);
    deploySecond();
    expect(shop.ship('app:2').outcome).toBe('rolled-back');
    expect([otherThanFirst(versions), shop.running()]).toEqual([[], [pinned('app:1')]]);
    expect(deploySecond().outcome).toBe('failed');
    shop.world.fate = usual;
    expect(shop.ship('app:2').outcome).toBe('succeeded');
    expect(shop.running()).toEqual([pinned('app:2')]);
  });

  test('and a failed ship, the administrator can deploy that image again', () => {
    failDeploy();
    shop.ship('app:bad-3');
    const fixed = [web('app:2', afterMigration), migrateOnce('app:2')];
    expect(shop.deploy(fixed).outcome).toBe('succeeded');
  });

  test('a key cannot bring along a variable that was held back', () => {
    failDeploy({ Env: ['A=1'] });
    for (const verb of [() => shop.beginShip('app:3'), () => shop.begin('rollback')])
      expect(verb).toThrow('and changes more than the image');
    shop.finish(shop.world.send('release.rollback', { id: 'shop', timeoutMs: 60_000 }).id);
    expect(shop.ship('app:3').outcome).toBe('succeeded');
  });

  test('a ship that passes its migration and then fails returns to the image that ran', () => {
    const versions = failDeploy();
    expect(shop.ship('web=app:bad', 'migrate=app:3').outcome).toBe('rolled-back');
    expect([otherThanFirst(versions), shop.running()]).toEqual([['app:bad'], [pinned('app:1')]]);
  });

  test.each([
    ['another image', web('app:3', afterMigration)],
    ['another label', web('app:2', { ...afterMigration, team: 'shop' })],
  ])('the rollback of a failed deploy with %s does not roll it out', (_, next) => {
    const versions = failDeploy();
    const release = shop.deploy([next, failingMigration], { rollbackOnFailure: true });
    expect(release.outcome).toBe('rolled-back');
    expect([otherThanFirst(versions), shop.running()]).toEqual([[], [pinned('app:1')]]);
  });

  test('the rollback of a deploy without that service leaves its spec', () => {
    failDeploy();
    shop.deploy([service('report', 'broken')], { rollbackOnFailure: true });
    expect([shop.image('web'), shop.running()]).toEqual(['app:2', [pinned('app:1')]]);
  });

  test('a key’s rollback runs no job', () => {
    failDeploy();
    const runs = shop.taskIds('migrate');
    expect(shop.finish(shop.begin('rollback')).outcome).toBe('succeeded');
    expect([shop.running(), shop.taskIds('migrate')]).toEqual([[pinned('app:1')], runs]);
  });
});

test('a ship is accepted while an administrator’s variable is on its way through the gates', () => {
  shop.deploy([web('app:1', afterMigration), migrateOnce('app:1')]);
  setVariable('web');
  shop.step();
  expect(shop.ship('app:2').outcome).toBe('succeeded');
  expect([shop.running(), variablesOf('web')]).toEqual([[pinned('app:2')], ['A=1']]);
});

test('a variable that an administrator sets during a failing ship must still pass the job', () => {
  shop.deploy([web('app:1', afterMigration), migrateOnce('app:1')]);
  const id = shop.beginShip('app:bad');
  shop.step();
  setVariable('web');
  const runs = shop.taskIds('migrate');
  expect(shop.finish(id).outcome).toBe('rolled-back');
  const last = shop.store.task(shop.taskIds('migrate').at(-1) ?? '');
  expect(runs).not.toContain(last?.id);
  expect(last?.spec.ContainerSpec.Image).toBe(pinned('app:1'));
  expect([shop.running(), variablesOf('web')]).toEqual([[pinned('app:1')], ['A=1']]);
});

test('the rollback of a deploy that only scales does not skip the canaries of an earlier update', () => {
  const canary = { 'natswarm.update.canary': '1', 'natswarm.update.canary.wait': '1h' };
  const sized = (image: string, Replicas: number) =>
    markedService('web', image, canary, {}, { Mode: { Replicated: { Replicas } } });
  shop.deploy([sized('app:1', 2)]);
  shop.deploy([sized('app:2', 2)]);
  shop.deploy([sized('app:2', 3)], { rollbackOnFailure: true });
  expect(shop.running()).toEqual([pinned('app:1'), pinned('app:2')]);
});

test('a deploy of the image that was shipped from another repository allows that repository', () => {
  shop.deploy([web('old/app:1')]);
  const { spec } = web('new/app:2');
  shop.deployOther('staging', [{ spec: { ...spec, Name: 'staging_web' } }]);
  shop.finish(shop.begin('ship', { from: 'staging' }));
  shop.deploy([web('new/app:2')]);
  expect(() => shop.beginShip('old/app:3')).toThrow('only from new/app');
  expect(shop.ship('new/app:3').outcome).toBe('succeeded');
});

test.each(['ship', 'rollback', 'restart'] as const)('%s is refused for another stack', (verb) => {
  const body = { id: 'staging', images: [{ image: 'app:2' }] };
  expect(() => shop.world.send(`stack.${verb}`, body, asKey)).toThrow(
    'needs the permission "ship:staging"',
  );
});

describe('a deploy after a ship', () => {
  beforeEach(() => {
    shop.deploy([web()]);
    shop.ship('app:2');
    shop.ship('app:3');
  });

  test.each([
    ['the last full deploy', pinned('app:1')],
    ['a kept release', pinned('app:2')],
    ['the last full deploy, by its tag', 'app:1'],
  ])('is refused with the image of %s', (_, Image) => {
    const stale = service('web', Image, {}, { Labels: marked });
    expect(() => shop.submit([stale])).toThrow(
      /shop_web: .*shipped image app:3 .*--keep-shipped, or with --replace-shipped/,
    );
  });

  test('keeps the shipped image and applies the rest, any number of times', () => {
    for (const _ of range(0, 2))
      shop.deploy([web('app:1', {}, { Env: ['A=1'] })], { shipped: 'keep' });
    expect([shop.image('web'), variablesOf('web')]).toEqual(['app:3', ['A=1']]);
    expect(() => shop.submit([web()])).toThrow('--keep-shipped');
  });

  test.each([
    ['app:1', { shipped: 'replace' }],
    ['app:4', {}],
  ])('replaces it with %s, given %j, and then deploys are as without a ship', (image, flags) => {
    shop.deploy([web(image)], flags);
    expect(shop.image('web')).toBe(image);
    expect(shop.deploy([web('app:2')]).outcome).toBe('succeeded');
  });

  test('is still refused after the service was scaled', () => {
    shop.world.request(shop.service('web').id, { Mode: { Replicated: { Replicas: 2 } } });
    expect(() => shop.submit([web()])).toThrow('--keep-shipped');
  });

  test('is still refused after an administrator’s hotfix', () => {
    shop.world.request(shop.service('web').id, { image: pinned('app:5') });
    expect(() => shop.submit([web()])).toThrow('shipped image app:5');
  });

  test('says which images it keeps, and warns of a new service with the stale tag', () => {
    const services = [web(), markedService('worker', 'app:1')];
    expect(
      shop.world.send('release.submit', { id: 'shop', services, shipped: 'keep' }).warnings,
    ).toEqual([
      'shop_web keeps the shipped image app:3 in place of app:1',
      expect.stringMatching(
        /^Warning: shop_worker runs app:1, but shop_web runs app:3.*shop_worker=app:3$/,
      ),
    ]);
  });

  test('is refused from docker stack deploy too', () => {
    const { id, meta } = shop.service('web');
    const spec = { ...web().spec, Labels: shop.service('web').spec.Labels };
    const body = { id, version: meta.version, spec, byStackDeploy: true };
    expect(() => shop.world.send('service.update', body)).toThrow('--keep-shipped');
  });

  test('an administrator’s rollback is exempt', () => {
    expect(shop.rollBack(1).outcome).toBe('succeeded');
    expect(shop.image('web')).toBe('app:1');
  });
});

test('a status names no service of another stack', () => {
  shop.deploy([web()]);
  shop.deployOther('blog', [{ spec: { ...db().spec, Name: 'blog_db' } }]);
  const status = (Text: string) => ({ Services: [{ Name: 'shop_web', Text }], Errors: [Text] });
  expect(withoutOtherStacks(shop.store, 'shop', status('shop_web waits for blog_db.1'))).toEqual(
    status('shop_web waits for [another service].1'),
  );
});
