// Releases of a stack whose unchanged service `api` was short of replicas before they began.

import { beforeEach, describe, expect, test } from '@jest/globals';
import { releaseView } from '../../../../api/view/release.ts';
import { releaseNote } from '../../../../dashboard/model/words.ts';
import type { Release } from '../../../../domain/model/release.ts';
import { releaseProblems } from '../../../../domain/monitoring/problems/releases.ts';
import { currentOf, isGood } from '../../../../domain/releases/history.ts';
import { isFaulty } from '../../../../domain/releases/review.ts';
import { checkReleases } from '../../../sim/check/releases.ts';
import { range } from '../../../support/tier.ts';
import { type Fate, replicas } from '../orchestration/planners/world.ts';
import { http } from '../proxy/world.ts';
import { service, Shop } from './world.ts';

let shop: Shop;
let api: object;

function placed(name: string, Image: string, Placement: object, spec: object = {}, task = {}) {
  const TaskTemplate = { ContainerSpec: { Image }, Placement, ...task };
  return service(name, Image, {}, { TaskTemplate, ...spec });
}

const onLastNode = { Constraints: ['node.id==n4'] };
const onePerNode = { Constraints: ['node.id!=n1'], MaxReplicas: 1 };
const spread = (image = 'api:1') => placed('api', image, onePerNode, replicas(3));
const web = (image: string, spec: object = {}) =>
  placed('web', image, { Constraints: ['node.id==n1'] }, spec);
const undoing = { rollbackOnFailure: true };

const deploy = (image: string, flags: object = {}): Release =>
  shop.deploy([web(image), api], { timeoutMs: 20_000, ...flags });
const imageOf = (name: string): string => shop.service(name).spec.TaskTemplate.ContainerSpec.Image;
const isKept = ({ outcome, failure, undone }: Release): boolean =>
  outcome === 'failed' && failure?.isExcused === true && undone === undefined;

function pass(seconds: number): void {
  for (const _ of range(0, seconds / 5)) shop.step(5_000);
}

function rollBack(): readonly string[] {
  const { id, warnings = [] } = shop.world.send('release.rollback', {
    id: 'shop',
    timeoutMs: 10_000,
  });
  shop.finish(id);
  return warnings;
}

function mistypeAndRollBack(): void {
  expect(deploy('missing:1')).toMatchObject({ isUnapplied: true });
  rollBack();
}

function spoil(image: string, fate: Fate = { runsMs: 2_000, ends: 'failed' }): void {
  const usual = shop.world.fate;
  shop.world.fate = (task) => (task.spec.ContainerSpec.Image === image ? fate : usual(task));
}

function loseNode(): void {
  shop.world.lose('n4');
  pass(60);
}

beforeEach(() => {
  shop = new Shop();
  for (const id of ['n3', 'n4']) shop.world.addNode(id);
  shop.world.onApplied = (applied) => checkReleases({ applied, store: shop.store });
  api = spread();
});

const global = { Mode: { Global: {} } };
const once = { RestartPolicy: { Condition: 'none' } };

describe.each([
  ['has an unscheduled replica', spread(), loseNode],
  ['is pinned to a dead node', placed('api', 'api:1', onLastNode), loseNode],
  ['is global, and its only node is dead', placed('api', 'api:1', onLastNode, global), loseNode],
  [
    'is global, and all its nodes are dead',
    placed('api', 'api:1', { Constraints: ['node.id!=n1'] }, global),
    () => (shop.world.lose('n2', 'n3', 'n4'), pass(300)),
  ],
  [
    'is on a node within its grace period',
    placed('api', 'api:1', onLastNode),
    () => (shop.world.grace('2h'), loseNode()),
  ],
])('if an unchanged service %s', (_, given, fault) => {
  beforeEach(() => {
    api = given;
    for (const image of ['web:0', 'web:1']) deploy(image);
    fault();
  });

  test('a fix stays, also after a wrong tag and after an unchanged deploy with their rollbacks', () => {
    const release = deploy('web:2', undoing);
    expect([imageOf('web'), isKept(release)]).toEqual(['web:2', true]);
    mistypeAndRollBack();
    expect(imageOf('web')).toBe('web:2');
    expect(deploy('web:2').outcome).toBe('failed');
    rollBack();
    expect(imageOf('web')).toBe('web:2');
  });

  test('the rollback after an unchanged deploy is empty', () => {
    expect(deploy('web:1').outcome).toBe('failed');
    expect(rollBack()[0]).toContain('stays as it is');
    expect(imageOf('web')).toBe('web:1');
  });
});

