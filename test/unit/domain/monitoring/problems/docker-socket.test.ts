import { expect, test } from '@jest/globals';
import { descriptionFrom } from '../../../../../bus/description.ts';
import type { NodeDescription } from '../../../../../domain/model/objects.ts';
import { dockerSocketWarnings } from '../../../../../domain/monitoring/problems/docker-socket.ts';
import { problems } from '../../../../../domain/monitoring/problems/problems.ts';
import { patchNode } from '../../../../../domain/store/changes.ts';
import { clusterOf, specOf, type World } from '../../orchestration/planners/world.ts';

/** Only the engine of n2 has Docker's socket. */
function swarm(): World {
  const world = clusterOf(2);
  const own = world.store.node('n2')?.description as NodeDescription;
  const description = { ...own, hostname: 'two', engineHasDockerSocket: true };
  world.apply([patchNode('n2', { description })]);
  return world;
}

test.each([
  ['/var/run/docker.sock', [], 1],
  ['/run/docker.sock', ['node.id==n2'], 1],
  ['//var/run/docker.sock', [], 1],
  ['/var/run/docker.sock', ['node.id==n1'], 0],
  ['/var/run', [], 1],
  ['/', [], 0],
  ['/run/natswarm.sock', [], 0],
  ['/run/docker-engine.sock', [], 0],
  ['/run/user/1000/docker.sock', [], 0],
])('a mount of %s with the constraints %j has %i warnings', (Source, Constraints, count) => {
  const world = swarm();
  const plain = specOf('tool', {});
  const Mounts = [{ Type: 'bind' as const, Source, Target: '/var/run/docker.sock' }];
  const ContainerSpec = { ...plain.TaskTemplate.ContainerSpec, Mounts };
  const TaskTemplate = { ...plain.TaskTemplate, ContainerSpec, Placement: { Constraints } };
  const spec = { ...plain, TaskTemplate };
  expect(dockerSocketWarnings(world.store, spec)).toEqual(
    Array(count).fill(expect.stringMatching(/on two\. .*natswarm install --take-socket/)),
  );
  world.send('service.create', { spec }, { newId: () => 'tool' });
  const found = problems({ view: world.store }, 0).filter(({ kind }) => kind === 'engine-socket');
  expect(found.map(({ severity }) => severity)).toEqual(Array(count).fill('notice'));
});

test('a node reports no more than a boolean', () => {
  const own = swarm().store.node('n2')?.description;
  expect(descriptionFrom(own)).toMatchObject({ engineHasDockerSocket: true });
  expect(descriptionFrom({ ...own, engineHasDockerSocket: '<b>' })).toBeUndefined();
});
