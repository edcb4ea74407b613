/**
 * Plans port forwards inside a task's network namespace.
 *
 * Under Compose, a container has one address, for both its peers and its published ports. A task has several: one on each of its networks,
 * and one on the ingress network, where published ports arrive. A program that listens on its hostname binds only one of them, and would
 * miss the connections to the others. Rules in the task's network namespace forward those connections to the bound address.
 */
import { limits } from '../../common/limits.ts';
import type { Task } from '../../model/objects.ts';
import { stackOf } from '../../spec/labels/stack.ts';

export interface TaskListener {
  /** The protocol and the port, such as `tcp/80`. */
  readonly key: string;
  /** `*` for all addresses of both families. */
  readonly address: string;
}

export interface PortForward {
  readonly protocol: string;
  readonly port: number;
  readonly from: readonly string[];
  readonly to: string;
}

const publishedKeys = ({ endpoint }: Task): ReadonlySet<string> =>
  new Set(endpoint?.Ports?.map(({ Protocol, TargetPort }) => `${Protocol}/${TargetPort}`));

/** Reports whether a task may need port forwards. Services outside stacks do not come from Compose files, and behave as in Swarm. */
export const mayNeedForwards = (task: Task): boolean =>
  (task.addresses?.length ?? 0) > 1 &&
  publishedKeys(task).size > 0 &&
  stackOf(task.serviceLabels) !== undefined;

export function listensOnPublishedPorts(task: Task, listeners: readonly TaskListener[]): boolean {
  const open = new Set(listeners.map(({ key }) => key));
  return [...publishedKeys(task)].every((key) => open.has(key));
}

/**
 * Returns the forwards that the task's listeners need.
 * A published port is forwarded from all of the task's addresses. An unpublished one is never forwarded from the ingress network, but
 * a listener there is made available on the task's own networks, where nothing could reach it otherwise.
 */
export function portForwards(
  task: Task,
  listeners: readonly TaskListener[],
): readonly PortForward[] {
  const { addresses = [], spec } = task;
  const taskAddresses = addresses.map(({ address }) => address);
  // The ingress network is the only one on which the task has an address although its spec does not list it.
  const ingress = addresses.find(
    ({ networkId }) => !spec.Networks?.some(({ Target }) => Target === networkId),
  )?.address;
  const published = publishedKeys(task);
  // Published ports are sorted first, so that the limit at the end never cuts them off.
  const listenersByPort = [...Map.groupBy(listeners, ({ key }) => key)].sort(
    ([a], [b]) => Number(published.has(b)) - Number(published.has(a)) || (a < b ? -1 : 1),
  );
  const forwards: PortForward[] = [];
  for (const [key, portListeners] of listenersByPort) {
    const forward = forwardToListener(key, portListeners, taskAddresses);
    if (forward === undefined) continue;
    const listensOnIngressOnly =
      forward.to === ingress && forward.from.length === taskAddresses.length - 1;
    if (published.has(key) || listensOnIngressOnly) forwards.push(forward);
  }
  return forwards.slice(0, published.size + limits.taskSocketsMax);
}

/**
 * Returns the forward of one port from the task's unbound addresses to a bound one. Returns undefined if the program listens on all of the
 * task's addresses, or on none of them.
 */
function forwardToListener(
  key: string,
  listeners: readonly TaskListener[],
  taskAddresses: readonly string[],
): PortForward | undefined {
  const bound = new Set(listeners.map(({ address }) => address));
  if (bound.has('*') || bound.has('0.0.0.0')) return undefined;
  const to = taskAddresses.find((address) => bound.has(address));
  const from = taskAddresses.filter((address) => !bound.has(address));
  if (to === undefined || from.length === 0) return undefined;
  const [protocol = '', port] = key.split('/');
  return { protocol, port: Number(port), from, to };
}