describe('with a replica of an unchanged service lost', () => {
  beforeEach(() => {
    shop.deploy([web('web:1'), api, service('old', 'old:1')]);
    loseNode();
  });

  test('a release waits until its timeout, prunes, and succeeds when the node returns', () => {
    const id = shop.submit([web('web:2'), api], { ...undoing, prune: true });
    pass(55);
    shop.world.changeLeader();
    expect([shop.history()[1], shop.service('old') !== undefined]).toEqual(['2 running', true]);
    expect([isKept(shop.finish(id)), shop.service('old')]).toEqual([true, undefined]);
    shop.world.back('n4');
    pass(20);
    expect(shop.history()[1]).toBe('2 succeeded');
    expect(shop.store.get('release', id)?.failure).toBeUndefined();
  });

  test('a release succeeds if the node returns in time', () => {
    const id = shop.submit([web('web:2'), api], undoing);
    pass(30);
    shop.world.back('n4');
    expect(shop.finish(id).outcome).toBe('succeeded');
  });

  test('the history and the alert say that the changes were kept, and advise no rollback', () => {
    const release = deploy('web:2', undoing);
    expect(releaseNote(releaseView(release))).toMatch(/^changes kept; shop_api/);
    const why = releaseProblems(shop.store, shop.world.now)[0]?.why;
    expect(why).toContain('were kept');
    expect(why).not.toContain('rollback');
  });

  test.each([
    ['crashes after 8 s', { runsMs: 8_000, ends: 'failed' }],
    ['crashes just after the timeout', { runsMs: 62_000, ends: 'failed' }],
    ['does not start', { fails: 'starting' }],
  ] as const)('a changed service that %s is rolled back', (_, fate) => {
    spoil('web:2', fate);
    const { outcome } = deploy('web:2', { ...undoing, timeoutMs: 60_000 });
    expect([outcome, imageOf('web')]).toEqual(['rolled-back', 'web:1']);
  });

  test.each([
    ['loses its other nodes', () => shop.world.lose('n2', 'n3')],
    ['begins to crash', () => spoil('api:1')],
  ])('a release is rolled back if that service %s', (_, worsen) => {
    const id = shop.submit([web('web:2'), api], undoing);
    pass(10);
    worsen();
    expect([shop.finish(id).undone !== undefined, imageOf('web')]).toEqual([true, 'web:1']);
  });

  test.each([
    ['image', spread('api:2')],
    ['scale', placed('api', 'api:1', onePerNode, replicas(4))],
  ])('a release that changes that service’s %s is rolled back', (_, changed) => {
    shop.deploy([web('web:2'), changed], undoing);
    expect(imageOf('web')).toBe('web:1');
  });

  test('a fix that replaces a waiting release stays', () => {
    shop.submit([web('web:2'), api], undoing);
    pass(20);
    expect(isKept(deploy('web:3', { ...undoing, replace: true }))).toBe(true);
  });

  test('the rollback of a release that has replaced another does not wait for that service', () => {
    shop.submit([web('web:2'), api], undoing);
    pass(5);
    const release = deploy('broken:3', { ...undoing, replace: true });
    expect([release.outcome, imageOf('web')]).toEqual(['rolled-back', 'web:1']);
    expect(shop.world.now - release.meta.createdAt).toBeLessThan(60_000);
  });

  test('a service that the replaced release has changed is not excused', () => {
    api = spread('crashing:2');
    shop.submit([web('web:2'), api], undoing);
    pass(5);
    deploy('web:3', { ...undoing, replace: true });
    expect([imageOf('web'), imageOf('api')]).toEqual(['web:1', 'api:1']);
  });

  test('a later failed deploy returns to the kept fix, by itself or by a rollback', () => {
    deploy('web:2', undoing);
    deploy('broken:3', undoing);
    expect([imageOf('web'), currentOf(shop.store, 'shop')?.number]).toEqual(['web:2', 2]);
    for (const n of range(4, 16)) deploy(`broken:${n}`);
    rollBack();
    expect(imageOf('web')).toBe('web:2');
  });

  test('a rollback undoes the kept changes with a warning, and is not faulty itself', () => {
    deploy('web:2', undoing);
    expect(rollBack()).toEqual([expect.stringContaining('undoes the changes that it kept')]);
    expect(isKept(currentOf(shop.store, 'shop') as Release)).toBe(true);
    mistypeAndRollBack();
    expect(imageOf('web')).toBe('web:1');
  });

  test('a kept fix that enters a restart loop later is faulty', () => {
    deploy('web:2', undoing);
    spoil('web:2');
    pass(40);
    mistypeAndRollBack();
    expect(imageOf('web')).toBe('web:1');
  });
});

