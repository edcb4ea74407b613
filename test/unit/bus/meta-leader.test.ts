import { expect, test } from '@jest/globals';
import { metaLeaderIn } from '../../../bus/nats/jsz.ts';

test.each<[Readonly<Record<string, string>>, string | undefined]>([
  [{ a: 'a', b: 'a' }, 'a'],
  [{ a: 'a', b: 'b', c: 'b' }, 'b'],
  [{ a: 'a', b: 'b' }, undefined],
  [{ b: 'a', c: 'a' }, undefined],
])('if three servers name the leaders %j, the leader is %s', (named, expected) => {
  const reports = Object.entries(named).map(([server, leader]) => ({
    server,
    version: '2.15.1',
    meta: { leader, cluster_size: 3 },
    stream: undefined,
  }));
  expect(metaLeaderIn(reports)?.server).toBe(expected);
});
