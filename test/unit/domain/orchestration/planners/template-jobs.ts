// The job template `render` and its jobs.

import { jobEndOf } from '../../../../../domain/model/mode.ts';
import type { LocalImage } from '../../../../../domain/model/spec.ts';
import { range } from '../../../../support/tier.ts';
import { clusterOf, type Fate, forever, type World } from './world.ts';

export const minute = 60_000;
export const works: Fate = { runsMs: 10_000, ends: 'complete' };
export const refused: Fate = { fails: 'preparing' };
export const four = { 'natswarm.job.concurrency': '4' };

export function withTemplate(
  labels = {},
  task = {},
  world = clusterOf(3),
  images?: LocalImage[],
): World {
  const spec = {
    Name: 'render',
    Labels: { 'natswarm.job.parameters': 'FILE', ...labels },
    Mode: { ReplicatedJob: {} },
    TaskTemplate: { ContainerSpec: { Image: 'app:1' }, ...task },
  };
  world.send('service.create', { spec, images }, { newId: () => 'render' });
  world.fate = ({ run }) => (run === undefined ? forever : works);
  return world;
}

/** Returns the IDs of the new jobs. */
export const dispatch = (world: World, count: number, env = {}): readonly string[] =>
  range(0, count).map(() => {
    const key = `job-${world.newId()}`;
    const body = { template: 'render', name: key, key, jobDigest: 'digest', env };
    return world.send('service.dispatch', body, { newId: () => key }).id;
  });

export const outcomesOf = (world: World, ids: readonly string[]) =>
  ids.map((id) => jobEndOf(world.service(id))?.outcome);
export const succeeded = (world: World, ids: readonly string[]): number =>
  outcomesOf(world, ids).filter((outcome) => outcome === 'succeeded').length;
