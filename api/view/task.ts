import type { Task } from '../../domain/model/objects.ts';
import { runsPlugin } from '../../domain/model/plugin.ts';
import { reasonOf } from '../../domain/model/task-status.ts';
import { taskStateRank } from '../../domain/common/task-state.ts';
import { omitEmptyField, goTime, metaOf } from './meta.ts';
import { attachmentsView, type Networks, noNetworks } from './network.ts';
import {
  fieldsOrNone,
  integerOf,
  readGenerics,
  readPorts,
  textOf,
  unsignedOf,
} from './readable.ts';
import { iterationView, taskSpecView } from './service.ts';

type Fields = Readonly<Record<string, unknown>>;

/** Returns a task's `ContainerStatus`. As in Swarm, it is present from `starting` on, even without a container (swarm-compat §2.5). */
function containerStatus(state: string, stored: unknown) {
  const rank = Object.hasOwn(taskStateRank, state)
    ? taskStateRank[state as Task['status']['state']]
    : 0;
  if (stored === undefined && rank < taskStateRank.starting) return undefined;
  const { id, pid, exitCode } = fieldsOrNone(stored);
  return { ContainerID: textOf(id), PID: integerOf(pid), ExitCode: integerOf(exitCode) };
}

/** Reports whether the task runs a plugin. It tolerates any value as the spec, which an unreadable record may have. */
const isPlugin = ({ spec }: Pick<Task, 'spec'>): boolean => runsPlugin(fieldsOrNone(spec));

function statusView({ at, state, message, err, container, ports }: Fields, task: Task) {
  return {
    Timestamp: goTime(at),
    State: textOf(state),
    Message: textOf(message) || undefined,
    Err: textOf(err) || undefined,
    Reason: textOf(reasonOf(task)) || undefined,
    ContainerStatus: isPlugin(task) ? undefined : containerStatus(textOf(state), container),
    PortStatus: omitEmptyField('Ports', readPorts(ports)),
  };
}

/**
 * Returns undefined for an empty list, so that JSON omits it, like Go's `omitempty`. Spreading objects is too slow for thousands of tasks.
 */
const orAbsent = <T>(list: readonly T[] | undefined): readonly T[] | undefined =>
  list === undefined || list.length === 0 ? undefined : list;

type TaskSpecView = Omit<ReturnType<typeof taskSpecView>, 'Runtime'>;

/** A cache of spec views, because the tasks of a service share one spec. */
const specViews = new WeakMap<object, TaskSpecView>();
function specView(spec: Task['spec']): TaskSpecView {
  const known = specViews.get(spec);
  if (known !== undefined) return known;
  const { Runtime: _, ...view } = taskSpecView(spec);
  // an unreadable record may have any value there
  if (spec instanceof Object) specViews.set(spec, view);
  return view;
}

function allAttachments({ addresses, pluginAddresses }: Task, networks: Networks) {
  const ofCluster = attachmentsView(addresses, networks);
  return pluginAddresses === undefined
    ? ofCluster
    : [...ofCluster, ...attachmentsView(pluginAddresses, networks)];
}

/** Returns Docker's Task object (swarm-compat §2.5). */
export function taskView(task: Task, networks: Networks = noNetworks) {
  const { ID, Version, CreatedAt, UpdatedAt } = metaOf(task);
  return {
    ID,
    Version,
    CreatedAt,
    UpdatedAt,
    Labels: {},
    Spec: specView(task.spec),
    ServiceID: textOf(task.serviceId),
    Slot: unsignedOf(task.slot) || undefined,
    NodeID: textOf(task.nodeId) || undefined,
    Status: statusView(fieldsOrNone(task.status), task),
    DesiredState: textOf(task.desired),
    JobIteration: task.run === undefined ? undefined : iterationView(task.run),
    GenericResources: orAbsent(readGenerics(task.generic)),
    NetworksAttachments: orAbsent(allAttachments(task, networks)),
    Volumes: null,
    // natswarm's own field. It marks the one failed task that a service keeps beyond its task history, so that its log stays readable.
    IsEvidence: task.isEvidence,
  };
}
