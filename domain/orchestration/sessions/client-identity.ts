/**
 * Resolves the identity and permissions of bus clients: applications that connect to the swarm's NATS bus. A bus client is either a stored
 * `client` object, or a service with the label `natswarm.client.allow`. Each task of such a service has its own certificate, and keeps the
 * permissions that the label had when the task was created. Consumers and actors belong to the service, and outlive its tasks.
 */
import { isDown, isLostWith, isNewlyLost } from '../../model/node-state.ts';
import type { Client } from '../../model/client.ts';
import type { Service, Task } from '../../model/objects.ts';
import type { Labels } from '../../model/spec.ts';
import { hasClientLabel, permissionsIn } from '../../spec/labels/client.ts';
import type { Applied } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';
import { isTerminal } from '../../common/task-state.ts';

function asClient({ id, meta, spec: { Name } }: Service, labels: Labels): Client | undefined {
  const Allow = permissionsIn(labels);
  return Allow && { id, meta, spec: { Name, Labels: {}, Allow } };
}

const isLiveClient = (task: Task | undefined): task is Task =>
  task !== undefined && hasClientLabel(task.serviceLabels) && !isTerminal(task.status.state);

/**
 * Returns the bus client that a task acts as, or undefined if the task has no access. On a node that is down, a task loses access
 * when its grace period ends, because the node may never report the task's end.
 */
function clientOfTask(view: View, task: Task | undefined): Client | undefined {
  if (!isLiveClient(task)) return undefined;
  const node = view.node(task.nodeId);
  const service = view.service(task.serviceId);
  if (service === undefined || isLostWith(node, task)) return undefined;
  const client = asClient(service, task.serviceLabels);
  // This is set while the task is blocked from the bus because it sent too much.
  const { barredUntil } = task;
  return client && barredUntil !== undefined ? { ...client, barredUntil } : client;
}

/** Returns one client for each task of the service that has bus access. Their permissions differ during an update. */
export const taskClientsOf = (view: View, serviceId: string): readonly Client[] =>
  [...view.tasksOfService(serviceId)].flatMap((task) => clientOfTask(view, task) ?? []);

/** Returns the client for the name in a certificate, or undefined if it has no access. Its `id` owns its consumers and actors. */
export const clientOf = (view: View, certificateName: string): Client | undefined =>
  view.get('client', certificateName) ?? clientOfTask(view, view.task(certificateName));

/**
 * Returns the client that owns the consumers and actors with this owner ID. A service whose client label was removed still counts
 * while some of its tasks have access.
 */
export function ownerOf(view: View, id: string): Client | undefined {
  const service = view.service(id);
  if (service === undefined) return view.get('client', id);
  return asClient(service, service.spec.Labels) ?? taskClientsOf(view, id)[0];
}

/** Returns the stored clients, and one client for each service that has the client label or still has tasks with bus access. */
export function allClients(view: View): readonly Client[] {
  const serviceIds = new Set([
    ...Array.from(view.where('service', 'client', 'client'), ({ id }) => id),
    ...Array.from(view.where('task', 'client', 'client'), ({ serviceId }) => serviceId),
  ]);
  return [...view.list('client'), ...[...serviceIds].flatMap((id) => ownerOf(view, id) ?? [])];
}

/** Reports whether any stored client exists, or any service or task with the client label. */
export function hasClients(view: View): boolean {
  // The index `client` has a single key, under which it lists all services or tasks with the client label.
  const [service] = view.where('service', 'client', 'client');
  const [task] = view.where('task', 'client', 'client');
  return view.count('client') > 0 || service !== undefined || task !== undefined;
}

/**
 * Returns the clients that may have sent a command, or undefined if the sender is not a client. A command names only the service,
 * not the task, so a permission check must pass for every returned client.
 */
export function sendersOf(view: View, sender: string | undefined): readonly Client[] | undefined {
  const name = /^client (.+)/.exec(sender?.toLowerCase() ?? '')?.[1];
  if (name === undefined) return undefined;
  const [stored] = view.where('client', 'name', name);
  if (stored !== undefined) return [stored];
  const service = view.serviceByName(name);
  return service === undefined ? [] : taskClientsOf(view, service.id);
}

/** Returns the certificate names of the clients that these changes have revoked or blocked. Their connections must be closed. */
export const revokedBy = (view: View, applied: readonly Applied[]): readonly string[] =>
  applied.flatMap((change) => {
    const { kind, id, before, after } = change;
    if (kind === 'client')
      return after === undefined || after.barredUntil !== before?.barredUntil ? [id] : [];
    if (kind === 'task') {
      const staysConnected = isLiveClient(after) && after.barredUntil === before?.barredUntil;
      return isLiveClient(before) && !staysConnected ? [id] : [];
    }
    return [...tasksLostBy(view, change)].filter(isLiveClient).map((task) => task.id);
  });

/** Returns the tasks that lose bus access because this change removes their service, or ends their grace period on a down node. */
function tasksLostBy(view: View, { kind, id, before, after }: Applied): Iterable<Task> {
  if (kind === 'service' && after === undefined) return view.tasksOfService(id);
  if (kind !== 'node' || !isDown(after)) return [];
  return [...view.tasksOfNode(id)].filter((task) => isNewlyLost({ before, after }, task));
}