test.each([
  ['before', 'web:2', 1_000],
  ['after', 'web:1', 4_000],
])('if a node fell silent just %s a release began, %s runs afterwards', (_, image, declaredMs) => {
  api = placed('api', 'api:1', onLastNode);
  deploy('web:1');
  const id = shop.submit([web('web:2'), api], undoing);
  shop.step(declaredMs);
  shop.world.lose('n3', 'n4');
  shop.finish(id);
  expect(imageOf('web')).toBe(image);
});

test('a fix stays beside an unchanged service that was already crashing, and is not faulty', () => {
  deploy('web:1');
  spoil('api:1');
  pass(40);
  expect(isKept(deploy('web:2', undoing))).toBe(true);
  pass(20);
  expect(isFaulty(shop.store, currentOf(shop.store, 'shop') as Release, shop.world.now)).toBe(
    false,
  );
  mistypeAndRollBack();
  expect(imageOf('web')).toBe('web:2');
});

test.each([
  ['exits by design', 'complete'],
  ['has crashed once', 'failed'],
] as const)('a service that %s is not excused during its restart delay', (_, ends) => {
  api = placed('api', 'api:1', onLastNode);
  deploy('web:1');
  spoil('api:1', { runsMs: 30_000, ends });
  const isRunning = (): boolean =>
    [...shop.store.tasksOfService(shop.service('api').id)].some(
      ({ status }) => status.state === 'running',
    );
  while (isRunning()) shop.step(1_000);
  const id = shop.submit([web('web:2'), api], undoing);
  spoil('api:1');
  shop.finish(id);
  expect(imageOf('web')).toBe('web:1');
});

test.each([
  ['api:1', 'web:3'],
  ['api:2', 'web:1'],
])(
  'if %s crashes, a rollback after a kept fix and a failed deploy returns to %s',
  (crashing, image) => {
    deploy('web:1');
    api = spread(crashing);
    deploy('web:2');
    spoil(crashing);
    pass(40);
    expect(isKept(deploy('web:3', undoing))).toBe(true);
    pass(20);
    deploy('broken:4');
    rollBack();
    expect([imageOf('web'), imageOf('api')]).toEqual([image, 'api:1']);
  },
);

test('the rollback after an unchanged deploy goes back if a service crashes', () => {
  for (const image of ['web:1', 'web:2']) deploy(image);
  loseNode();
  spoil('web:2');
  pass(20);
  deploy('web:2');
  rollBack();
  expect(imageOf('web')).toBe('web:1');
});

test('a release does not wait for its timeout if the short service has failed for good', () => {
  api = placed('api', 'api:1', onLastNode, {}, once);
  deploy('web:1');
  spoil('api:1');
  pass(10);
  const release = deploy('web:2', { ...undoing, timeoutMs: 600_000 });
  expect(isKept(release)).toBe(true);
  expect(shop.world.now - release.meta.createdAt).toBeLessThan(20_000);
});

test('a broken version does not become good by being deployed again beside a fix', () => {
  deploy('web:1');
  api = spread('broken:2');
  deploy('web:1');
  expect(deploy('web:2', undoing).failure).toMatchObject({ isExcused: true, isUnproven: true });
  expect(imageOf('web')).toBe('web:2');
  deploy('broken:3');
  rollBack();
  expect(imageOf('api')).toBe('api:1');
});

