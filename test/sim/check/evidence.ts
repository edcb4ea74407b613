import { isTerminal } from '../../../domain/common/task-state.ts';
import type { Cluster } from '../world/cluster.ts';
import type { Seen } from './audit.ts';
import { Violation } from './violation.ts';

/** A kept task has failed, belongs to its service, and is neither wanted nor brought back as a task. */
export function checkEvidence({ applied, store }: Pick<Seen, 'applied' | 'store'>): void {
  for (const { kind, id, before, after } of applied) {
    if (kind === 'task' && after !== undefined) {
      const [record] = store.where('evidence', 'task', id);
      if (record && !isTerminal(after.status.state))
        throw new Violation('evidence', `the kept task ${id} is ${after.status.state}`);
      if (after.isEvidence) throw new Violation('evidence', `task ${id} is stored as a kept one`);
    }
    if (kind !== 'evidence' || after === undefined) continue;
    const { task } = after;
    const hasFailed = ['failed', 'rejected'].includes(task.status.state) && !task.endedInOutage;
    if (!hasFailed || task.desired !== 'shutdown' || task.serviceId !== id)
      throw new Violation('evidence', `${id} keeps ${task.id}, which is ${task.status.state}`);
    if (before?.task.id === task.id)
      throw new Violation('evidence', `${id} keeps ${task.id} again`);
  }
}

/** Once the swarm has converged, each kept task has a reason to stay, and the node of a failed one knows that it is kept. */
export function unsettledEvidence(cluster: Cluster): readonly string[] {
  const { store } = cluster.audit;
  const limit = store.cluster()?.spec.Orchestration.TaskHistoryRetentionLimit ?? 5;
  return [...store.list('evidence')].flatMap(({ id, task }) => {
    const node = store.node(task.nodeId);
    if (!store.service(id) || !node || node.lowDisk || limit === 0 || limit === 1)
      return `task ${task.id} is still kept`;
    const isKnown = cluster.host(task.nodeId)?.agent?.keptTaskIds().includes(task.id);
    return isKnown || task.status.state === 'rejected'
      ? []
      : `${task.nodeId} does not keep task ${task.id}`;
  });
}
