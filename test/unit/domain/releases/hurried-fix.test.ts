// The default rollback after a deploy with a wrong tag, which has changed nothing.

import { beforeEach, expect, test } from '@jest/globals';
import { range } from '../../../support/tier.ts';
import { forever } from '../orchestration/planners/world.ts';
import { service, Shop } from './world.ts';

/** The wrong tag is that of `api`, because only the images of running services are fetched first. */
function stack(Image: string, api = 'api:1'): readonly object[] {
  const on = (node: string, image: string) => ({
    TaskTemplate: {
      ContainerSpec: { Image: image },
      Placement: { Constraints: [`node.id==${node}`] },
    },
  });
  return [service('web', Image, {}, on('n1', Image)), service('api', api, {}, on('n2', api))];
}

let shop: Shop;
beforeEach(() => {
  shop = new Shop();
  shop.deploy(stack('web:1'));
});

function pass(seconds: number): void {
  for (const _ of range(0, seconds)) shop.step();
}

function crashFor(seconds: number): void {
  shop.world.fate = ({ spec }) =>
    spec.ContainerSpec.Image === 'web:2' ? { runsMs: 1_000, ends: 'failed' } : forever;
  pass(seconds);
}

function mistypeAndRollBack() {
  const mistyped = shop.submit(stack('web:3', 'missing:3'), { replace: true });
  expect(shop.store.get('release', mistyped)).toMatchObject({ isUnapplied: true });
  const { id, warnings } = shop.world.send('release.rollback', { id: 'shop', timeoutMs: 30_000 });
  const { outcome } = shop.finish(id);
  return { outcome, warnings, image: shop.service('web').spec.TaskTemplate.ContainerSpec.Image };
}

const restored = { outcome: 'succeeded', image: 'web:1' };

test.each([
  ['has failed', 'broken:2', 20, 'failed'],
  ['has just paused its update', 'broken:2', 1, 'running'],
  ['is unfinished, and has crashed once', 'crashing:2', 4, 'running'],
  ['is unfinished, and runs between two crashes', 'crashing:2', 9, 'running'],
  ['is unfinished, and in a restart loop', 'crashing:2', 40, 'running'],
  ['is about to roll itself back', 'broken:2', 7, 'rolling-back'],
])('it leaves a release that %s', (_, image, seconds, outcome) => {
  shop.submit(stack(image), { rollbackOnFailure: outcome === 'rolling-back' });
  pass(seconds);
  expect(shop.history().at(-1)).toBe(`2 ${outcome}`);
  expect(mistypeAndRollBack()).toMatchObject(restored);
});

test('it leaves a release that is marked for a restart loop', () => {
  shop.deploy(stack('web:2'));
  crashFor(30);
  expect(mistypeAndRollBack()).toMatchObject(restored);
});

test('it keeps a release that has recovered from a restart loop', () => {
  shop.deploy(stack('web:2'));
  crashFor(30);
  shop.world.fate = () => forever;
  pass(30);
  expect(mistypeAndRollBack().image).toBe('web:2');
});

test('it keeps a release that has crashed once after a long run', () => {
  shop.deploy(stack('web:2'));
  shop.step(600_000);
  crashFor(1);
  expect(mistypeAndRollBack().image).toBe('web:2');
});

test('it keeps an unfinished release that runs well', () => {
  shop.submit(stack('web:2'));
  pass(2);
  expect(mistypeAndRollBack()).toMatchObject({ outcome: 'succeeded', image: 'web:2' });
});

test('it keeps a failed release that was mended by hand', () => {
  shop.deploy(stack('broken:2'));
  shop.world.request(shop.service('web').id, { image: 'web:2' });
  pass(20);
  expect(mistypeAndRollBack().image).toBe('web:2');
});

test.each([
  [2, 1],
  [2, 40],
  [20, 1],
  [20, 120],
])(
  'it keeps a release that ran for %i s and lost a node %i s ago, and names what is down',
  (ran, ago) => {
    shop.submit(stack('web:2'));
    pass(ran);
    shop.world.lose('n1');
    pass(ago);
    expect(mistypeAndRollBack()).toEqual({
      outcome: 'failed',
      image: 'web:2',
      warnings: [
        expect.stringContaining('stays as it is'),
        expect.stringMatching(/^shop_web .*node/),
      ],
    });
  },
);

test('it keeps a release whose unchanged deploy has failed only for a lost node', () => {
  shop.deploy(stack('web:2'));
  shop.world.lose('n2');
  const repeat = shop.submit(stack('web:2'), { timeoutMs: 30_000 });
  expect(shop.finish(repeat)).toMatchObject({ isRepeat: true, outcome: 'failed' });
  shop.finish(shop.world.send('release.rollback', { id: 'shop', timeoutMs: 30_000 }).id);
  expect(shop.service('web').spec.TaskTemplate.ContainerSpec.Image).toBe('web:2');
});
