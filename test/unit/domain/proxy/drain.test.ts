import { describe, expect, test } from '@jest/globals';
import { drainRequestFrom } from '../../../../bus/proxy-bodies.ts';
import { connectionsIn } from '../../../../daemon/proxy/task-connections.ts';
import type { Task } from '../../../../domain/model/objects.ts';
import { servingProxies, sitesChecked } from '../../../../domain/proxy/checks.ts';
import { drainTermsOf, isDraining } from '../../../../domain/proxy/drain.ts';
import { sitesOf } from '../../../../domain/proxy/sites.ts';
import { type Connection, isProbe, StreamSorter } from '../../../../domain/proxy/streams.ts';
import { replicas, type World } from '../orchestration/planners/world.ts';
import { service, Shop } from '../releases/world.ts';
import { certify, http, publish, serve, withProxy } from './world.ts';

const host = 'a.example';

/** An update has told the only task to stop, and it does not. */
function stopping(labels: Record<string, string> = {}): { world: World; old: Task } {
  const world = withProxy();
  publish(world, 'web', { host }, replicas(1));
  world.run(1_000);
  for (const name of ['web', servingName(world)]) serve(world, name);
  certify(world, host);
  const [old] = world.tasks('web') as [Task];
  world.stopMs = () => 1e9;
  world.request('web', { image: 'web:2', Labels: http({ host, ...labels }) });
  world.run(1_000);
  return { world, old };
}
const servingName = (world: World): string => world.store.get('proxy', 'proxy')?.serviceId ?? '';

function check(world: World): void {
  const [{ digest = 0 } = {}] = sitesOf(world.store);
  for (const { id, nodeId } of servingProxies(world.store))
    world.apply(sitesChecked(world.store, nodeId, id, [{ host, digest }]));
}

describe('a stopping task', () => {
  test('is dropped when the proxy has checked the routes without it', () => {
    const { world, old } = stopping();
    const terms = () => drainTermsOf(world.store, old.nodeId, old.id);
    expect(terms()).toMatchObject({ isDropped: false, limitMs: 30_000 });
    check(world);
    const addresses = servingProxies(world.store)[0]?.addresses?.map(({ address }) => address);
    expect(terms()).toMatchObject({ isDropped: true, proxies: addresses });
  });

  test('does not wait for a proxy that is lost', () => {
    const { world, old } = stopping();
    world.node('n1', { state: 'down' });
    expect(drainTermsOf(world.store, old.nodeId, old.id).isDropped).toBe(true);
  });

  test('has the limit of the new spec, and its successor and held requests wait that much longer', () => {
    const { world, old } = stopping({ drain: '2m' });
    expect(drainTermsOf(world.store, old.nodeId, old.id).limitMs).toBe(120_000);
    expect(sitesOf(world.store)[0]?.routes[0]).toMatchObject({ isHeld: true, drainS: 120 });
    const state = () => [
      world.tasks('web').at(-1)?.desired,
      isDraining(world.store, world.service('web'), world.now),
    ];
    world.run(110_000);
    expect(state()).toEqual(['ready', true]);
    world.run(60_000);
    expect(state()).toEqual(['ready', false]);
    world.run(20_000);
    expect(state()).toEqual(['running', false]);
  });

  test('is no business of another node', () => {
    const { world, old } = stopping();
    expect(() => drainTermsOf(world.store, 'other', old.id)).toThrow('is not on this node');
    expect(drainRequestFrom({ taskId: 'x'.repeat(101), drains: true })).toBeUndefined();
  });
});

test.each(['soon', '-1s', '2h', '30', ''])('the drain limit %j is refused', (drain) => {
  expect(() => publish(withProxy(), 'web', { host, drain })).toThrow('natswarm.http.drain must be');
});

