import { beforeEach, describe, expect, test } from '@jest/globals';
import { replicasIn } from '../../../../domain/orchestration/replicas/exits.ts';
import { currentOf } from '../../../../domain/releases/history.ts';
import { planReview } from '../../../../domain/releases/review.ts';
import { checkReleases } from '../../../sim/check/releases.ts';
import { range } from '../../../support/tier.ts';
import { type Fate, forever, replicas } from '../orchestration/planners/world.ts';
import { Shop } from './world.ts';

let shop: Shop;
beforeEach(() => {
  shop = new Shop();
  shop.world.onApplied = (applied) => checkReleases({ applied, store: shop.store });
});

const crash: Fate = { runsMs: 3_000, ends: 'failed' };
const global = { Mode: { Global: {} } };
const onFirstNode = ['node.hostname==n1'];

function web(Image: string, mode: object, Constraints: readonly string[] = []): readonly object[] {
  const TaskTemplate = { ContainerSpec: { Image }, Placement: { Constraints } };
  return [{ spec: { Name: 'shop_web', ...mode, TaskTemplate } }];
}

function pass(seconds: number): void {
  for (const _ of range(0, seconds / 5)) shop.step(5_000);
}

function loseFirstNode(whileItsTaskIs = 'running'): void {
  const task = () => [...shop.store.tasksOfNode('n1')].at(-1);
  for (const _ of range(0, 10)) if (task()?.status.state !== whileItsTaskIs) shop.step();
  expect(task()?.status.state).toBe(whileItsTaskIs);
  shop.world.lose('n1');
}

describe.each([
  ['global', '15s', global],
  ['global', '2h', global],
  ['replicated', '15s', replicas(1)],
  ['replicated', '2h', replicas(1)],
])('when the only node of a %s service dies, with a grace period of %s', (_, grace, mode) => {
  const stack = (image: string) => web(image, mode, onFirstNode);
  beforeEach(() => shop.world.grace(grace));

  test.each(['running', 'ready'])('a crashing release whose task is %s stays failed', (state) => {
    shop.deploy(stack('web:1'));
    shop.deploy(stack('crashing:2'));
    loseFirstNode(state);
    pass(700);
    shop.world.back('n1');
    // the review may come before the node's first report
    shop.world.apply(planReview(shop.store, 'shop', shop.world.now).changes);
    pass(100);
    expect(shop.history()).toEqual(['1 succeeded', '2 failed']);
  });

  test('a sound release succeeds only after the node has returned', () => {
    const id = shop.submit(stack('web:1'));
    loseFirstNode();
    expect(shop.finish(id).outcome).toBe('failed');
    shop.world.back('n1');
    pass(20);
    expect(shop.history()).toEqual(['1 succeeded']);
  });

  test.each(['web:1', 'web:2'])('a deploy of %s fails', (image) => {
    shop.deploy(stack('web:1'));
    loseFirstNode();
    expect(shop.deploy(stack(image)).outcome).toBe('failed');
  });

  test('a release keeps its mark for a restart loop', () => {
    shop.deploy(stack('web:1'));
    shop.world.fate = () => crash;
    pass(30);
    loseFirstNode();
    pass(700);
    expect(currentOf(shop.store, 'shop')?.loop).toBeDefined();
  });

  test('the uptime stops at the last heartbeat', () => {
    shop.submit(stack('web:1'));
    pass(20);
    loseFirstNode();
    pass(100);
    expect(replicasIn(shop.store, shop.service('web'), shop.world.now)).toEqual([
      { state: 'unknown', forMs: 17_000, loop: [] },
    ]);
  });
});

test.each([global, replicas(2)])(
  'with %j, a restart loop on a dead node blocks no deploy while a live replica runs well',
  (mode) => {
    shop.world.grace('2h');
    shop.deploy(web('web:1', mode));
    shop.world.fate = ({ nodeId }) => (nodeId === 'n1' ? crash : forever);
    pass(30);
    loseFirstNode();
    for (const image of ['web:1', 'web:2']) {
      expect(shop.deploy(web(image, mode), { timeoutMs: 200_000 }).outcome).toBe('succeeded');
      pass(10);
      expect(currentOf(shop.store, 'shop')?.loop).toBeUndefined();
    }
  },
);

test('a restart loop moves with its replica when the node dies', () => {
  shop.world.fate = () => ({ ...crash, runsMs: 4_000 });
  shop.deploy(web('web:1', replicas(1)));
  shop.world.node('n2', { spec: { Availability: 'drain' } });
  pass(20);
  loseFirstNode();
  pass(100);
  shop.world.node('n2', { spec: { Availability: 'active' } });
  shop.step();
  expect([...shop.store.tasksOfNode('n2')].at(-1)).toMatchObject({
    status: { state: 'running' },
    exits: { length: 3 },
  });
});
