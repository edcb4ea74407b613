import { beforeEach, expect, test } from '@jest/globals';
import { resumedBody } from '../../../../domain/interface/commands/releases/begin.ts';
import type { FetchReport, Release, ReleaseRequest } from '../../../../domain/model/release.ts';
import { releaseProblems } from '../../../../domain/monitoring/problems/releases.ts';
import { fetchingOf, numberedReleasesOf } from '../../../../domain/releases/history.ts';
import { serviceStandings } from '../../../../domain/releases/standing.ts';
import { range } from '../../../support/tier.ts';
import { replicas } from '../orchestration/planners/world.ts';
import { usualRegistry } from './fetches.ts';
import { file, service, Shop, withFiles } from './world.ts';

const here: FetchReport = { state: 'here' };
const slow: FetchReport = { state: 'fetching', bytes: 23e6 };
const denied: FetchReport = { state: 'failed', error: 'denied' };
const web = (image: string, spec: object = {}): readonly object[] => [
  service('web', image, {}, spec),
];

let shop: Shop;
beforeEach(() => {
  shop = new Shop();
  shop.deploy(web('web:1'));
  shop.deploy(web('web:2'));
});

const objects = (): unknown =>
  (['service', 'task', 'secret', 'config', 'network'] as const).map((kind) => [
    ...shop.store.list(kind),
  ]);
const runningOn = (): readonly string[] =>
  [...shop.store.list('task')].flatMap(({ status, nodeId }) =>
    status.state === 'running' ? nodeId : [],
  );

test.each([false, true])(
  'a missing image changes nothing, and neither does the next rollback (rollbackOnFailure: %s)',
  (rollbackOnFailure) => {
    shop.world.request(shop.service('web').id, replicas(3));
    shop.step(10_000);
    expect(shop.running()).toHaveLength(3);
    const before = objects();
    const job = service(
      'migrate',
      'job:3',
      {},
      { Mode: { ReplicatedJob: {} }, UpdateConfig: undefined, RollbackConfig: undefined },
    );
    const files = { secrets: [file('key', 'hunter2')], configs: [file('page', 'new')] };
    const release = shop.deploy([service('web', 'missing:3', withFiles), job], {
      ...files,
      rollbackOnFailure,
    });
    expect(release).toMatchObject({ number: 3, outcome: 'failed' });
    expect(release.failure?.services).toEqual([
      { name: 'shop_web', text: 'missing:3: manifest unknown' },
    ]);
    expect(JSON.stringify(shop.store.dump())).not.toContain(btoa('hunter2'));
    expect(releaseProblems(shop.store, shop.world.now)[0]?.why).toContain('Nothing was changed');

    expect(shop.rollBack()).toMatchObject({ number: 2, outcome: 'succeeded' });
    expect(objects()).toEqual(before);
    expect(releaseProblems(shop.store, shop.world.now)).toEqual([]);
    expect(() => shop.rollBack(3)).toThrow('release 3 was never applied');
    expect(shop.rollBack()).toMatchObject({ number: 4, restores: 1 });
  },
);

test('during a slow pull, the old task runs and other deploys wait; the time limit then starts again', () => {
  shop.registry = () => slow;
  const before = objects();
  const id = shop.submit(web('web:3'), { timeoutMs: 100_000, detach: true });
  shop.step(90_000);
  expect(objects()).toEqual(before);
  expect(fetchingOf(shop.store, 'shop')?.fetch?.progress[0]?.text).toBe(
    'fetching web:3 on n1 and n2, about 20 MB received',
  );
  expect(() => shop.submit(web('web:4'))).toThrow('is busy: release 3');
  shop.registry = usualRegistry;
  shop.step();
  expect(shop.store.get('release', id)?.deadline).toBe(shop.world.now + 100_000);
  expect(shop.finish(id).outcome).toBe('succeeded');
  expect(shop.running()).toEqual(['web:3']);
});

test.each<[string, FetchReport | undefined, FetchReport | undefined, string]>([
  ['both fail', denied, denied, 'web:2'],
  ['one fails, and the other is silent', denied, undefined, 'web:2'],
  ['one fails, and the other has the image', denied, here, 'web:3'],
  ['one fails, and the other never finishes', denied, slow, 'web:3'],
  ['one fails, and the engine of the other is away', denied, { state: 'unknown' }, 'web:3'],
  ['both are silent', undefined, undefined, 'web:3'],
])('of two nodes, %s', (_, first, second, image) => {
  shop.registry = (_image, nodeId) => (nodeId === 'n1' ? first : second);
  shop.deploy(web('web:3'));
  expect(shop.running()).toEqual([image]);
});

test.each<[string, () => object]>([
  ['the failure action is continue', () => ({ UpdateConfig: { FailureAction: 'continue' } })],
  ['the service is scaled to 0', () => ({ Mode: { Replicated: { Replicas: 0 } } })],
])('a missing image is deployed if %s', (_, prepare) => {
  shop.submit(web('missing:3', prepare()));
  expect(shop.service('web').spec.TaskTemplate.ContainerSpec.Image).toBe('missing:3');
});

