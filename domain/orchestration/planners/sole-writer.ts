/**
 * A container keeps running when its daemon is killed or stopped. If it is a service's only replica and writes to shared storage, a
 * successor on another node would be a second writer. So the task is probed over its networks from other tasks, and these rules apply:
 *
 * - The task stays, and no successor starts, until the probes have failed. Even a new leader or a short grace period waits for the probes.
 * - A task that has responded in this outage counts as stopped only after it has been silent for the default grace period.
 * - Such a task keeps its slot's successors waiting even if the service is scaled meanwhile.
 * - A probe that could not run is no evidence against the task.
 * - `start-first` and the policy `prefer` allow two writers, and a drain of the node overrides the probes.
 *
 * Planners call `writerWaitOf`. The leader sends the probes from `writerProbes`, and stores their results with `writersProbed`.
 */
import type { TaskProbe } from '../sessions/stopped-node.ts';
import { probesTo } from '../sessions/unreachable-node.ts';
import { listIn } from '../../store/kinds/kind.ts';
import { limits } from '../../common/limits.ts';
import { absenceOf, downSince, isSilent } from '../../model/node-state.ts';
import type { Node, Task } from '../../model/objects.ts';
import type { Reason } from '../../model/reason.ts';
import type { Mount } from '../../model/spec.ts';
import { isStopping } from '../../model/task-phase.ts';
import type { Slot } from '../replicas/slot.ts';
import { isNodeLocal } from '../../spec/labels/volume.ts';
import { type Change, patchNode } from '../../store/changes.ts';
import { homesOf } from '../../store/homes.ts';
import { hostOfNode } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import {
  type Claimant,
  localClaimsOf,
  stableName,
  volumePolicyOf,
  withSidecars,
} from '../volume-placement/claims.ts';
import { pinnedPathsOf, writtenPathsOf } from '../volume-placement/host-paths.ts';

/** Returns why the task must not be replaced, unless the probes have shown that it has stopped. */
export function writerWaitOf(view: View, task: Task): Reason | undefined {
  const main = ownerOrSelf(view, task);
  if (probeResultOf(view, main) === 'silent' || !isSoleWriter(view, main)) return undefined;
  return { kind: 'sole-writer', node: hostOfNode(view, task.nodeId) };
}

/** Returns why no task of the slot may start: an old task that cannot be stopped may still write. This wait has no time limit. */
export const writerWaitIn = (view: View, { tasks }: Slot): Reason | undefined =>
  tasks
    .filter(isStopping)
    .map((task) => writerWaitOf(view, task))
    .find((wait) => wait !== undefined);

/** Returns the owner of a sidecar, because a sidecar starts and stops with it. Any other task is returned itself. */
const ownerOrSelf = (view: View, task: Task): Task => view.task(task.owner?.id ?? '') ?? task;

/** Reports whether the task was started on a node that has since fallen silent, and must not run twice. */
function isSoleWriter(view: View, task: Task): boolean {
  const node = view.node(task.nodeId);
  // A node is silent if it is down because its daemon sends no heartbeats.
  if (node === undefined || !isSilent(node) || absenceOf(node) === undefined) return false;
  if (node.spec.Availability === 'drain') return false;
  if (task.status.state !== 'starting' && task.status.state !== 'running') return false;
  const service = view.service(task.serviceId);
  if (service === undefined) return false;
  // A task that has responded as the only replica remains the sole writer, even if the service has been scaled since.
  const isOnlyReplica =
    service.spec.Mode.Replicated?.Replicas === 1 || probeResultOf(view, task) === 'responded';
  if (!isOnlyReplica) return false;
  if (service.spec.UpdateConfig?.Order === 'start-first') return false;
  if (volumePolicyOf(view, service) === 'prefer') return false;
  if (isPinnedToItsNode(view, task)) return false;
  return (
    withSidecars(view, task).some((slot) => writesSharedStorage(view, slot, node.id)) &&
    !isSuperseded(view, task)
  );
}

/** Returns whether the task responds to the probes, or `unknown` before their first result. */
function probeResultOf(view: View, { id, nodeId }: Task): 'responded' | 'silent' | 'unknown' {
  const node = view.node(nodeId);
  const responds = node && absenceOf(node)?.writers?.[id];
  if (responds === true) return 'responded';
  return responds === false ? 'silent' : 'unknown';
}

/** Reports whether the replica waits for this node anyway. That ends when its volume is given up, or gets a home on another node. */
const isPinnedToItsNode = (view: View, task: Task): boolean =>
  pinnedPathsOf(view, task).length > 0 ||
  localClaimsOf(view, task).some(
    ({ name, isPinned }) =>
      isPinned && homesOf(view.get('home', name)).some(({ nodeId }) => nodeId === task.nodeId),
  );

