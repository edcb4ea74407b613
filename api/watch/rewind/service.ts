import type { Service, Task, UpdateStatus } from '../../../domain/model/objects.ts';
import type { ServiceSpec } from '../../../domain/model/spec.ts';
import { compact } from '../../../domain/common/compact.ts';
import { convertServiceSpec } from '../../../domain/spec/service.ts';
import { stackLabel } from '../../../domain/spec/labels/stack.ts';
import { type History, lookBackMs, type Step, unknownTime } from './history.ts';

// Reconstructs a service as it was at a past time, `at`. A `Step` is one event of the service. Its `History` has the events `before` and
// `after` that time, oldest first. `unknownTime` (0) stands for a time that the events do not reveal. `present` is the service now.

/** Reports whether an event changed the service in a way that replaces its tasks: its image, or any field but the mode and labels. */
const changesTasks = ({ previousImage, changed = [] }: Step): boolean =>
  previousImage !== undefined || changed.some((name) => name !== 'Mode' && name !== 'Labels');

const changesSpec = (step: Step): boolean =>
  changesTasks(step) || step.previousReplicas !== undefined || step.changed !== undefined;

/** Returns when the service's task settings last changed without a new image, up to that time. Task events do not show such versions. */
export const reconfiguredAt = (history: History | undefined, at: number): number =>
  history?.before.findLast((step) => step.at <= at && changesTasks(step) && !step.previousImage)
    ?.at ?? unknownTime;

/**
 * Returns the service as it was at that time, or undefined if it did not exist.
 * @param tasks its present tasks, whose specs may be the only record of an earlier version
 */
export function serviceAt(
  present: Service | undefined,
  history: History,
  tasks: Iterable<Task>,
  at: number,
): Service | undefined {
  const { before, after } = history;
  const [nextEvent] = after;
  if (nextEvent === undefined) {
    // Without later events the service has not changed since, unless it did not exist yet.
    const existed = present !== undefined && present.meta.createdAt <= at;
    return existed ? present : undefined;
  }
  if (nextEvent.action === 'created') return undefined;
  const service = present ?? removedService(nextEvent);
  const createdAt = before.findLast(({ action }) => action === 'created')?.at ?? unknownTime;
  const isSameSpec = present !== undefined && !after.some(changesSpec);
  const update = updateAt(history, at);
  return compact({
    ...service,
    meta: {
      version: 0,
      createdAt: isSameSpec ? present.meta.createdAt : createdAt,
      updatedAt: before.at(-1)?.at ?? unknownTime,
    },
    changedAt: isSameSpec ? present.changedAt : before.findLast(changesSpec)?.at,
    spec: specAt(service, history, tasks, at),
    // The rules that detect problems treat a rollback without `previousSpec` as automatic. So the field is left out only for an automatic
    // rollback, and otherwise holds a placeholder.
    previousSpec: wasRollbackRequested(update, before) ? service.spec : undefined,
    updateStatus: update,
    moving: undefined,
  });
}

/** Reconstructs a removed service from one of its events. */
function removedService({ id = '', name = '', stack = '', mode }: Step): Service {
  const sent = { Name: 'removed', TaskTemplate: { ContainerSpec: { Image: 'unknown' } } };
  const spec = {
    ...convertServiceSpec(sent, { apiVersion: '', newName: () => name }),
    Name: name,
    Labels: stack === '' ? {} : { [stackLabel]: stack },
    Mode: mode as ServiceSpec['Mode'],
  };
  const meta = { version: 0, createdAt: unknownTime, updatedAt: unknownTime };
  return { id, meta, spec, specVersion: 1 };
}

/** Returns the service's spec at that time. The image and replica count are exact; other settings come from the closest stored version. */
function specAt(
  { spec, previousSpec }: Service,
  { after }: History,
  tasks: Iterable<Task>,
  at: number,
): ServiceSpec {
  // Take the image and replica count from the first later event: its `previous…` fields if it changed them, and otherwise its own values.
  const [nextEvent] = after as [Step];
  const { image = '', previousReplicas, mode } = nextEvent;
  const Image = nextEvent.previousImage ?? image;
  const Mode =
    previousReplicas === undefined ? mode : { Replicated: { Replicas: previousReplicas } };
  const newestTaskThen = [...tasks]
    .filter((task) => task.meta.createdAt <= at && task.spec.ContainerSpec.Image === Image)
    .toSorted((a, b) => a.specVersion - b.specVersion)
    .at(-1);
  // The service stores only its present and its previous spec. After several changes, a task from that time is the better source.
  const taskChangeCount = after.filter(changesTasks).length;
  const stored = taskChangeCount === 0 ? spec : (previousSpec ?? spec);
  const isExact = taskChangeCount === 0 || after.filter(changesSpec).length === 1;
  const template = isExact ? stored.TaskTemplate : (newestTaskThen?.spec ?? stored.TaskTemplate);
  return {
    ...spec,
    Mode: Mode as ServiceSpec['Mode'],
    TaskTemplate: { ...template, ContainerSpec: { ...template.ContainerSpec, Image } },
  };
}

/**
 * Returns the update status at that time, from the last earlier event. Earlier events are read only for `lookBackMs.service`. If there is
 * no earlier event, the next event's status is used, but only if that update last began or completed before the period that was read.
 */
function updateAt({ before, after }: History, at: number): UpdateStatus | undefined {
  if (before.length > 0) return before.at(-1)?.update;
  const update = after[0]?.update;
  const { startedAt = at, completedAt = startedAt } = update ?? {};
  return completedAt <= at - lookBackMs.service ? update : undefined;
}

/** Reports whether a user requested the rollback. It is false only if the events show that natswarm began it. */
function wasRollbackRequested(update: UpdateStatus | undefined, before: readonly Step[]): boolean {
  const rollbackStart = before.find(
    (step) =>
      step.update?.state.startsWith('rollback') && step.update.startedAt === update?.startedAt,
  );
  return rollbackStart === undefined || rollbackStart.by !== undefined;
}