test.each(['stop-first', 'start-first'])(
  'in a large swarm, a few nodes fetch the image, and %s updates spread over those',
  (Order) => {
    for (const n of range(3, 31)) shop.world.addNode(`n${n}`);
    const spec = { Mode: { Replicated: { Replicas: 3 } }, UpdateConfig: { Order, Parallelism: 1 } };
    shop.deploy(web('web:2', spec));
    for (const version of range(3, 9)) {
      const asked = new Set<string>();
      shop.registry = (_image, nodeId) => asked.add(nodeId) && here;
      shop.deploy(web(`web:${version}`, spec));
      expect(asked.size).toBeLessThanOrEqual(8);
      expect(new Set(runningOn().filter((id) => asked.has(id))).size).toBe(3);
    }
  },
);

test.each(['n1', 'n2'])(
  'without its registry, a rollback runs on %s, which has the image',
  (holder) => {
    shop.registry = () => denied;
    expect(shop.rollBack().outcome).toBe('failed');
    expect(shop.running()).toEqual(['web:2']);
    shop.registry = (_image, nodeId) => (nodeId === holder ? here : denied);
    expect(shop.rollBack().outcome).toBe('succeeded');
    expect([shop.running(), runningOn()]).toEqual([['web:1'], [holder]]);
  },
);

test('the rollback of a failed release waits for its images too', () => {
  shop.deploy([...web('web:2'), service('api', 'api:1')]);
  shop.registry = (image) => (image === 'web:2' ? slow : here);
  const id = shop.submit([...web('web:3'), service('api', 'broken:2')], {
    rollbackOnFailure: true,
  });
  for (const _ of range(0, 90)) shop.step();
  expect([shop.history().at(-1), shop.running()]).toEqual(['4 rolling-back', ['web:3']]);
  shop.registry = usualRegistry;
  expect(shop.finish(id).outcome).toBe('rolled-back');
  expect(shop.running()).toEqual(['api:1', 'web:2']);
});

test.each([
  ['arm64', 'web:3: it was built for linux/arm64, and no node has that platform', 'web:2'],
  ['amd64', undefined, 'web:3'],
])('an image for %s is deployed only if a node has that platform', (Architecture, text, image) => {
  const Placement = { Platforms: [{ OS: 'linux', Architecture }] };
  const { failure } = shop.deploy(
    web('', { TaskTemplate: { ContainerSpec: { Image: 'web:3' }, Placement } }),
  );
  expect([failure?.services[0]?.text, shop.running()]).toEqual([text, [image]]);
});

test.each([
  ['missing:1', ['web:2']],
  ['api:1', ['api:1', 'web:3']],
])('the image %s of a new dependency is fetched first too', (image, running) => {
  shop.deploy([
    ...web('web:3', { Labels: { 'natswarm.start-after': 'api' } }),
    service('api', image),
  ]);
  expect(shop.running()).toEqual(running);
});

test('a spare node that makes no progress delays a deploy by 10 s, and a rollback not at all', () => {
  shop.registry = (_image, nodeId) => (nodeId === 'n1' ? here : slow);
  const id = shop.submit(web('web:3'));
  shop.step(9_000);
  expect(fetchingOf(shop.store, 'shop')?.id).toBe(id);
  shop.step(1_000);
  expect(fetchingOf(shop.store, 'shop')).toBeUndefined();
  expect([shop.finish(id).outcome, runningOn()]).toEqual(['succeeded', ['n1']]);
  shop.world.send('release.rollback', { id: 'shop' });
  shop.step(0);
  expect(shop.service('web').spec.TaskTemplate.ContainerSpec.Image).toBe('web:2');
});

test('a release that continues without its image says so', () => {
  shop.registry = () => slow;
  const id = shop.submit(web('web:3'));
  shop.step(60_000);
  const [standing] = serviceStandings(
    shop.store,
    shop.store.get('release', id) as Release,
    shop.world.now,
  );
  expect(standing?.text).toContain('no node could fetch its image in advance');
});

test('a rollback cancels a deploy that is still fetching, whose late request then does nothing', () => {
  shop.registry = () => slow;
  const id = shop.submit(web('web:3'));
  const request = shop.store.get('release', id)?.request as ReleaseRequest;
  shop.rollBack();
  shop.world.send(request.command, resumedBody(id, request));
  shop.step(10_000);
  expect([shop.finish(id).outcome, shop.running()]).toEqual(['replaced', ['web:2']]);
});

test('a stack that is removed during the fetch stays removed', () => {
  shop.registry = () => slow;
  const id = shop.submit(web('web:3'));
  shop.world.send('service.remove', { id: shop.service('web').id });
  shop.registry = usualRegistry;
  expect([shop.finish(id).outcome, shop.store.count('service')]).toEqual(['cancelled', 0]);
});

test('a release continues if the one that was to replace it cannot get its image', () => {
  const id = shop.submit(web('broken:3'), { rollbackOnFailure: true });
  shop.submit(web('missing:4'), { replace: true });
  expect(shop.finish(id).outcome).toBe('rolled-back');
});

test('failed fetches are bounded, and push no version out of the history', () => {
  for (const n of range(3, 31)) shop.deploy(web(`missing:${n}`));
  expect(numberedReleasesOf(shop.store, 'shop').map(({ number }) => number)).toEqual([
    1, 2, 28, 29, 30,
  ]);
  for (const n of range(31, 41)) shop.deploy(web(`web:${n}`));
  expect(numberedReleasesOf(shop.store, 'shop').map(({ number }) => number)).toEqual(range(31, 41));
  expect(shop.rollBack(31).outcome).toBe('succeeded');
});
