import { swarmLabels } from '../../engine/docker-config.ts';
import { listContainers, removeContainer } from '../../engine/engine-containers.ts';
import type { Deps } from '../call.ts';

/**
 * Removes the containers of kept failed tasks if nothing else refers to a volume that a client is removing. The engine would refuse
 * because of them, even after their service was scaled to zero.
 */
export async function releaseVolume(
  { engine, swarm, closing }: Pick<Deps, 'engine' | 'swarm' | 'closing'>,
  name: string,
): Promise<void> {
  const kept = swarm.keptTaskIds();
  if (kept.length === 0) return;
  // the engine's filter also matches a mount's path in the container
  const users = (await listContainers(engine, { all: true, filters: { volume: [name] } })).filter(
    ({ Mounts }) => Mounts.some(({ Name }) => Name === name),
  );
  const areAllKept = users.every(
    ({ Labels, State }) => kept.includes(Labels[swarmLabels.taskId] ?? '') && State !== 'running',
  );
  if (areAllKept) for (const { Id } of users) await removeContainer(engine, Id, closing);
}
