/*
 * A host that loses its state gets a new node ID, while the containers of its earlier ID keep running. Docker's swarm mode has no such
 * containers, because they stop with its daemon. They are called "predecessors" here. The rules:
 *
 * 1. A container with the ID of one of this swarm's services is stopped, unless the engine's own swarm mode runs it. The leader requests
 *    that when the node becomes ready, and a task of that service does it before its own container is created.
 * 2. One that has only the service's name belongs to another swarm, or to an earlier service. It is never stopped, but a task is
 *    rejected if both would write to the same data.
 */
import type { Task } from '../../model/objects.ts';
import type { ContainerSpec, Mount, TaskSpec } from '../../model/spec.ts';
import { shellWord } from '../../common/shell.ts';
import type { View } from '../../store/view.ts';
import { isSystemPath } from './directories.ts';

/** A container with the labels of a task. */
export interface TaskContainer {
  readonly id: string;
  readonly name: string;
  readonly nodeId: string;
  readonly serviceId: string;
  readonly serviceName: string;
  /** The names of the volumes, and the host paths, that it mounts writable. */
  readonly written: readonly string[];
}

/** The request to stop the predecessors of one service. */
export interface PredecessorStop extends Pick<ContainerSpec, 'StopGracePeriod'> {
  readonly serviceId: string;
}

export function stopFor(serviceId: string, spec: TaskSpec): PredecessorStop {
  const { StopGracePeriod } = spec.ContainerSpec;
  return { serviceId, ...(StopGracePeriod !== undefined && { StopGracePeriod }) };
}

/** Returns the stop requests for those reported service IDs that belong to this swarm (rule 1). */
export const stopsAmong = (view: View, serviceIds: readonly string[]): readonly PredecessorStop[] =>
  serviceIds.flatMap((id) => {
    const service = view.service(id);
    return service ? stopFor(id, service.spec.TaskTemplate) : [];
  });

/** Applies rule 2 to the running containers of other node IDs. Returns the task's error, if it has one. */
export function obstacleAmong(
  containers: readonly TaskContainer[],
  task: Task,
  mounts: readonly Mount[],
): string | undefined {
  const sources = mounts.flatMap(({ Source = '', ReadOnly }) =>
    ReadOnly || Source === '' || isSystemPath(Source) ? [] : Source.replace(/(?<=.)\/$/, ''),
  );
  for (const { id, name, serviceName, written } of containers) {
    const data = written.find((source) => sources.includes(source));
    if (serviceName === task.serviceName && data !== undefined)
      return `container ${name} of another swarm or an earlier service still writes to ${data}: run "docker stop ${shellWord(id.slice(0, 12))}" on this task's node`;
  }
  return undefined;
}
