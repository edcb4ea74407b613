import {
  clusterOf,
  forever,
  specOf,
  type World,
} from '../../domain/orchestration/planners/world.ts';

export function createTemplate(world: World): string {
  const Mounts = [{ Type: 'volume', Source: 'cache', Target: '/cache' }] as const;
  const spec = specOf('render', {
    Labels: { 'natswarm.job.parameters': '', 'natswarm.job.concurrency': '2' },
    Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } },
    task: { ContainerSpec: { Image: 'app:1', Mounts } },
  });
  return world.send('service.create', { spec }).id;
}

/** One node with the template `render`. The job with the key `good` succeeds, `bad` fails, and all others keep running. */
export function templateWorld(): World {
  const world = clusterOf(1);
  world.fate = ({ serviceName }) => {
    if (serviceName === 'render-good') return { runsMs: 10, ends: 'complete' };
    return serviceName === 'render-bad' ? { runsMs: 10, ends: 'failed' } : forever;
  };
  createTemplate(world);
  return world;
}

export const dispatch = (world: World, key: string): string =>
  world.send('service.dispatch', {
    template: 'render',
    name: `render-${key}`,
    key,
    jobDigest: 'digest',
    env: {},
  }).id;
