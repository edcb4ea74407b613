// When a template's jobs avoid a node on which one could not start, and when that ends.

import { describe, expect, test } from '@jest/globals';
import { range } from '../../../../support/tier.ts';
import { dispatch, minute, refused, succeeded, withTemplate, works } from './template-jobs.ts';
import { clusterOf, forever, type World } from './world.ts';

function breakNodes(world: World, ...nodeIds: readonly string[]): void {
  world.fate = ({ nodeId }) => (nodeIds.includes(nodeId) ? refused : works);
}

/** Runs twelve jobs with different values at once, and returns how many of them each of three nodes gets. */
function spread(world: World): readonly number[] {
  const jobs = range(0, 12).flatMap((i) => dispatch(world, 1, { FILE: `${i}` }));
  world.run(11_000);
  const tasks = jobs.flatMap((id) => world.tasks(id));
  return ['n1', 'n2', 'n3'].map((id) => tasks.filter(({ nodeId }) => nodeId === id).length);
}

/** Returns a world in which `n2` has failed twice, and works again. */
function blamed(): World {
  const world = withTemplate({}, { ContainerSpec: { Image: 'app:1', Env: ['MODE=a'] } });
  breakNodes(world, 'n2');
  spread(world);
  spread(world);
  breakNodes(world);
  return world;
}

test('jobs that fail together count once, so the node is avoided for only 10 s', () => {
  const world = withTemplate();
  breakNodes(world, 'n2');
  dispatch(world, 12);
  world.run(9_000);
  breakNodes(world);
  expect(spread(world)).toEqual([6, 0, 6]);
  expect(spread(world)).toEqual([4, 4, 4]);
});

test('a second failure is remembered for five minutes, also by a new leader', () => {
  const world = blamed();
  world.changeLeader();
  world.run(4 * minute);
  expect(spread(world)).toEqual([6, 0, 6]);
  world.run(minute);
  expect(spread(world)).toEqual([4, 4, 4]);
});

test.each([
  ['image', { Image: 'app:2' }, [4, 4, 4]],
  ['command', { Command: ['render'] }, [4, 4, 4]],
  ['variable', { Env: ['MODE=b'] }, [4, 4, 4]],
  ['concurrency', {}, [6, 0, 6]],
])('a template with a changed %s: %j spreads as %j', (_, container, expected) => {
  const world = blamed();
  const { spec, meta } = world.service('render');
  const ContainerSpec = { ...spec.TaskTemplate.ContainerSpec, ...container };
  const Labels = { ...spec.Labels, 'natswarm.job.concurrency': '20' };
  const changed = { ...spec, Labels, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec } };
  world.send('service.update', { id: 'render', version: meta.version, spec: changed });
  expect(spread(world)).toEqual(expected);
});

describe('a failure on all nodes', () => {
  test.each([
    [1, 20_000],
    [1, minute],
    [1, 4 * minute],
    [2, 5 * minute],
    [12, minute],
  ])('blames none, with %d jobs every %d ms, also under a new leader', (count, everyMs) => {
    const world = withTemplate();
    breakNodes(world, 'n1', 'n2', 'n3');
    for (let ms = 0; ms < 20 * minute; ms += everyMs) {
      dispatch(world, count);
      world.run(everyMs);
    }
    breakNodes(world);
    for (const _ of range(0, 3)) {
      expect(spread(world)).toEqual([4, 4, 4]);
      world.changeLeader();
    }
  });

  test('that could run the jobs blames none', () => {
    const world = withTemplate({}, { Placement: { Constraints: ['node.id!=n3'] } });
    breakNodes(world, 'n1', 'n2');
    for (const _ of range(0, 5)) {
      dispatch(world, 1);
      world.run(4 * minute);
    }
    breakNodes(world);
    expect(spread(world)).toEqual([6, 6, 0]);
  });

  test.each(['n1', 'n2'])('does not keep single jobs on %s, which stays broken', (broken) => {
    const world = withTemplate({}, {}, clusterOf(2));
    const oneByOne = (count: number): readonly string[] =>
      range(0, count).flatMap(() => {
        const jobs = dispatch(world, 1);
        world.run(15_000);
        return jobs;
      });
    breakNodes(world, 'n1', 'n2');
    oneByOne(4);
    breakNodes(world, broken);
    expect(succeeded(world, oneByOne(15))).toBeGreaterThanOrEqual(12);
  });
});

test('a glitch on one node does not excuse another one that stays broken', () => {
  const world = blamed();
  spread(world);
  breakNodes(world, 'n1', 'n2');
  spread(world);
  breakNodes(world, 'n2');
  spread(world);
  expect(spread(world)).toEqual([6, 0, 6]);
});

describe('jobs that wait while the other node is full', () => {
  /** Long jobs fill `n1`, and `n2` has just failed. */
  function waiting() {
    const world = withTemplate(
      {},
      { Resources: { Reservations: { NanoCPUs: 2e9 } } },
      clusterOf(2),
    );
    world.fate = ({ nodeId }) => (nodeId === 'n2' ? refused : forever);
    dispatch(world, 20);
    world.run(1_000);
    const tried = (): number => [...world.store.tasksOfNode('n2')].length;
    return { world, tried };
  }

  test('try a broken node one at a time, after 10 s and five minutes, also under a new leader', () => {
    const { world, tried } = waiting();
    expect(tried()).toBe(4);
    world.run(10_000);
    expect(tried()).toBe(5);
    world.changeLeader();
    world.run(5 * minute - 2_000);
    expect(tried()).toBe(5);
    world.run(2_000);
    expect(tried()).toBe(6);
  });

  test('fill a node that has recovered as soon as one starts there', () => {
    const { world, tried } = waiting();
    world.fate = () => forever;
    world.run(10_000);
    expect(tried()).toBe(8);
  });
});
