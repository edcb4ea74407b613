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
  /** The services whose tasks have yet to leave. */
  readonly leaving: readonly Tenant[];
  /** The services with an unfinished move from this node. */
  readonly moving: readonly Service[];
  /** Why the node cannot be emptied without an outage. */
  readonly obstacle: string | undefined;
}

export function evacuationOf(view: View, nodeId: string, now: number): Evacuation {
  const tenants = tenantsOf(view, nodeId);
  const staysWithData = (service: Service): boolean =>
    isRebooting(view.node(nodeId)) && hasBoundData(view, service);
  const leaving = tenants.filter(
    ({ kind, service }) => kind === 'stateless' && !staysWithData(service),
  );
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

function failedMove(view: View, service: Service, now: number): string | undefined {
  const moved = [...view.tasksOfService(service.id)].filter(
    ({ specVersion }) => specVersion === service.specVersion,
  );
  // Only moved slots count, because another may have been in a restart loop before. If a moved task is unknown, any slot may be its.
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

export const pausedUpdateAmong = (view: View, tenants: readonly Tenant[]): string | undefined =>
  tenants.map((tenant) => pausedUpdate(view, tenant)).find(Boolean);

/** Returns an obstacle if the service's update is paused: its old tasks run, but their replacements would get the spec that has failed. */
function pausedUpdate(view: View, { service, tasks }: Tenant): string | undefined {
  if (!isPaused(service) || service.moving || isGated(service) || isJob(service)) return undefined;
  if (keepsOldVersions(service)) return undefined;
  const [check, { Name }] = [new DirtyCheck(service), service.spec];
  return tasks.some((task) => check.isDirty(task, view.node(task.nodeId)))
    ? `the update of ${Name} is paused, so its tasks would return with the version that has failed; first roll it back, or update it again`
    : undefined;
}
