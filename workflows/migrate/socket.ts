// Hands the Docker socket over during a switch. That happens while the node is in neither swarm, when no task runs.
import { Client } from '../../client/client.ts';
import type { DaemonHost } from '../../client/host.ts';
import { progress } from '../../client/progress.ts';
import { hasSystemd } from '../../daemon/systemd.ts';
import { errorText } from '../../domain/common/errors.ts';
import type { ApiContainer, Spec } from '../../domain/model/docker-api.ts';
import {
  isDockerSocket,
  mountsDockerSocket,
  movedSocket,
  takeSocketCommand,
} from '../../domain/spec/docker-socket.ts';
import { listed } from '../../domain/common/words.ts';
import { keepingContainers, setLiveRestore } from '../socket/live-restore.ts';
import { holdingSignals, thisMachine } from '../socket/service-manager.ts';
import { isTaken, returnSocket, type ServiceMachine, takeSocket } from '../socket/take-socket.ts';

export const needsSocket = ({ TaskTemplate }: Spec): boolean =>
  mountsDockerSocket(TaskTemplate.ContainerSpec);

const machine: ServiceMachine = { ...thisMachine(false), printLine: progress };

const isMovable = ({ url }: DaemonHost): boolean =>
  isDockerSocket(url) && hasSystemd() && process.getuid?.() === 0;

/** Reports whether natswarm has taken over Docker's socket on this machine, or begun to. */
export const hasSocket = (): boolean => isTaken(machine);

export function warnOfSocket(cause: string): void {
  progress(
    `Warning: natswarm has not taken the Docker socket: ${cause}.\n` +
      `Services that mount it on this node do not see the swarm until you run: ${takeSocketCommand}`,
  );
}

/** Reports whether the host is Docker's socket, and natswarm has taken it over or begun to. */
export const isTakenSocket = (host: DaemonHost): boolean => isMovable(host) && hasSocket();

/** Takes over the Docker socket, or warns if it cannot. It neither prompts nor fails, because the node runs no task until it joins. */
export function takeOrWarn(engine: DaemonHost): Promise<void> {
  // This replaces the prompt that `takeSocket` shows when the engine's restart would stop containers.
  const refuse = async (): Promise<never> => {
    const containers = await new Client(engine).get<readonly ApiContainer[]>('/containers/json');
    const names = containers.map(({ Names: [name = ''] }) => name.slice(1));
    throw new Error(`that would stop these standalone containers: ${listed(names, 10)}`);
  };
  return holdingSignals(async (scope) => {
    try {
      if (!isMovable(engine))
        throw new Error('that needs root, systemd, and an engine on its default socket');
      await takeSocket({ ...machine, confirm: refuse }, scope);
    } catch (error) {
      if (scope.aborted) throw error;
      warnOfSocket(errorText(error));
    }
  });
}

/** Prepares the engine for a switch back to Docker Swarm: returns its socket, and disables `live-restore`, which swarm mode rejects. */
export async function prepareEngine(engine: DaemonHost): Promise<void> {
  if (!isMovable(engine) && !(engine.url.endsWith(movedSocket) && hasSocket())) return;
  await holdingSignals(async () => {
    if (isTakenSocket(engine)) await keepingContainers(machine, () => returnSocket(machine));
    if (await setLiveRestore(machine, false))
      progress('Disabled live-restore, which Docker Swarm does not support.');
  });
}
