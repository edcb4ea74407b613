import { strict as assert } from 'node:assert';
import type { Task } from '../../../domain/model/objects.ts';
import type { Applied } from '../../../domain/store/changes.ts';
import type { View } from '../../../domain/store/view.ts';

const serves = ({ status, desired, displaced }: Task): boolean =>
  status.state === 'running' && desired === 'running' && !displaced;

const isUnhealthy = ({ status }: Task): boolean => status.reason === 'unhealthy';

/**
 * Checks a transaction against the rule that natswarm stops a member only while all others run. It judges by the containers, and does
 * not use the module that implements the rule. The view may have only one cluster.
 */
export function checkQuorum(view: View, applied: readonly Applied[]): void {
  const services = [...view.list('service')].filter(({ spec }) => spec.Labels['natswarm.quorum']);
  const isLive = (nodeId: string): boolean => view.node(nodeId)?.status.state === 'ready';
  const isMember = ({ serviceId }: Task): boolean => services.some(({ id }) => id === serviceId);
  const size = services.reduce((sum, { spec }) => sum + (spec.Mode.Replicated?.Replicas ?? 0), 0);
  const serving = (): readonly Task[] =>
    services
      .flatMap(({ id }) => [...view.tasksOfService(id)])
      .filter((task) => serves(task) && isLive(task.nodeId));
  for (const { kind, id, before, after } of applied) {
    if (kind === 'node' && after?.spec.Labels['reboot.availability'] && isLive(id)) {
      const drains = after.spec.Availability === 'drain' && before?.spec.Availability !== 'drain';
      const here = drains ? serving().filter(({ nodeId }) => nodeId === id) : [];
      const isElsewhere = (tasks: readonly Task[]): boolean =>
        tasks.findLast(({ nodeId }) => nodeId !== '')?.nodeId !== id;
      const down = services
        .flatMap((service) => [
          ...Map.groupBy([...view.tasksOfService(service.id)], ({ slot }) => slot).values(),
        ])
        .filter((tasks) => tasks.at(-1)?.desired !== 'remove' && isElsewhere(tasks))
        .filter((tasks) => !tasks.some((task) => serving().includes(task)));
      assert(
        here.length === 0 || down.length === 0,
        `the reboot of ${id} stops a member while another is down`,
      );
    }
    if (kind !== 'task' || !before || !after || !isMember(after)) continue;
    const isStopped = serves(before) && !serves(after) && after.status.state === 'running';
    const node = view.node(after.nodeId);
    // a drain, a scale, a backup and a lost node have rules of their own, and a displaced task was judged before
    const isExempt =
      after.desired === 'remove' ||
      !isLive(after.nodeId) ||
      node?.spec.Availability === 'drain' ||
      [...view.tasksOfNode(after.nodeId)].some(isHoldingBackup);
    if (!isStopped || isExempt) continue;
    const stopped = `${after.serviceName}.${after.slot} was stopped`;
    // the user may restart an unhealthy member with its own version, as its node would soon
    const { ForceUpdate, ContainerSpec } = view.service(after.serviceId)?.spec.TaskTemplate ?? {};
    const isForced =
      isUnhealthy(before) &&
      ForceUpdate !== before.spec.ForceUpdate &&
      ContainerSpec?.Image === before.spec.ContainerSpec.Image;
    assert(
      isForced || serving().length >= size - 1,
      `${stopped}, and only ${serving().length} of ${size} members run`,
    );
    assert(
      isUnhealthy(before) || !serving().some(isUnhealthy),
      `${stopped}, although it was healthy and another member is not`,
    );
  }
  const holding = [...view.list('task')].filter(
    (task) => isHoldingBackup(task) && isLive(task.nodeId),
  );
  const begins = applied.some(
    ({ kind, before, after }) =>
      kind === 'task' && after && isHoldingBackup(after) && !(before && isHoldingBackup(before)),
  );
  assert(!begins || size === 0 || holding.length <= 1, 'two members are held by their backups');
}

const isHoldingBackup = ({ serviceName, desired, status }: Task): boolean =>
  /^db.*-backup/.test(serviceName) &&
  desired === 'complete' &&
  ['ready', 'starting'].includes(status.state);
