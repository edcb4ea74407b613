import { daemonFault } from '../../common/errors.ts';
import type { Service, Task } from '../../model/objects.ts';
import { secondReplicaText } from '../../model/reason.ts';
import { templateFrom } from '../../model/template.ts';
import { shellWord } from '../../common/shell.ts';
import type { Draft } from '../../store/changes.ts';
import { homesOf } from '../../store/homes.ts';
import { hostOfNode, isNodeUp } from '../../store/lookups.ts';
import { Store } from '../../store/store.ts';
import type { View } from '../../store/view.ts';
import { isWanted } from '../../common/task-state.ts';
import { type Claimant, localClaimsOf } from '../../orchestration/volume-placement/claims.ts';
import { dataName } from '../../orchestration/volume-placement/exclusive-data.ts';
import { constraintsAllow } from '../../orchestration/volume-placement/homes.ts';
import {
  pinnedPathsOf,
  unpinAdvice,
  movePathAdvice,
} from '../../orchestration/volume-placement/host-paths.ts';
import { moveCopyAdvice } from '../../orchestration/volume-placement/outage.ts';
import { singleDatabasePathOf } from '../../orchestration/volume-placement/single-database.ts';

/**
 * Refuses an update whose constraints would evict a running task from the only node that has its data. A replica that is
 * already down loses nothing, so it does not count. Automatic rollbacks are not checked.
 * @param service The service with its new spec.
 */
export function requireDataInReach(view: View, service: Service): void {
  const template = templateFrom(service);
  const replicas = service.spec.Mode.Replicated?.Replicas ?? 0;
  if (!template.spec.Placement?.Constraints?.length) return;
  // A slot above the replica count may stand in for an unhealthy replica. Such a slot is checked too, unless this update scales down.
  const isScaledDown = replicas < (view.service(service.id)?.spec.Mode.Replicated?.Replicas ?? 0);
  const isEvicted = ({ slot, nodeId, desired, status }: Task): boolean =>
    slot > 0 &&
    (slot <= replicas || !isScaledDown) &&
    isWanted(desired) &&
    status.state === 'running' &&
    isNodeUp(view, nodeId) &&
    !constraintsAllow({ ...template, slot }, view.node(nodeId));
  const evicted = [...view.tasksOfService(service.id)].filter(isEvicted);
  if (evicted.length === 0) return;
  // The same update may change the labels or the mounts, so the data is looked up in a copy of the state that has the new spec.
  const next = Store.copyOf(view);
  next.apply({
    index: next.index + 1,
    at: service.meta.updatedAt,
    changes: [{ op: 'patch', kind: 'service', id: service.id, fields: { spec: service.spec } }],
  });
  for (const { slot, nodeId } of evicted) {
    const [data, remedy] = tieOf(next, { ...template, slot }, nodeId) ?? [];
    if (data === undefined) continue;
    throw daemonFault(
      'FailedPrecondition',
      `the constraints exclude node ${hostOfNode(view, nodeId)}, which has ${data}, so ${service.spec.Name}.${slot} would stop and could not start again. To move it, ${remedy}`,
    );
  }
}

/**
 * Refuses a second replica of a database that has only ever had one. Rollbacks are not checked.
 * @param service The service with its new spec.
 */
export function requireOneDatabase(view: View, service: Draft<'service'>): void {
  const { Name, Mode } = service.spec;
  if ((Mode.Replicated?.Replicas ?? 0) <= 1) return;
  const path = singleDatabasePathOf(view, service);
  if (path !== undefined)
    throw daemonFault('FailedPrecondition', `cannot scale ${Name}: ${secondReplicaText(path)}`);
}

/** Returns two texts for the error: the volume or host path that ties the replica to this node, and how to move it. Undefined if none. */
function tieOf(view: View, slot: Claimant, nodeId: string): readonly [string, string] | undefined {
  const scaleDown = `run "docker service scale ${shellWord(slot.serviceName)}=0"`;
  for (const { name, user, isPinned } of localClaimsOf(view, slot)) {
    const copy = homesOf(view.get('home', name)).find(({ users }) => users.includes(user));
    if (!isPinned || copy?.nodeId !== nodeId) continue;
    const move = moveCopyAdvice(view, name, copy);
    return [dataName(name), `${scaleDown}, change the constraints, ${move}, and scale it up again`];
  }
  const path = pinnedPathsOf(view, slot).find((one) => one.nodeId === nodeId);
  return (
    path && [
      `${path.path} on a local disk`,
      `${scaleDown}, change the constraints, ${movePathAdvice(path)}. Then scale it up again. If every node has the files, ${unpinAdvice(path)} instead`,
    ]
  );
}
