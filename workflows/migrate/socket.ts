/** Docker's socket during a switch. It changes hands while the node is in neither swarm, when no task runs. */
import type { Ask } from '../../client/client.ts';
import type { DaemonHost } from '../../client/host.ts';
import { progress } from '../../client/progress.ts';
import { hasSystemd } from '../../daemon/systemd.ts';
import { errorText } from '../../domain/errors.ts';
import type { ApiContainer, Spec } from '../../domain/model/docker-api.ts';
import {
  isDockerSocket,
  mountsDockerSocket,
  takeSocketCommand,
} from '../../domain/spec/docker-socket.ts';
import { listed } from '../../domain/words.ts';
import { keepingContainers, setLiveRestore } from '../socket/live-restore.ts';
import { holdingSignals, thisMachine } from '../socket/service-manager.ts';
import { isTaken, returnSocket, type ServiceMachine, takeSocket } from '../socket/take-socket.ts';

export const needsSocket = ({ TaskTemplate }: Spec): boolean =>
  mountsDockerSocket(TaskTemplate.ContainerSpec);

const machine: ServiceMachine = { ...thisMachine(false), say: progress };

const isMovable = ({ url }: DaemonHost): boolean =>
  isDockerSocket(url) && hasSystemd() && process.getuid?.() === 0;

/** Whether this is Docker's socket, and natswarm has taken it or begun to. */
export const isTakenSocket = (host: DaemonHost): boolean => isMovable(host) && isTaken(machine);

/** Neither prompts nor fails, because the node runs no task until it has joined. */
export function takeOrWarn(engine: DaemonHost, ask: Ask): Promise<void> {
  const refuse = async (): Promise<never> => {
    const containers = await ask<readonly ApiContainer[]>('GET', '/containers/json');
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
      progress(
        `Warning: natswarm has not taken the Docker socket: ${errorText(error)}.\n` +
          `Services that mount it on this node do not see the swarm until you run: ${takeSocketCommand} --live-restore`,
      );
    }
  });
}

/** Docker's swarm mode needs its socket, and refuses `live-restore`. */
export async function prepareEngine(engine: DaemonHost): Promise<void> {
  if (!isMovable(engine)) return;
  await holdingSignals(async () => {
    if (isTaken(machine)) await keepingContainers(machine, () => returnSocket(machine));
    if (await setLiveRestore(machine, false))
      progress('Disabled live-restore, which Docker Swarm does not support.');
  });
}
