import { expect, test } from '@jest/globals';
import { descriptionFrom } from '../../../../../bus/description.ts';
import { limits } from '../../../../../domain/common/limits.ts';
import type { NodeDescription } from '../../../../../domain/model/objects.ts';
import { networkProblems } from '../../../../../domain/monitoring/problems/networks.ts';
import { patchNode } from '../../../../../domain/store/changes.ts';
import { range } from '../../../../support/tier.ts';
import { Pager } from '../alerts/pager.ts';
import { clusterOf, type World } from '../../orchestration/planners/world.ts';

/** Replaces what a node reports about its networks, as the leader would read it. */
function report(world: World, id: string, faults: Partial<NodeDescription>): void {
  const { silentPeers: _, networkError: __, ...known } = world.store.node(id)?.description ?? {};
  const description = descriptionFrom({ ...known, ...faults }) as NodeDescription;
  world.apply([patchNode(id, { description })]);
}

function block(world: World): void {
  report(world, 'n1', { silentPeers: ['n2'] });
  report(world, 'n2', { silentPeers: ['n1'] });
}

const title = 'n1 and n2 cannot exchange overlay traffic on port 4789/udp';

test('a blocked path is sent within 70 s of its report, and resolved when both ends hear each other', async () => {
  const pager = new Pager();
  block(pager.world);
  expect(await pager.titlesAfter(70 / 60)).toEqual([title]);
  // a daemon that has restarted needs a minute to report the path again
  report(pager.world, 'n1', {});
  expect(await pager.titlesAfter(2)).toEqual([]);
  report(pager.world, 'n2', {});
  expect(await pager.titlesAfter(1)).toEqual([`Resolved: ${title}`]);
});

test.each<[string, (world: World) => void]>([
  ['does not report it too, like a node of 0.5', (world) => report(world, 'n2', {})],
  ['is down', (world) => world.lose('n2')],
  ['has stopped its daemon', (world) => world.apply([patchNode('n2', { stoppedAt: 1 })])],
])('a silent path is no problem if its other end %s', (_, change) => {
  const world = clusterOf(2);
  block(world);
  expect(networkProblems(world.store)).toHaveLength(1);
  change(world);
  expect(networkProblems(world.store)).toEqual([]);
});

test('all blocked paths of a port are one problem of bounded size', () => {
  const world = clusterOf(40);
  const ids = range(1, 41).map((n) => `n${n}`);
  for (const id of ids) report(world, id, { silentTunnelPeers: [...ids, ...ids] });
  const [problem, ...others] = networkProblems(world.store);
  expect(others).toEqual([]);
  expect(problem).toMatchObject({ name: '20 nodes', what: expect.stringContaining('7946/udp') });
  expect(problem?.subjects?.length).toBeLessThanOrEqual(limits.tunnelProblemsMax);
  expect(problem?.why.length).toBeLessThan(500);
});

test('a hostile node cannot accuse others, print control characters or grow without bound', () => {
  const world = clusterOf(3);
  const silentPeers = ['n1', 'n2', 'n3', ...Array<string>(10_000).fill('stranger')];
  report(world, 'n1', { silentPeers, networkError: '\u001b[2J\n'.repeat(9_999) });
  expect(world.store.node('n1')?.description?.silentPeers).toHaveLength(limits.silentPeersMax);
  const [problem, ...others] = networkProblems(world.store);
  expect([problem?.kind, others]).toEqual(['network-failing', []]);
  expect(problem?.why).toMatch(/^\P{Cc}{1,801}$/u);
});
