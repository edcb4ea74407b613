import { expect, test } from '@jest/globals';
import {
  acceptRulesIn,
  planForwardChain,
  planJumpMove,
} from '../../../../../domain/orchestration/network/forward-chain.ts';

const accept = '-o ns-1 -m conntrack --ctstate DNAT -j ACCEPT';
const jumps = ['ns-+', 'br-+', 'docker0'].map((bridge) => `-i ${bridge} -j DOCKER-NATSWARM`);
const repair = (table: readonly string[]): readonly string[] =>
  planForwardChain(table, acceptRulesIn(table));

const withForwardJumps = (...targets: readonly string[]): readonly string[] => [
  '-N DOCKER-NATSWARM',
  ...targets.map((target) => `-A FORWARD -j ${target}`),
  `-A DOCKER-NATSWARM ${accept}`,
  ...jumps.map((jump) => `-A DOCKER-USER ${jump}`),
];

test('an earlier version’s rule moves behind the user’s, also on an engine without DOCKER-FORWARD', () => {
  const table = [
    '-A FORWARD -j DOCKER-USER',
    '-A FORWARD -j DOCKER-ISOLATION-STAGE-1',
    `-A DOCKER-USER ${accept}`,
    '-A DOCKER-USER -i eth0 -j DROP',
    '-A DOCKER-USER -j RETURN',
  ];
  expect(repair(table)).toEqual([
    '-N DOCKER-NATSWARM',
    `-A DOCKER-NATSWARM ${accept}`,
    '-I FORWARD 2 -j DOCKER-NATSWARM',
    `-D DOCKER-USER ${accept}`,
    ...jumps.map((jump, i) => `-I DOCKER-USER ${i + 2} ${jump}`),
  ]);
});

test.each([
  ['DOCKER-USER', 'DOCKER-FORWARD', 'DOCKER-NATSWARM'],
  ['DOCKER-NATSWARM', 'DOCKER-USER', 'DOCKER-FORWARD'],
])('the order %s, %s, %s is corrected', (...targets) => {
  expect(repair(withForwardJumps('vpn', ...targets))).toEqual([
    '-D FORWARD -j DOCKER-NATSWARM',
    '-I FORWARD 3 -j DOCKER-NATSWARM',
  ]);
});

test('another program’s rule before natswarm’s jump is not overtaken', () => {
  expect(repair(withForwardJumps('DOCKER-USER', 'vpn', 'DOCKER-NATSWARM'))).toEqual([]);
});

test('a user’s rule that resembles natswarm’s is not moved', () => {
  expect(repair([`-A DOCKER-USER ${accept.replace('ns-1', 'ns-+')}`])).toEqual([]);
});

test('outside a check, the jump is moved but never added, because its chain may be gone', () => {
  const engine = ['DOCKER-USER', 'DOCKER-FORWARD'];
  expect(planJumpMove(withForwardJumps(...engine, 'DOCKER-NATSWARM'))).toEqual([
    '-D FORWARD -j DOCKER-NATSWARM',
    '-I FORWARD 2 -j DOCKER-NATSWARM',
  ]);
  expect(planJumpMove(withForwardJumps(...engine))).toEqual([]);
});
