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
  const ids = specs.map((given) => {
    const { id = given.Name, specVersion = 0 } = store.serviceByName(given.Name) ?? {};
    apply(
      [...store.tasksOfService(id)].map((task) => ({ op: 'delete', kind: 'task', id: task.id })),
    );
    apply([
      {
        op: 'put',
        kind: 'service',
        object: { id, spec: startingAtOnce(given), specVersion: specVersion + 1 },
      },
    ]);
    return id;
  });
  let count = 0;
  for (const id of ids)
    apply(planService(store, id, { now, newId: () => `planned${++count}` }).changes);
  const tasks = (): readonly Task[] => ids.flatMap((id) => [...store.tasksOfService(id)]);
  // The scheduler needs to know which nodes already have the volumes, so that is recorded from the nodes' volume lists first.
  apply(surveyed(store, surveyDue(store, tasks()), inventories, now));
  apply(new Scheduler(store).pass(store, { now }).changes);
  return tasks().flatMap((task) => {
    const names = localClaimsOf(store, task).flatMap(({ name }) => (isDirectory(name) ? [] : name));
    const deleted = names.filter((name) => store.get('home', name)?.wasDeleted);
    const isKnown = (name: string): boolean =>
      !deleted.includes(name) && task.localVolumes?.some((one) => one.name === name) === true;
    const volumes = names.map((name) => `${isKnown(name) ? 'existing' : 'new'} volume ${name}`);
    const created = names.filter((name) => !isKnown(name));
    const binds = (task.spec.ContainerSpec.Mounts ?? []).flatMap(({ Type, Source = '' }) =>
      Type === 'bind' ? Source : [],
    );
    const reason = task.status.err ?? [...volumes, ...binds].join(', ');
    // Leave out a task without volumes and bind mounts, and one that has neither a node nor an error that explains why.
    if (volumes.length + binds.length === 0 || task.nodeId + (task.status.err ?? '') === '')
      return [];
    return {
      task: slotNameOf(task),
      reason,
      ...(task.nodeId !== '' && {
        node: hostOfNode(store, task.nodeId),
        ...(created.length > 0 && { created }),
        ...(deleted.length > 0 && { deleted }),
      }),
    };
  });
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
    ...own
  } = spec.TaskTemplate.ContainerSpec.Labels ?? {};
  const ContainerSpec = { ...spec.TaskTemplate.ContainerSpec, Labels: own };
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