describe('a connection is a stream', () => {
  const quiet = {
    peer: '10.0.0.2:4',
    port: 80,
    isUpgraded: false,
    queuedBytes: 0,
  };
  /** After how many seconds of a drain; undefined if it is a request to the end. */
  function secondOf(at: (ms: number) => Partial<Connection>): number | undefined {
    const sorter = new StreamSorter(30_000);
    for (let ms = 0; ms <= 30_000; ms += 1_000) {
      const one = { ...quiet, sentBytes: 0, sentAgoMs: ms, receivedAgoMs: ms, ...at(ms) };
      if (sorter.streamsIn([one], ms, ms === 30_000).length > 0) return ms / 1_000;
    }
    return undefined;
  }
  const sending = (bytesPerMs: number, ageMs: number) => (ms: number) => ({
    sentBytes: 100 + ms * bytesPerMs,
    sentAgoMs: 0,
    receivedAgoMs: ms + ageMs,
  });

  test.each<[string, (ms: number) => Partial<Connection>, number | undefined]>([
    ['a WebSocket', () => ({ isUpgraded: true }), 0],
    ['an old event stream', sending(0.1, 600_000), 1],
    ['a response that has trickled for 10 s', sending(0.1, 10_000), 20],
    [
      'an idle event stream',
      (ms) => ({ sentBytes: 9, sentAgoMs: ms + 6e4, receivedAgoMs: ms + 6e4 }),
      30,
    ],
    ['a download', sending(1_000, 600_000), undefined],
    [
      'a download to a slow client',
      (ms) => ({ ...sending(0, 600_000)(ms), queuedBytes: 1 }),
      undefined,
    ],
    ['an upload', (ms) => ({ sentBytes: 25, sentAgoMs: ms + 6e4, receivedAgoMs: 0 }), undefined],
    [
      'a request without a response yet',
      (ms) => ({ sentAgoMs: ms + 6e4, receivedAgoMs: ms + 6e4 }),
      undefined,
    ],
  ])('or not: %s', (_, at, second) => {
    expect(secondOf(at)).toBe(second);
  });
});

test.each([
  ['10.0.1.2:60999', false],
  ['10.0.1.2:61000', true],
])('whether a connection from %s is a probe', (peer, expected) => {
  expect(isProbe({ peer } as Connection)).toBe(expected);
});

test('connections are read from the listings of ss and nft', () => {
  const listing = [
    'ESTAB 0      0      10.0.1.5:3000 10.0.1.2:40000 cubic rto:204 bytes_sent:129 bytes_received:200 lastsnd:1200 lastrcv:1204',
    'FIN-WAIT-1 0 4096   [::ffff:10.0.1.5]:3000 [::ffff:10.0.1.2]:40001 cubic bytes_sent:9000 lastrcv:70',
  ].join('\n');
  expect(connectionsIn(listing, 'elements = { 10.0.1.2 . 40000 . 3000 }')).toEqual([
    {
      peer: '10.0.1.2:40000',
      port: 3_000,
      isUpgraded: true,
      sentBytes: 129,
      queuedBytes: 0,
      sentAgoMs: 1_200,
      receivedAgoMs: 1_204,
    },
    {
      peer: '10.0.1.2:40001',
      port: 3_000,
      isUpgraded: false,
      sentBytes: 9_000,
      queuedBytes: 4_096,
      sentAgoMs: 0,
      receivedAgoMs: 70,
    },
  ]);
});

test('a release has its whole time limit beside the drains of its old tasks', () => {
  const shop = new Shop();
  shop.world.send('proxy.enable', { email: 'ops@example.org' });
  const more = { Labels: http({ host }), Mode: { Replicated: { Replicas: 3 } } };
  shop.deploy([service('web', 'web:1', {}, more)], { timeoutMs: 1_000 });
  shop.world.stopMs = () => 25_000;
  const endOf = (image: string): readonly [string | undefined, number] => {
    const began = shop.world.now;
    const { failure } = shop.deploy([service('web', image, {}, more)], { timeoutMs: 20_000 });
    return [failure?.what, Math.round((shop.world.now - began) / 10_000)];
  };
  // no task of this world listens, so the release gets as far as its sites
  expect(endOf('web:2')[0]).toBe('cannot be reached');
  shop.world.stopMs = () => 1e9;
  expect(endOf('web:3')).toEqual([expect.stringContaining('did not converge'), 5]);
});
