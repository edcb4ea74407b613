/**
 * Under Compose, a container has one address for its peers and its published ports. A task has another one on the ingress network, and
 * a program that listens on its hostname gets only one of them. Rules in the task's network namespace forward the others to it.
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
  const forwards = [...Map.groupBy(listeners, ({ key }) => key)]
    .sort(([a], [b]) => Number(published.has(b)) - Number(published.has(a)) || (a < b ? -1 : 1))
    .flatMap(([key, group]) => {
      const bound = new Set(group.map(({ address }) => address));
      const to = taskAddresses.find((address) => bound.has(address));
      const from = taskAddresses.filter((address) => !bound.has(address));
      // Nothing needs forwarding if the program listens on all of the task's addresses, and nothing can be if it listens on none.
      if (bound.has('*') || bound.has('0.0.0.0') || to === undefined || from.length === 0)
        return [];
      const isOnIngressOnly = to === ingress && from.length === taskAddresses.length - 1;
      const [protocol = '', port] = key.split('/');
      return published.has(key) || isOnIngressOnly
        ? { protocol, port: Number(port), from, to }
        : [];
    });
  return forwards.slice(0, published.size + limits.taskSocketsMax);
}
