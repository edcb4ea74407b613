import type { Node, Service, Task } from '../../model/objects.ts';
import { sortedPorts } from '../../model/ports.ts';
import type { EndpointSpec, TaskSpec } from '../../model/spec.ts';
import { sameData } from '../../common/same-data.ts';
import { type Constraint, nodeMatches, parseConstraints } from '../../spec/constraint.ts';
import { recordErrorOf } from '../../model/record-error.ts';
import { permissionsIn } from '../../spec/labels/client.ts';
import { withoutBackupLabels } from '../../spec/labels/mount.ts';
import type { View } from '../../store/view.ts';
import { isWanted, taskStateRank } from '../../common/task-state.ts';

/** The parts in which a task's spec differs from its service's spec. */
export interface SpecDifference {
  readonly placement: boolean;
  readonly registryAuth: boolean;
  /** Anything else differs: the remaining task spec, the permissions in the service's labels, or the endpoint's mode and ports. */
  readonly rest: boolean;
}

export function specDifference(
  service: Pick<Service, 'spec'>,
  task: Pick<Task, 'spec' | 'endpoint' | 'serviceLabels'>,
): SpecDifference {
  const wanted = service.spec.TaskTemplate;
  const found = task.spec;
  return {
    placement: !sameData(wanted.Placement, found.Placement),
    registryAuth: !sameData(wanted.ContainerSpec.PullOptions, found.ContainerSpec.PullOptions),
    rest:
      !sameData(comparableSpec(wanted), comparableSpec(found)) ||
      !sameData(permissionsIn(service.spec.Labels), permissionsIn(task.serviceLabels)) ||
      !sameData(comparableEndpoint(service.spec.EndpointSpec), comparableEndpoint(task.endpoint)),
  };
}

/** Returns a task spec without the parts that are compared separately or not at all. */
const comparableSpec = (spec: TaskSpec): object => ({
  ...spec,
  Placement: undefined,
  ContainerSpec: {
    ...spec.ContainerSpec,
    PullOptions: undefined,
    // a new backup schedule is no reason to restart a database
    Mounts: spec.ContainerSpec.Mounts?.map(withoutBackupLabels),
  },
});

const comparableEndpoint = (spec: EndpointSpec | undefined): object => ({
  Mode: spec?.Mode ?? 'vip',
  Ports: sortedPorts(spec),
});

/** Finds the tasks that a rolling update to one version of a service must replace (swarm-compat §4.7, first row). */
export class DirtyCheck {
  readonly #service: Service;
  readonly #moving: ReadonlySet<string>;
  /** Caches the differences by spec version. All tasks of one version share a spec, so it is compared once. */
  readonly #differences = new Map<number, SpecDifference>();
  #constraints: readonly Constraint[] | undefined;

  constructor(service: Service) {
    this.#service = service;
    this.#moving = new Set(service.moving);
  }

  /**
   * Reports whether the task is outdated, so that the update must replace it.
   * @param node the task's node, if it still exists
   */
  isDirty(task: Task, node: Node | undefined): boolean {
    if (task.specVersion === this.#service.specVersion) return false;
    // `moving` lists tasks that the update replaces only to move them to another node, although their spec is current.
    if (this.#moving.has(task.id) && isWanted(task.desired)) return true;
    const difference = this.#differences.getOrInsertComputed(task.specVersion, () =>
      specDifference(this.#service, task),
    );
    if (difference.rest || (difference.registryAuth && !isPastPull(task))) return true;
    // A change of only the placement replaces no task whose node still meets the constraints.
    return difference.placement && !(node !== undefined && this.#fits(node));
  }

  /** Reports whether the node meets the new constraints. An unreadable node counts as meeting them, so that its tasks keep running. */
  #fits(node: Node): boolean {
    if (recordErrorOf(node) !== undefined) return true;
    this.#constraints ??= parseConstraints(
      this.#service.spec.TaskTemplate.Placement?.Constraints ?? [],
    );
    return nodeMatches(this.#constraints, node);
  }
}

/** Returns the wanted tasks that an update to the service's present spec has yet to replace. */
export function outdatedTasksOf(view: View, service: Service): readonly Task[] {
  const check = new DirtyCheck(service);
  return [...view.tasksOfService(service.id)].filter(
    (task) => isWanted(task.desired) && check.isDirty(task, view.node(task.nodeId)),
  );
}

/** Reports whether the task's image is already on its node, so that new registry credentials do not matter. */
const isPastPull = (task: Task): boolean =>
  isWanted(task.desired) &&
  taskStateRank[task.status.state] >= taskStateRank.ready &&
  taskStateRank[task.status.state] <= taskStateRank.running;