/** Reports whether a later task of the slot has run, so that waiting for this one would prevent nothing. */
const isSuperseded = (view: View, { id, serviceId, slot, meta }: Task): boolean =>
  [...view.tasksOfService(serviceId)].some(
    (other) =>
      other.id !== id &&
      other.slot === slot &&
      other.runningAt !== undefined &&
      other.meta.createdAt > meta.createdAt,
  );

/** Reports whether the slot writes to storage that other nodes may reach. A bind mount counts unless it was reported as a local disk. */
function writesSharedStorage(view: View, slot: Claimant, nodeId: string): boolean {
  const service = view.service(slot.serviceId);
  if (service === undefined || volumePolicyOf(view, service) === 'prefer') return false;
  const localPaths = view.get('hostPaths', slot.serviceName)?.paths ?? [];
  const isLocal = (path: string): boolean =>
    localPaths.some((one) => one.nodeId === nodeId && one.path === path);
  return (
    writtenPathsOf(slot).some(({ path }) => !isLocal(path)) ||
    listIn<Mount>(slot.spec.ContainerSpec?.Mounts).some(
      (mount) => !mount.ReadOnly && mayBeShared(view, slot, mount),
    )
  );
}

/** Reports whether a volume's data may be on another machine. Any `device` counts, because not every network file system is known. */
function mayBeShared(view: View, slot: Claimant, mount: Mount): boolean {
  const { Type, Source = '', VolumeOptions } = mount;
  const { Name: driver, Options: options } = VolumeOptions?.DriverConfig ?? {};
  if (Type === 'cluster') return true;
  if (Type !== 'volume' || options?.['type'] === 'tmpfs') return false;
  if (options?.['device'] !== undefined) return true;
  if (Source === '') return false;
  const home = view.get('home', stableName(Source, slot));
  return (
    !isNodeLocal(driver, options) ||
    home?.isShared === true ||
    home?.copies.some(({ isOnNetwork }) => isOnNetwork) === true
  );
}

/** Reports whether the slot has a sole writer on a silent node that still responds to probes. */
export const hasRespondingWriter = (view: View, { tasks }: Slot): boolean =>
  tasks.some((task) => probeResultOf(view, task) === 'responded' && isSoleWriter(view, task));

/** Returns the tasks of a node that need probes. */
export const soleWritersOn = (view: View, node: Node): readonly Task[] =>
  isSilent(node)
    ? [...view.tasksOfNode(node.id)].filter((task) => !task.owner && isSoleWriter(view, task))
    : [];

/** How many tasks probe each writer. A single task with a broken network must not decide alone. */
const probesPerWriter = 2;

/**
 * Returns the probes of a writer, each from another node. Only tasks that ran before the outage send them, because a node without its
 * daemon learns no route to tasks that started later, and so the writer could not reply to them.
 */
export function writerProbes(view: View, writer: Task): readonly TaskProbe[] {
  const since = downSince(view.node(writer.nodeId)) ?? 0;
  const probes = new Map<string, TaskProbe>();
  for (const probe of probesTo(view, writer)) {
    if ((probe.from.runningAt ?? since) < since) probes.set(probe.from.nodeId, probe);
    if (probes.size === probesPerWriter) break;
  }
  return [...probes.values()];
}

/** One round of probes. A result is undefined if its probe could not run. */
export interface ProbeRound {
  readonly hostResponds: boolean;
  readonly results: ReadonlyMap<string, readonly (boolean | undefined)[]>;
}

/** Reports whether a writer counts as running in this round: its host is up, and not all of its own probes have failed. */
export function respondsIn({ hostResponds, results }: ProbeRound, taskId: string): boolean {
  const own = results.get(taskId) ?? [];
  const isHostUp = hostResponds || [...results.values()].flat().includes(true);
  const hasFailed = own.length > 0 && own.every((result) => result === false);
  return isHostUp && !hasFailed;
}

/**
 * Records the verdicts of a round, unless the node has returned since it was probed.
 * @param silentMs for each probed writer, how long its probes have failed; undefined if it has responded
 */
export function writersProbed(
  view: View,
  probed: Node,
  silentMs: ReadonlyMap<string, number | undefined>,
): readonly Change[] {
  const node = view.node(probed.id);
  const absence = node && absenceOf(node);
  if (absence === undefined || absence.since !== absenceOf(probed)?.since) return [];
  const storedVerdicts = absence.writers ?? {};
  const countsAsRunning = (taskId: string, silentForMs: number | undefined): boolean => {
    if (silentForMs === undefined) return true;
    const hasRespondedBefore = storedVerdicts[taskId] === true;
    return hasRespondedBefore && silentForMs < limits.outageGraceMs;
  };
  const verdicts = [...silentMs].map(([id, ms]) => [id, countsAsRunning(id, ms)] as const);
  const isUnchanged = verdicts.every(([id, isRunning]) => storedVerdicts[id] === isRunning);
  if (isUnchanged) return [];
  const writers = Object.fromEntries(verdicts);
  return [patchNode(probed.id, { absence: { ...absence, writers } })];
}
