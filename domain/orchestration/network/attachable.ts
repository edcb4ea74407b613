import { daemonFault, Fault } from '../../common/errors.ts';
import type { Network, Task } from '../../model/objects.ts';
import type { ContainerSpec } from '../../model/spec.ts';
import type { View } from '../../store/view.ts';

/** A node's request to attach a user's container to networks of the cluster. */
export interface AttachRequest {
  /** IDs or names of attachable networks. */
  readonly networks: readonly string[];
  /** DNS names of the container on these networks. */
  readonly names: readonly string[];
  /** The requested address on each of the networks, or one of each family with a space between them; '' for any. */
  readonly addresses?: readonly string[] | undefined;
  /** The container's own DNS settings. They stay on its node. */
  readonly dns?: ContainerSpec['DNSConfig'];
}

export const attachmentRuntime = 'attachment';

/** Reports whether the task only attaches a standalone container to networks. As in Swarm, such a task has its own ID as service ID. */
export const isAttachment = ({ spec }: Pick<Task, 'spec'>): boolean =>
  spec.Runtime === attachmentRuntime;

/** Returns the network with this ID or name. Throws if it does not exist or is not attachable. */
export function requireAttachableNetwork(view: View, idOrName: string): Network {
  const [network] = [
    view.get('network', idOrName),
    ...view.where('network', 'name', idOrName),
  ].filter((found) => found !== undefined);
  if (network === undefined) throw daemonFault('NotFound', `network ${idOrName} not found`);
  if (!network.spec.Attachable)
    throw new Fault('PermissionDenied', `network ${network.spec.Name} not manually attachable`);
  return network;
}
