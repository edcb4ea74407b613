import type { Service } from '../model/objects.ts';
import { DirtyCheck } from '../orchestration/planners/dirty.ts';
import { loopIn } from '../orchestration/replicas/exits.ts';
import { isGated } from '../orchestration/planners/gates.ts';
import { type Slot, slotsOf } from '../orchestration/replicas/slot.ts';
import { isActive, isPaused, keepsOldVersions } from '../orchestration/planners/update-state.ts';
import { isJob } from '../model/mode.ts';
import { failureText, lastFailure } from '../orchestration/planners/failure.ts';
import type { View } from '../store/view.ts';
import { hasBoundData } from '../orchestration/volume-placement/bound-data.ts';
import { type Tenant, tenantsOf } from './dependents.ts';
import { isRebooting } from '../spec/labels/reboot.ts';

/** The progress of moving a node's tasks to other nodes. */
export interface Evacuation {
  /** The services whose tasks have yet to leave. A "tenant" is a service together with its tasks on this node. */
  readonly leaving: readonly Tenant[];
  /** The services with an unfinished move from this node. */
  readonly moving: readonly Service[];
  /** Why the node cannot be emptied without an outage. */
  readonly obstacle: string | undefined;
}

/** Returns what still has to leave a node before it is rebooted or retired, and what prevents that. */
export function evacuationOf(view: View, nodeId: string, now: number): Evacuation {
  const tenants = tenantsOf(view, nodeId);
  // During a reboot, a service with data in a bind mount waits for the node, because another node would not have that data.
  const staysWithData = (service: Service): boolean =>
    isRebooting(view.node(nodeId)) && hasBoundData(view, service);
  const leaving = tenants.filter(
    ({ kind, service }) => kind === 'stateless' && !staysWithData(service),
  );
  // A move is a rolling update that replaces the tasks whose IDs are in `service.moving`. It is unfinished until that update has ended.
  // A slot in a restart loop soon drops the moved task from its history, so an unknown task counts as this node's.
  const moving = [...view.list('service')].filter(
    (service) =>
      (isActive(service) || isPaused(service) || service.updateStatus === undefined) &&
      service.moving?.some((id) => (view.task(id)?.nodeId ?? nodeId) === nodeId),
  );
  const obstacles = [
    ...moving.map((service) => failedMove(view, service, now)),
    pausedUpdateAmong(view, tenants),
  ];
  return { leaving, moving, obstacle: obstacles.find(Boolean) };
}

/** Returns an obstacle if the service's moved tasks fail on their new nodes, or undefined if the move is going well. */
function failedMove(view: View, service: Service, now: number): string | undefined {
  const moved = [...view.tasksOfService(service.id)].filter(
    ({ specVersion }) => specVersion === service.specVersion,
  );
  // Only moved slots count, because another slot may have been in a restart loop before the move.
  // If a moved task is no longer in the state, its slot is unknown, so every slot counts.
  const movedSlots = new Set(service.moving?.map((id) => view.task(id)?.slot));
  const isMoved = ({ key }: Slot): boolean =>
    movedSlots.has(Number(key)) || movedSlots.has(undefined);
  // With the failure action `continue`, the move is never paused, so restart loops count as failures too.
  const isLooping = [...slotsOf(service, moved).values()].some(
    (slot) => isMoved(slot) && loopIn(view, slot, now).length > 0,
  );
  if (!isPaused(service) && !isLooping) return undefined;
  const failed = lastFailure(moved);
  return `${service.spec.Name} cannot start on another node${failed ? ` (${failureText(failed)})` : ''}`;
}

/** Returns the first obstacle that a paused update of one of these services causes, or undefined if there is none. */
export const pausedUpdateAmong = (view: View, tenants: readonly Tenant[]): string | undefined =>
  tenants.map((tenant) => pausedUpdate(view, tenant)).find(Boolean);

/** Returns an obstacle if the service's update is paused: its old tasks run, but their replacements would get the spec that has failed. */
function pausedUpdate(view: View, { service, tasks }: Tenant): string | undefined {
  // A paused move is reported by `failedMove`. A "gated" update has not passed its job, canary or URL check yet.
  if (!isPaused(service) || service.moving || isGated(service) || isJob(service)) return undefined;
  // The tasks of a replicated database restart with their old spec while its update is paused, so they can move safely.
  if (keepsOldVersions(service)) return undefined;
  const [dirtyCheck, { Name }] = [new DirtyCheck(service), service.spec];
  return tasks.some((task) => dirtyCheck.isDirty(task, view.node(task.nodeId)))
    ? `the update of ${Name} is paused, so its tasks would return with the version that has failed; first roll it back, or update it again`
    : undefined;
}
