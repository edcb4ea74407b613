import { isDown, isNewlyLost } from '../../domain/model/node-state.ts';
import type { ActionOf, DataOf, EventKind } from '../../domain/interface/events/schemas.ts';
import { compareText } from '../../domain/common/ids.ts';
import { authorOf } from '../../domain/releases/history.ts';
import { limits } from '../../domain/common/limits.ts';
import { isJob, jobEndOf, jobRunOf } from '../../domain/model/mode.ts';
import type { Node, Service, Task } from '../../domain/model/objects.ts';
import { shownExitCode } from '../../domain/model/task-status.ts';
import { compact } from '../../domain/common/compact.ts';
import { scheduleLabel, scheduleOf } from '../../domain/spec/labels/schedule.ts';
import { stackOf } from '../../domain/spec/labels/stack.ts';
import type { Applied } from '../../domain/store/changes.ts';
import type { View } from '../../domain/store/view.ts';
import { isTerminal } from '../../domain/common/task-state.ts';
import { copyOn } from '../../domain/orchestration/volume-placement/copies.ts';
import { listed } from '../../domain/common/words.ts';
import { changedFields } from './changed-fields.ts';
import { isCopy } from '../../domain/model/service-copy.ts';

/** Translates changes of the cluster state into the events that bus clients receive. */

export interface BusEvent {
  readonly kind: EventKind;
  readonly action: ActionOf<EventKind>;
  /** The stack that the object belongs to, if any. */
  readonly stack?: string;
  /** What clients filter by: the service's name for services and tasks, the stack's name for releases, and otherwise the object's ID. */
  readonly name: string;
  readonly data: Readonly<Record<string, unknown>>;
}

type AppliedTo<K> = Extract<Applied, { readonly kind: K }>;

/**
 * Returns the event for a change, or undefined for an internal change such as the managers' bookkeeping.
 * @param isCommanded whether a client's command made the change. It then has an event even if it would otherwise count as bookkeeping.
 */
export function changeEvent(change: Applied, isCommanded = false): BusEvent | undefined {
  switch (change.kind) {
    case 'task':
      return taskEvent(change);
    case 'service':
      return serviceEvent(change, isCommanded);
    case 'node':
      return nodeEvent(change, isCommanded);
    case 'cluster':
      return clusterEvent(change, isCommanded);
    // A `home` is the record of a local volume. The kind `volume` below is a CSI volume.
    case 'home':
      return volumeEvent(change, isCommanded);
    case 'domain':
      return domainEvent(change, isCommanded);
    case 'release':
      return releaseEvent(change);
    case 'access':
      return accessEvent(change);
    case 'proxy':
    case 'registry':
      return isCommanded ? namedEvent(change.kind, change.id, lifecycle(change)) : undefined;
    case 'actor':
    case 'alerting':
    case 'evidence':
    case 'cleanup':
    case 'hostPaths':
    case 'lease':
    case 'recovery':
    case 'request':
    case 'volume':
      return undefined;
    case 'client':
    case 'config':
    case 'network':
    case 'secret': {
      const { kind, id, before, after } = change;
      const name = (after ?? before)?.spec.Name ?? '';
      return { kind, action: lifecycle(change), name: id, data: { id, name } };
    }
  }
}

function lifecycle({ before, after }: Pick<Applied, 'before' | 'after'>): ActionOf<'service'> {
  if (after === undefined) return 'removed';
  return before === undefined ? 'created' : 'updated';
}

function taskEvent({ before, after }: AppliedTo<'task'>): BusEvent | undefined {
  const task = after ?? before;
  if (task === undefined) return undefined;
  const hasNewState = before?.status.state !== after?.status.state;
  // A new desired state matters only while the task has not ended.
  const hasNewDesiredState = before?.desired !== after?.desired && !isTerminal(task.status.state);
  if (!hasNewState && !hasNewDesiredState) return undefined;
  return eventOfTask(task, after === undefined ? 'removed' : after.status.state, before);
}

/**
 * Returns a `lost` event for each unfinished task whose grace period on a down node ends with this log record. Such tasks keep their last
 * reported state, so no task change reports the loss. The events are sorted by task ID, because the order of the store's indexes differs
 * between managers.
 * @param view the state after the record
 */
export function lostTaskEvents(
  changes: readonly Applied[],
  view: Pick<View, 'tasksOfNode'>,
): readonly BusEvent[] {
  const nodes = netNodeChanges(changes);
  // If a node is removed within its grace period, its tasks become `orphaned` in the same record. They count as lost at once.
  const orphans = changes.flatMap(({ kind, before, after }) =>
    kind === 'task' && after?.status.state === 'orphaned' && before ? before : [],
  );
  const tasksOnDownNodes = [...nodes].flatMap(([id, { after }]) =>
    isDown(after) ? [...view.tasksOfNode(id)] : [],
  );
  const isLostNow = (task: Task): boolean =>
    !isTerminal(task.status.state) && isNewlyLost(nodes.get(task.nodeId) ?? {}, task);
  return [...tasksOnDownNodes, ...orphans]
    .filter(isLostNow)
    .sort((a, b) => compareText(a.id, b.id))
    .map((task) => eventOfTask(task, 'lost', task));
}

