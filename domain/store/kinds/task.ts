import { shortIdOf } from '../../model/container-id.ts';
import type { NetworkAddress } from '../../model/network.ts';
import type { Task, TaskStatus } from '../../model/objects.ts';
import type { VolumeAttachment } from '../../model/csi.ts';
import { hasClientLabel } from '../../spec/labels/client.ts';
import { isTerminal } from '../../common/task-state.ts';
import { kindRow, listIn } from './kind.ts';

/** Describes tasks for the store. Each index returns the keys under which `view.where('task', index, key)` finds a task. */
export const taskKind = kindRow<Task>()({
  hasVersionOfSpec: false,
  indexes: {
    service: ({ serviceId }) => serviceId,
    node: ({ nodeId }) => (nodeId === '' ? undefined : nodeId),
    /** The networks on which it has an address, until it ends. */
    network: ({ addresses, status }) =>
      hasEnded(status) ? undefined : listIn<NetworkAddress>(addresses).map((one) => one.networkId),
    /** The volumes that it uses, until it ends. */
    volume: ({ volumes, status }) =>
      hasEnded(status) ? undefined : listIn<VolumeAttachment>(volumes).map(({ id }) => id),
    /** Lists the tasks that are bus clients under one fixed key, until they end. */
    client: ({ serviceLabels, status }) =>
      hasClientLabel(serviceLabels) && !hasEnded(status) ? 'client' : undefined,
    container: ({ status }) => (hasEnded(status) ? undefined : shortIdOf(status?.container?.id)),
  },
});

const hasEnded = (status: TaskStatus | null): boolean =>
  status !== null && isTerminal(status.state);
