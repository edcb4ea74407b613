import type { PlacementForecast } from '../../model/api-service.ts';
import type { Task } from '../../model/objects.ts';
import { hostPorts } from '../../model/ports.ts';
import type { ServiceSpec } from '../../model/spec.ts';
import { planService } from '../../orchestration/planners/plan-service.ts';
import { Scheduler } from '../../orchestration/scheduler/schedule.ts';
import { sidecarLabel } from '../../spec/labels/compose.ts';
import { engineLabels } from '../../spec/labels/engine.ts';
import { isJobTemplate, jobTemplateLabels } from '../../spec/job-template.ts';
import { startLabel } from '../../spec/labels/read.ts';
import type { Change } from '../../store/changes.ts';
import { hostOfNode } from '../../store/lookups.ts';
import { Store } from '../../store/store.ts';
import type { View } from '../../store/view.ts';
import { localClaimsOf, slotNameOf } from '../../orchestration/volume-placement/claims.ts';
import { isDirectory } from '../../orchestration/volume-placement/directories.ts';
import { type Inventories, surveyDue, surveyed } from './tracking.ts';

/** Predicts where the stateful tasks of these services would run, by running the planner and scheduler on a copy of the store. */
export function forecastPlacement(
  view: View,
  specs: readonly ServiceSpec[],
  inventories: Inventories,
  now: number,
): PlacementForecast {
  const store = Store.copyOf(view);
  const apply = (changes: readonly Change[]): unknown =>
    store.apply({ index: store.index + 1, at: now, changes });
  // Each service gets its new spec and loses its tasks, so that all of its replicas are placed afresh.
  const serviceIds: string[] = [];
  for (const given of specs) {
    const { id = given.Name, specVersion = 0 } = store.serviceByName(given.Name) ?? {};
    const oldTasks = [...store.tasksOfService(id)];
    apply(oldTasks.map((task) => ({ op: 'delete', kind: 'task', id: task.id })));
    const service = { id, spec: startingAtOnce(given), specVersion: specVersion + 1 };
    apply([{ op: 'put', kind: 'service', object: service }]);
    serviceIds.push(id);
  }
  let taskCount = 0;
  for (const id of serviceIds)
    apply(planService(store, id, { now, newId: () => `planned${++taskCount}` }).changes);
  const tasks = (): readonly Task[] => serviceIds.flatMap((id) => [...store.tasksOfService(id)]);
  // The scheduler needs to know which nodes already have the volumes, so that is recorded from the nodes' volume lists first.
  apply(surveyed(store, surveyDue(store, tasks()), inventories, now));
  apply(new Scheduler(store).pass(store, { now }).changes);
  return tasks().flatMap((task) => forecastOfTask(store, task) ?? []);
}

/**
 * Describes where a task was placed, and which data it would find there. Returns undefined for a task without volumes and bind mounts,
 * and for one that has neither a node nor an error that explains why.
 */
function forecastOfTask(view: View, task: Task): PlacementForecast[number] | undefined {
  const volumes = localClaimsOf(view, task)
    .map(({ name }) => name)
    .filter((name) => !isDirectory(name));
  const bindSources = (task.spec.ContainerSpec.Mounts ?? [])
    .filter(({ Type }) => Type === 'bind')
    .map(({ Source = '' }) => Source);
  if (volumes.length === 0 && bindSources.length === 0) return undefined;
  const hasNode = task.nodeId !== '';
  if (!hasNode && !task.status.err) return undefined;

  const deleted = volumes.filter((name) => view.get('home', name)?.wasDeleted);
  const exists = (name: string): boolean =>
    !deleted.includes(name) && task.localVolumes?.some((one) => one.name === name) === true;
  const volumeTexts = volumes.map((name) => `${exists(name) ? 'existing' : 'new'} volume ${name}`);
  const reason = task.status.err ?? [...volumeTexts, ...bindSources].join(', ');
  if (!hasNode) return { task: slotNameOf(task), reason };

  const created = volumes.filter((name) => !exists(name));
  return {
    task: slotNameOf(task),
    reason,
    node: hostOfNode(view, task.nodeId),
    ...(created.length > 0 && { created }),
    ...(deleted.length > 0 && { deleted }),
  };
}

/**
 * Returns the spec without what a task would wait for before scheduling: addresses, other services and its schedule. A job template is
 * treated as one of its jobs.
 */
function startingAtOnce(spec: ServiceSpec): ServiceSpec {
  const { [startLabel]: _, [jobTemplateLabels.parameters]: _parameters, ...labels } = spec.Labels;
  const {
    [sidecarLabel]: _owner,
    [engineLabels.volumesFrom]: _sources,
    ...containerLabels
  } = spec.TaskTemplate.ContainerSpec.Labels ?? {};
  const ContainerSpec = { ...spec.TaskTemplate.ContainerSpec, Labels: containerLabels };
  const TaskTemplate = { ...spec.TaskTemplate, ContainerSpec, Networks: [] };
  return {
    ...spec,
    ...(isJobTemplate(spec) && {
      Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } },
    }),
    Labels: labels,
    TaskTemplate,
    EndpointSpec: { Ports: hostPorts(spec.EndpointSpec) },
  };
}