type NodeChange = Pick<AppliedTo<'node'>, 'before' | 'after'>;

/** Returns each changed node's first `before` and last `after`, by node ID, because a record may change a node several times. */
function netNodeChanges(changes: readonly Applied[]): ReadonlyMap<string, NodeChange> {
  const nodes = new Map<string, NodeChange>();
  for (const { kind, id, before, after } of changes) {
    if (kind !== 'node') continue;
    const firstChange = nodes.get(id) ?? { before };
    nodes.set(id, { before: firstChange.before, after });
  }
  return nodes;
}

function eventOfTask(task: Task, action: ActionOf<'task'>, before: Task | undefined): BusEvent {
  const { id, serviceId, serviceName, serviceLabels, slot, nodeId, desired, status, spec } = task;
  const state = action === 'lost' ? action : status.state;
  const exitCode = shownExitCode(state, status.container?.exitCode, status.reason);
  const data: DataOf<'task'> = {
    id,
    service: { id: serviceId, name: serviceName },
    stack: stackOf(serviceLabels) ?? '',
    slot,
    ...(nodeId !== '' && { node: nodeId }),
    ...(serviceLabels[scheduleLabel] !== undefined && { isScheduled: true }),
    ...(isCopy(task) && { isCommand: true }),
    image: spec.ContainerSpec.Image,
    state: status.state,
    desiredState: desired,
    isNewState: status.state !== before?.status.state,
    ...(exitCode !== undefined && { exitCode }),
    ...(status.err !== undefined && { error: status.err.slice(0, limits.clientEventTextMax) }),
    ...(before && { previousState: before.status.state }),
  };
  return { kind: 'task', action, ...stackIn(serviceLabels), name: serviceName, data };
}

function serviceEvent(change: AppliedTo<'service'>, isCommanded: boolean): BusEvent | undefined {
  const { id, before, after } = change;
  const service = after ?? before;
  if (service === undefined) return undefined;
  const run = before && after && jobRunFields(before, after);
  const isInternal = before && after && isBookkeepingOnly(before, after);
  if (isInternal && !isCommanded && !run) return undefined;
  // Releases and rollbacks change specs without a command.
  const changed = [...changedFields(change)];
  const { Name, Labels, Mode, TaskTemplate } = service.spec;
  return {
    kind: 'service',
    action: lifecycle(change),
    ...stackIn(Labels),
    name: Name,
    data: {
      id,
      name: Name,
      stack: stackOf(Labels) ?? '',
      version: service.meta.versionOfSpec ?? service.meta.version,
      image: TaskTemplate.ContainerSpec.Image,
      mode: Mode,
      ...(service.updateStatus !== undefined && { update: service.updateStatus }),
      ...(before !== undefined && after !== undefined && previousImageAndReplicas(before, after)),
      ...(changed.length > 0 && { changed }),
      ...run,
    } satisfies DataOf<'service'>,
  };
}

/** Returns the previous image and replica count if they changed, because operators check those first after a failure. */
function previousImageAndReplicas({ spec: before }: Service, { spec: after }: Service): object {
  const { Image } = before.TaskTemplate.ContainerSpec;
  const replicas = before.Mode.Replicated?.Replicas;
  return {
    ...(Image !== after.TaskTemplate.ContainerSpec.Image && { previousImage: Image }),
    ...(replicas !== after.Mode.Replicated?.Replicas && { previousReplicas: replicas }),
  };
}

/**
 * Returns the fields for the start of a job's run, or for the recorded end of a scheduled run. The cause of the end is left out, because it
 * may quote a task.
 */
function jobRunFields(
  before: Service,
  after: Service,
): Pick<DataOf<'service'>, 'run' | 'exitCode'> | undefined {
  if (!isJob(after)) return undefined;
  if (jobRunOf(after) > jobRunOf(before)) return { run: 'started' };
  const end = jobEndOf(after);
  const hasJustEnded = end !== undefined && !jobEndOf(before);
  if (!hasJustEnded || !scheduleOf(after.spec)) return undefined;
  return { run: end.outcome, ...(end.exitCode !== undefined && { exitCode: end.exitCode }) };
}

/** Reports whether a change left the service's spec and update status as they were. */
const isBookkeepingOnly = (before: Service, after: Service): boolean =>
  before.specVersion === after.specVersion && before.updateStatus === after.updateStatus;

const stackIn = (labels: Service['spec']['Labels']): Pick<BusEvent, 'stack'> => {
  const stack = stackOf(labels);
  return stack === undefined ? {} : { stack };
};

function nodeEvent(change: AppliedTo<'node'>, isCommanded: boolean): BusEvent | undefined {
  const { id, before, after } = change;
  const node = after ?? before;
  if (node === undefined) return undefined;
  if (!isCommanded && before && after && isSameNode(before, after)) return undefined;
  const data: DataOf<'node'> = {
    id,
    hostname: node.description?.hostname ?? '',
    role: node.role,
    state: node.status.state,
    availability: node.spec.Availability,
    ...(before !== undefined && { previousState: before.status.state }),
    ...(before && before.role !== node.role && { previousRole: before.role }),
    ...(before && before.spec.Role !== node.spec.Role && { desiredRole: node.spec.Role }),
  };
  const hasStateChanged = before !== undefined && before.status.state !== after?.status.state;
  const action = after !== undefined && hasStateChanged ? after.status.state : lifecycle(change);
  return { kind: 'node', action, name: id, data };
}

