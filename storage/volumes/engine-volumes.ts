import { existsSync } from 'node:fs';
import { daemonFault, type Fault } from '../../domain/errors.ts';
import { swarmLabels } from '../../engine/docker-config.ts';
import { removeContainer } from '../../engine/docker-controller.ts';
import { EngineReply, hasStatus } from '../../engine/docker-errors.ts';
import type { EngineVolume } from '../../engine/docker-volumes.ts';
import type { EngineClient } from '../../engine/engine-client.ts';
import { pause, systemClock } from '../../lib/clock.ts';

export const volumeRefusal = (text: string): Fault => daemonFault('FailedPrecondition', text);

/** The directory with a volume's files. */
export function directoryOf(name: string, volume: EngineVolume | undefined): string {
  if (volume === undefined) throw volumeRefusal(`volume ${name} does not exist on its node`);
  const { Driver, Mountpoint, Options } = volume;
  const { device, o = '' } = Options ?? {};
  if (Driver !== 'local' || (device !== undefined && !/\br?bind\b/.test(o)))
    throw volumeRefusal(
      `volume ${name} is a device or network storage, which natswarm does not copy`,
    );
  const dir = device ?? Mountpoint;
  if (!existsSync(dir)) throw volumeRefusal(`the natswarm daemon cannot see ${dir}`);
  return dir;
}

/** The containers that mount the volume, running or not. */
export const containersUsing = ({ docker }: EngineClient, name: string) =>
  docker.listContainers({ all: true, filters: { volume: [name] } });

export const isActiveContainer = ({ State }: { readonly State: string }): boolean =>
  !['created', 'exited', 'dead'].includes(State);

/** Rejects if containers still run on the volume after the time. */
export async function untilUnused(
  engine: EngineClient,
  name: string,
  patienceMs: number,
  scope: AbortSignal,
): Promise<void> {
  const end = systemClock.now() + patienceMs;
  for (;;) {
    const user = (await containersUsing(engine, name)).find(isActiveContainer);
    scope.throwIfAborted();
    if (user === undefined) return;
    if (systemClock.now() >= end)
      throw volumeRefusal(`container ${user.Names[0]?.slice(1)} is running on volume ${name}`);
    await pause(systemClock, 100, scope);
  }
}

/** Removes a volume, and the stopped containers of past tasks that still refer to it. */
export async function removeVolume(
  engine: EngineClient,
  name: string,
  scope: AbortSignal,
): Promise<void> {
  await untilUnused(engine, name, 0, scope);
  const containers = await containersUsing(engine, name);
  const foreign = containers.find(({ Labels }) => Labels[swarmLabels.taskId] === undefined);
  if (foreign)
    throw volumeRefusal(`container ${foreign.Names[0]?.slice(1)} refers to volume ${name}`);
  for (const { Id } of containers) await removeContainer(engine.docker.getContainer(Id), scope);
  await engine.send({ method: 'DELETE', path: `/volumes/${name}` }).catch((error: unknown) => {
    if (!hasStatus(error, 404))
      throw error instanceof EngineReply ? volumeRefusal(error.message) : error;
  });
}
