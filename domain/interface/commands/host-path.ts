import type { HostPath } from '../../model/host-path.ts';
import { type Task, taskName } from '../../model/objects.ts';
import { isLiveOnNode } from '../../model/task-phase.ts';
import { type Change, patchOf } from '../../store/changes.ts';
import { hostOfNode, isNodeUp } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { isWanted } from '../../common/task-state.ts';
import { listed } from '../../common/words.ts';
import { evictions } from '../../orchestration/volume-placement/claims.ts';
import { hostOfCopy } from '../../orchestration/volume-placement/copies.ts';
import { overlaps, pinnedPathsOfService } from '../../orchestration/volume-placement/host-paths.ts';
import { refuse } from './home-checks.ts';

/** Ties a replica to the node on whose disk it has written to a bind-mounted host path. */
interface Pin extends HostPath {
  readonly serviceName: string;
  /** The slot's tasks that have a node and should run. */
  readonly tasks: readonly Task[];
  readonly isRunning: boolean;
}

function pinsAt(view: View, path: string): readonly Pin[] {
  return [...view.list('hostPaths')].flatMap(({ id: serviceName, paths }) => {
    const service = view.serviceByName(serviceName);
    // the record of a removed service pins its successor
    const pins = service ? pinnedPathsOfService(view, service) : paths;
    return pins
      .filter((pin) => pin.path === path)
      .map((pin) => {
        const tasks = [...view.tasksOfService(service?.id ?? '')].filter(
          (task) => task.slot === pin.slot && isLiveOnNode(task) && isWanted(task.desired),
        );
        const isRunning = tasks.length > 0 && isNodeUp(view, pin.nodeId);
        return { ...pin, serviceName, tasks, isRunning };
      });
  });
}

/** Returns the stopped replicas that are to move. Throws a `Fault` unless they have one set of files, and `to` has no other. */
function movable(view: View, pins: readonly Pin[], path: string, to: string): readonly Pin[] {
  const away = pins.filter(({ nodeId }) => nodeId !== to);
  const stopped = away.filter(({ isRunning }) => !isRunning);
  const [running] = away.flatMap(({ tasks }) => tasks);
  if (stopped.length === 0 && running)
    throw refuse(
      `${taskName(running)} is writing to ${path} on node ${hostOfNode(view, running.nodeId)}: stop it, for example by a drain or a scale to 0, and copy the files again`,
    );
  if (new Set(stopped.map(({ nodeId }) => nodeId)).size > 1)
    throw refuse(
      `stopped replicas have different files at ${path} on ${listed(stopped.map((pin) => hostOfCopy(view, pin)))}: start all but the one to move`,
    );
  const owner = pins.find(
    (pin) => pin.nodeId === to && stopped.some((one) => one.serviceName === pin.serviceName),
  );
  if (owner)
    throw refuse(
      `${path} on node ${hostOfNode(view, to)} has the files of ${owner.serviceName}.${owner.slot}: choose another node`,
    );
  return stopped;
}

/**
 * Ties the replicas that an untracked path pins to another node, to which the user has copied the files. Returns undefined if the path
 * pins no replica. Replicas that run elsewhere stay: the members of a database each have their own files at the same path.
 */
export function pathAdoption(view: View, path: string, to: string): readonly Change[] | undefined {
  const pins = pinsAt(view, path);
  if (pins.length === 0) return undefined;
  const stopped = movable(view, pins, path, to);
  const moved = [...new Set(stopped.map(({ serviceName }) => serviceName))].map((name) => {
    const isMoved = (one: HostPath): boolean =>
      overlaps(one.path, path) &&
      stopped.some((pin) => pin.serviceName === name && pin.slot === one.slot);
    const paths = (view.get('hostPaths', name)?.paths ?? []).map((one) =>
      isMoved(one)
        ? { slot: one.slot, path: one.path, nodeId: to, hostname: hostOfNode(view, to) }
        : one,
    );
    return patchOf('hostPaths', name, { paths });
  });
  return [...moved, ...evictions(stopped.flatMap(({ tasks }) => tasks))];
}
