/*
 * A host that loses its state gets a new node ID, while the containers of its earlier ID keep running. Before a task's container is created:
 *
 * 1. Those of its own service are stopped. The service's ID proves that this swarm has started them.
 * 2. One that has only the service's name belongs to another swarm, or to an earlier service. It is never stopped, but the task is
 *    rejected if both would write to the same data.
 */
import type { Task } from '../model/objects.ts';
import type { Mount } from '../model/spec.ts';
import { shellWord } from '../shell.ts';
import { isSystemPath } from '../volumes/directories.ts';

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

/**
 * Applies rule 1.
 * @param engineNodeId the engine's node ID in Docker's own swarm mode, if it has one
 */
export const isPredecessor = (
  { nodeId, serviceId }: TaskContainer,
  task: Task,
  engineNodeId: string | undefined,
): boolean => serviceId === task.serviceId && nodeId !== task.nodeId && nodeId !== engineNodeId;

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