/** Builds the event of an object whose name is its ID. */
const namedEvent = <Kind extends EventKind>(
  kind: Kind,
  id: string,
  action: ActionOf<Kind>,
  data: object = {},
): BusEvent => ({
  kind,
  action,
  // The name becomes one token of a NATS subject, in which dots separate the tokens.
  name: id.replaceAll('.', '+'),
  data: { id, name: id, ...data },
});

/** Returns the event for a domain of the HTTPS proxy: its certificate was issued, an attempt to get one failed, or a user changed it. */
function domainEvent(
  { id, before, after }: AppliedTo<'domain'>,
  isCommanded: boolean,
): BusEvent | undefined {
  const { certificate, attempts } = after ?? {};
  if (certificate && certificate.chainPem !== before?.certificate?.chainPem)
    return namedEvent('domain', id, 'issued');
  if (attempts?.error && attempts.error !== before?.attempts?.error)
    return namedEvent('domain', id, 'failed', {
      error: attempts.error.slice(0, limits.clientEventTextMax),
    });
  return isCommanded ? namedEvent('domain', id, 'updated') : undefined;
}

/** Returns the event for a local volume: a copy was left behind on a node, a transfer has ended, or a user changed it. */
function volumeEvent(
  { id, before, after }: AppliedTo<'home'>,
  isCommanded: boolean,
): BusEvent | undefined {
  const event = (action: ActionOf<'volume'>, data: object = {}): BusEvent =>
    namedEvent('volume', id, action, data);
  // `leftBy` names the slot (replica) that has continued on another node without this copy's data.
  const abandonedCopy = after?.copies.find(
    ({ nodeId, leftBy }) => leftBy && copyOn(before, nodeId)?.leftBy !== leftBy,
  );
  if (abandonedCopy) return event('abandoned', { node: abandonedCopy.nodeId });
  if (before?.transfer && !after?.transfer) {
    const error = after?.lastTransfer?.error?.slice(0, limits.clientEventTextMax);
    return event(
      error === undefined ? 'transferred' : 'failed',
      compact({ node: before.transfer.to, error }),
    );
  }
  return isCommanded ? event('updated') : undefined;
}

/** Returns an event when a release's outcome changes. The event's action is the new outcome. */
function releaseEvent({ id, before, after }: AppliedTo<'release'>): BusEvent | undefined {
  if (after === undefined || after.outcome === before?.outcome) return undefined;
  // A release is one deploy of a stack. `restores`: the number of the release that a rollback returns to. `isRepeat`: the deploy repeats
  // the release with the same number, changing at most replica counts.
  const { stack, number, outcome, restores, isRepeat, commit, failure } = after;
  // The services' own error messages are left out, because they may quote the services' output.
  const error =
    failure &&
    `${listed(failure.services.map(({ name }) => name))} ${failure.what}`
      .trim()
      .slice(0, limits.clientEventTextMax);
  const author = authorOf(after) || undefined;
  const data = compact({ id, name: stack, number, restores, isRepeat, author, commit, error });
  return { kind: 'release', action: outcome, stack, name: stack, data };
}

/** Returns the event for a run, an exec or a port forward. */
function accessEvent({ after }: AppliedTo<'access'>): BusEvent | undefined {
  if (after === undefined) return undefined;
  const { action, container, service, nodeId } = after;
  const { id = '', name = container } = service ?? {};
  const data: DataOf<'access'> = { id, name, container, ...(nodeId && { node: nodeId }) };
  // A container's name is not a valid token of a subject, and could match the permission for a service of that name.
  return { kind: 'access', action, name: id || '+', data };
}

/** Adds the hostname of the node to the event of a task or an access. */
export function withHostname(event: BusEvent, view: Pick<View, 'node'> | undefined): BusEvent {
  if (event.kind !== 'task' && event.kind !== 'access') return event;
  const hostname = view?.node(String(event.data['node']))?.description?.hostname;
  return hostname ? { ...event, data: { ...event.data, hostname } } : event;
}

/** Returns the event for an update of the cluster object. It contains no keys or tokens. */
function clusterEvent(
  { id, before, after }: AppliedTo<'cluster'>,
  isCommanded: boolean,
): BusEvent | undefined {
  if (before === undefined || after === undefined) return undefined;
  const isRotating = after.rootRotation !== undefined;
  const isSame = before.spec === after.spec && isRotating === (before.rootRotation !== undefined);
  if (isSame && !isCommanded) return undefined;
  return { kind: 'cluster', action: 'updated', name: id, data: { id, isRotatingRoot: isRotating } };
}

const isSameNode = (before: Node, after: Node): boolean =>
  before.status.state === after.status.state &&
  before.spec === after.spec &&
  before.role === after.role;
