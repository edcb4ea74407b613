import { daemonFault, Fault } from '../../common/errors.ts';
import { limits } from '../../common/limits.ts';
import { type AddressRange, addressRanges } from '../../model/network.ts';
import type { Network } from '../../model/objects.ts';
import {
  type AttachRequest,
  attachmentRuntime,
  isAttachment,
  requireAttachableNetwork,
} from '../network/attachable.ts';
import { ipv4Of, ipv6Of } from '../network/dual-stack.ts';
import { ipv4Block, ipv4Number, isIn } from '../../common/ipv4.ts';
import type { Change } from '../../store/changes.ts';
import type { Context, View } from '../../store/view.ts';
import { isTerminal } from '../../common/task-state.ts';

/**
 * Creates an attachment: a placeholder task that reserves addresses on swarm networks for a standalone container (`docker run
 * --network`). The result is the task's ID. Throws a `Fault` with Docker's text for a network that is not attachable.
 */
export function attachmentFor(
  view: View,
  { now, newId }: Pick<Context, 'now' | 'newId'>,
  nodeId: string,
  { networks, names, addresses = [] }: AttachRequest,
): { readonly changes: readonly Change[]; readonly result: string } {
  const wanted = networks.map((nameOrId, i) => {
    const network = requireAttachableNetwork(view, nameOrId);
    // On a network without address ranges of the swarm, the engine validates and assigns the address.
    const isAllocatedBySwarm = addressRanges(network).length > 0;
    const Address = isAllocatedBySwarm ? addressFor(network, addresses[i] ?? '') : '';
    return { Target: network.id, Aliases: names, ...(Address !== '' && { Address }) };
  });
  let count = 0;
  for (const task of view.tasksOfNode(nodeId))
    if (isAttachment(task) && !isTerminal(task.status.state)) count++;
  if (count >= limits.attachmentsPerNodeMax)
    throw new Fault(
      'ResourceExhausted',
      `this node already has ${count} containers on attachable networks, which is the maximum`,
    );
  const id = newId();
  const object = {
    id,
    serviceId: id,
    slot: 0,
    nodeId,
    spec: {
      ContainerSpec: { Image: '' },
      Networks: wanted,
      ForceUpdate: 0,
      Runtime: attachmentRuntime,
    },
    specVersion: 0,
    serviceName: '',
    serviceLabels: {},
    status: { state: 'new', at: now, message: 'created' },
    desired: 'running',
  } as const;
  return { changes: [{ op: 'put', kind: 'task', object }], result: id };
}

/**
 * Returns the IPv4 address that corresponds to the requested `--ip` and `--ip6`, which are separated by a space. Throws Docker's
 * error for an address outside the network.
 */
function addressFor(network: Network, requested: string): string {
  const { spec } = network;
  const subnets = addressRanges(network);
  const all = requested.split(' ').map((address) => {
    const ipv4 = address.includes(':') ? ipv4Of(subnets, address) : undefined;
    checkAddress(network, ipv4 ?? address);
    return ipv4 ?? address;
  });
  // A container's IPv6 address is derived from its IPv4 address, so both flags must mean the same one. '' requests any address.
  const [first = '', second = first] = all;
  if (first === second) return first;
  const other = ipv6Of(subnets, first) ?? 'no IPv6 address';
  throw daemonFault(
    'InvalidArgument',
    `on network ${spec.Name}, ${other} belongs to ${first}: leave --ip or --ip6 out`,
  );
}

/** Throws Docker's error, with all reasons, if a container cannot have this address on the network. '' requests any address. */
function checkAddress(network: Network, address: string): void {
  if (address === '') return;
  const number = ipv4Number(address);
  const subnets = addressRanges(network);
  const isWithin = ({ subnet, range = subnet }: AddressRange): boolean => {
    const block = ipv4Block(range);
    return block !== undefined && number !== undefined && isIn(block, number);
  };
  const errors: string[] = [];
  if (number === undefined && !address.includes(':'))
    errors.push(`invalid IPv4 address: ${address}`);
  if (!subnets.some(isWithin))
    errors.push(`no configured subnet or ip-range contain the IP address ${address}`);
  if (subnets.some(({ gateway }) => gateway === address))
    errors.push(`the IP address ${address} is the gateway's`);
  if (errors.length === 0) return;
  const lines = errors.length === 1 ? errors : errors.map((error) => `* ${error}`);
  throw daemonFault(
    'InvalidArgument',
    [`invalid config for network ${network.spec.Name}: invalid endpoint settings:`, ...lines].join(
      '\n',
    ),
  );
}
