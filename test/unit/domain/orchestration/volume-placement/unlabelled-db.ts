// The service `db` without a volume policy, in a new cluster of three nodes for each test.

import { beforeEach } from '@jest/globals';
import type { Task } from '../../../../../domain/model/objects.ts';
import type { Mount } from '../../../../../domain/model/spec.ts';
import { isWanted } from '../../../../../domain/common/task-state.ts';
import { directoryName } from '../../../../../domain/orchestration/volume-placement/directories.ts';
import {
  clusterOf,
  replicas,
  seconds,
  type SpecPatch,
  specOf,
  type World,
} from '../planners/world.ts';

export let world: World;
beforeEach(() => {
  world = clusterOf(3);
});

export const volume: Mount = { Type: 'volume', Source: 'data', Target: '/data' };
export const bind = (Source: string): Mount => ({ Type: 'bind', Source, Target: '/data' });
export const policy = (value: string) => ({ Labels: { 'natswarm.volumes': value } });
export const mounting = (...Mounts: Mount[]) => ({
  task: { ContainerSpec: { Image: 'app:1', Mounts } },
});
export const on = (node: string) => ({
  task: { Placement: { Constraints: [`node.id==${node}`] } },
});
export const startFirst = {
  UpdateConfig: {
    Parallelism: 1,
    Monitor: 5 * seconds,
    FailureAction: 'pause',
    MaxFailureRatio: 0,
    Order: 'start-first',
  },
} as const;

/** Creates the service `db` on n1, and then makes that node the scheduler's last choice. */
export function create(
  mounts: readonly Mount[],
  { task, ...patch }: SpecPatch = {},
): readonly string[] {
  const spec = specOf('db', { ...patch, task: { ...mounting(...mounts).task, ...task } });
  const { warnings } = world.send('service.create', { spec }, { newId: () => 'db' });
  world.run(1_000);
  world.create('filler', { ...replicas(4), ...on('n1') });
  world.run(1_000);
  return warnings ?? [];
}

export function update(patch: SpecPatch): void {
  world.request('db', patch);
  world.run(30_000);
}

export function setAvailability(id: string, Availability: 'active' | 'pause' | 'drain'): void {
  world.node(id, { spec: { Availability } });
  world.run(60_000);
}

export const adopt = (path: string, node: string): unknown =>
  world.send('home.adopt', { id: directoryName(path), node });

export function loseForAnHour(id: string): void {
  world.lose(id);
  world.run(3_600_000);
}

export const wanted = (): Task[] =>
  world
    .tasks('db')
    .filter(({ desired }) => isWanted(desired))
    .sort((a, b) => a.slot - b.slot);
/** The node of each slot, or why it waits. */
export const places = (): string[] => wanted().map(({ nodeId, status }) => status.err ?? nodeId);

/** The most containers of the first slot that have run at once during `event`. */
export function overlapDuring(event: () => void, stopMs = 90_000): number {
  let most = 0;
  world.stopMs = () => stopMs;
  world.onApplied = () => {
    const live = world
      .tasks('db')
      .filter(({ slot, status }) => slot <= 1 && ['starting', 'running'].includes(status.state));
    most = Math.max(most, live.length);
  };
  event();
  world.run(300_000);
  return most;
}
