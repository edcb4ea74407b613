import { isJob, jobRunOf } from '../../domain/model/mode.ts';
import {
  type Network,
  type Node,
  type Service,
  type Task,
  taskName,
} from '../../domain/model/objects.ts';
import type { PortConfig } from '../../domain/model/spec.ts';
import { isStopping } from '../../domain/model/task-phase.ts';
import { isActive, isPaused } from '../../domain/orchestration/planners/update-state.ts';
import { zoneLabel } from '../../domain/spec/labels/read.ts';
import { stackOf } from '../../domain/spec/labels/stack.ts';
import type { View } from '../../domain/store/view.ts';
import {
  fieldsOrNone,
  readNodeSpec,
  readServiceSpec,
  textOf,
  unsignedOf,
} from '../view/readable.ts';
import { modeOf, serviceStatus } from '../view/service.ts';
import { downSince } from './cells.ts';
import type { PageNetwork, PageNode, PageService, UpdateRow } from './rows.ts';

/** Converts nodes, services and networks to the rows that the dashboard stream sends. */

/** Returns the image without its digest: `nginx:1.27` for `nginx:1.27@sha256:…`. */
export const imageName = (image: string): string => image.replace(/@sha256:.*/s, '');

export const nodeName = ({ id, description }: Node): string => textOf(description?.hostname) || id;

/**
 * Returns a task's display name. A job's first task has slot 0, so Docker names it after its node; until it has one, the service's name is
 * used.
 */
export const shownTaskName = (task: Task): string =>
  task.slot === 0 && task.nodeId === '' ? task.serviceName : taskName(task);

/** Reports whether a service's row shows task counts, and so may change with its tasks. That is true of global services and jobs. */
export const countsTasks = ({ spec }: Service): boolean => spec.Mode.Replicated === undefined;

export function nodeRow(node: Node, view: Pick<View, 'tasksOfNode'>): PageNode {
  const { Availability, Labels } = readNodeSpec(node.spec);
  const resources = fieldsOrNone(node.description?.resources);
  const since = downSince(node);
  const zone = Labels[zoneLabel];
  // The tasks of a node that is down are shown as lost.
  const tasks = node.status.state === 'down' ? [] : [...view.tasksOfNode(node.id)];
  const stopping = tasks.filter(isStopping).length;
  return {
    id: node.id,
    name: nodeName(node),
    state: node.status.state,
    ...(since !== undefined && { since }),
    addr: textOf(node.status.addr),
    cpus: unsignedOf(resources['nanoCpus']) / 1e9,
    memory: unsignedOf(resources['memoryBytes']),
    ...(node.manager !== undefined && { manager: node.manager.reachability }),
    ...((Availability === 'pause' || Availability === 'drain') && { availability: Availability }),
    ...(zone !== undefined && { zone }),
    ...(stopping > 0 && { stopping }),
  };
}

/** Returns a service's dashboard row. Fields without a value are left out, to keep the stream small. */
export function serviceRow(
  service: Service,
  view: Pick<View, 'tasksOfService' | 'get'>,
): PageService {
  const spec = readServiceSpec(service.spec);
  const { ContainerSpec, PluginSpec, Networks = [], Resources } = spec.TaskTemplate;
  const isOfJob = isJob({ spec });
  const replicas = spec.Mode.Replicated?.Replicas;
  const counts =
    replicas === undefined ? serviceStatus(service, view.tasksOfService(service.id)) : undefined;
  const stack = stackOf(spec.Labels);
  const networks = Networks.flatMap(({ Target }) => (view.get('network', Target) ? [Target] : []));
  const ports = portsText(service.endpoint?.ports ?? spec.EndpointSpec?.Ports ?? []);
  const reservedNanoCpus = Resources?.Reservations?.NanoCPUs ?? 0;
  const reservedMemory = Resources?.Reservations?.MemoryBytes ?? 0;
  const hasRun = isOfJob && jobRunOf(service) > 0;
  return {
    id: service.id,
    name: spec.Name,
    ...(stack !== undefined && { stack }),
    mode: modeOf(service) as PageService['mode'],
    wanted: replicas ?? spec.Mode.ReplicatedJob?.TotalCompletions ?? counts?.DesiredTasks ?? 0,
    ...(isOfJob && { done: counts?.CompletedTasks ?? 0 }),
    image: imageName(PluginSpec?.remote ?? ContainerSpec.Image),
    changedAt: changedAt(service),
    ...(service.updateStatus !== undefined && { update: updateRow(service) }),
    ...(networks.length > 0 && { networks }),
    ...(ports !== '' && { ports }),
    ...(reservedNanoCpus > 0 && { reservedCpus: reservedNanoCpus / 1e9 }),
    ...(reservedMemory > 0 && { reservedMemory }),
    ...(hasRun && { lastRunAt: service.executedAt ?? service.meta.createdAt }),
    ...(service.nextRunAt !== undefined && { nextRunAt: service.nextRunAt }),
  };
}

/**
 * Returns when the service last changed. It also considers the start of an update, which is all that earlier natswarm versions recorded.
 */
const changedAt = ({ meta, changedAt: recorded = 0, updateStatus }: Service): number =>
  Math.max(meta.createdAt, recorded, updateStatus?.startedAt ?? 0);

function updateRow(service: Service): UpdateRow {
  const { updateStatus, previousSpec, spec } = service;
  const previousImage = imageName(textOf(previousSpec?.TaskTemplate.ContainerSpec.Image));
  const isUnderWay = isActive(service) || isPaused(service);
  const hasImageChanged =
    previousImage !== imageName(textOf(spec.TaskTemplate.ContainerSpec.Image));
  return {
    state: updateStatus?.state ?? 'completed',
    ...(updateStatus?.startedAt !== undefined && { startedAt: updateStatus.startedAt }),
    ...(updateStatus?.completedAt !== undefined && { completedAt: updateStatus.completedAt }),
    ...(isUnderWay && previousImage !== '' && hasImageChanged && { from: previousImage }),
  };
}

const portsText = (ports: readonly PortConfig[]): string =>
  ports
    .filter(({ PublishedPort }) => (PublishedPort ?? 0) !== 0)
    .map(
      ({ PublishedPort, TargetPort, Protocol }) => `*:${PublishedPort}->${TargetPort}/${Protocol}`,
    )
    .join(', ');

export const networkRow = ({ id, spec }: Network): PageNetwork => ({ id, name: textOf(spec.Name) });