describe('after a release whose change of web has crashed the unchanged api', () => {
  beforeEach(() => {
    deploy('web:1');
    const usual = shop.world.fate;
    shop.world.fate = (task) =>
      task.serviceName === 'shop_api' && imageOf('web').startsWith('incompatible')
        ? { runsMs: 1_000, ends: 'failed' }
        : usual(task);
    expect(deploy('incompatible:2').outcome).toBe('failed');
  });

  test('fixes that fail too keep their changes, but a rollback returns to the release before them all', () => {
    const fixes = range(3, 15).map((n) => deploy(`incompatible:${n}`));
    expect(fixes.filter((fix) => !isKept(fix) || isGood(fix))).toEqual([]);
    expect(shop.history()[0]).toBe('1 succeeded');
    expect([shop.rollBack().outcome, imageOf('web')]).toEqual(['succeeded', 'web:1']);
  });

  test('a fix that fails is not good either if api also has a replica on a lost node', () => {
    shop.world.grace('2h');
    loseNode();
    const fix = deploy('incompatible:3');
    expect([isKept(fix), isGood(fix)]).toEqual([true, false]);
  });

  test('a fix that fails is not good either after an undone release', () => {
    expect(deploy('broken:3', undoing).undone).toBeDefined();
    const fix = deploy('incompatible:4');
    expect([isKept(fix), isGood(fix)]).toEqual([true, false]);
  });

  test('a fix that works is good', () => {
    expect(deploy('web:3', { timeoutMs: 120_000 }).outcome).toBe('succeeded');
  });
});

describe('beside a service that loops for its own reasons', () => {
  beforeEach(() => {
    deploy('web:1');
    spoil('api:1');
    pass(40);
  });

  test.each([
    ['another sound deploy', () => deploy('web:2')],
    ['a wrong tag', () => deploy('missing:2')],
    ['a sound deploy and a failed one', () => (deploy('web:2'), deploy('broken:3'))],
    ['a deploy that was rolled back automatically', () => deploy('broken:2', undoing)],
    ['a deploy that was rolled back by a command', () => (deploy('broken:2'), rollBack())],
    [
      'a deploy that was rolled back together with the one that it replaced',
      () => (
        shop.submit([web('web:2'), api], undoing), deploy('broken:3', { ...undoing, replace: true })
      ),
    ],
  ])('a sound deploy is good after %s', (_, before) => {
    before();
    expect(isGood(deploy('web:4'))).toBe(true);
    deploy('broken:5');
    rollBack();
    expect(imageOf('web')).toBe('web:4');
  });

  test('sound deploys stay good after a detached one was replaced', () => {
    deploy('web:2');
    shop.submit([web('web:3'), api], { detach: true, timeoutMs: 600_000 });
    pass(70);
    shop.world.changeLeader();
    const sound = range(4, 7).map((n) => deploy(`web:${n}`));
    expect([shop.history()[2], sound.every(isGood)]).toEqual(['3 replaced', true]);
    rollBack();
    expect(imageOf('web')).toBe('web:5');
  });
});

test('a service that the last good release excused does not stay so if it has lost more replicas since', () => {
  deploy('web:1');
  loseNode();
  expect(isGood(deploy('web:2'))).toBe(true);
  const incompatible = shop.submit([web('incompatible:3'), api]);
  spoil('api:1');
  shop.finish(incompatible);
  pass(40);
  const fix = deploy('incompatible:4');
  expect([isKept(fix), isGood(fix)]).toEqual([true, false]);
});

test.each([
  ['is unscheduled', loseNode],
  ['is on a node within its grace period', () => (shop.world.grace('2h'), loseNode())],
])('the fix of a failed release is good if the excused replica %s', (_, fault) => {
  api = placed('api', 'api:1', onLastNode);
  deploy('web:1');
  fault();
  deploy('broken:2');
  const fix = deploy('web:3');
  expect([isKept(fix), isGood(fix)]).toEqual([true, true]);
});

test.each([
  ['web', 'cannot be reached', 'web:1'],
  ['api', expect.stringContaining('did not converge'), 'web:2'],
])('only the sites of services that are not excused are judged: %s', (name, what, image) => {
  shop.world.send('proxy.enable', { email: 'ops@example.org', constraints: ['node.id==n1'] });
  // no task of this world listens, so no site responds
  const route = (own: string) => (own === name ? { Labels: http({ host: 'a.test' }) } : {});
  api = placed('api', 'api:1', onLastNode, route('api'));
  shop.deploy([web('web:1', route('web')), api]);
  loseNode();
  const { failure } = shop.deploy([web('web:2', route('web')), api], undoing);
  expect([failure?.what, imageOf('web')]).toEqual([what, image]);
});
