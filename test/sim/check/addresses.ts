import {
  networksOfService,
  networksOfTask,
} from '../../../domain/orchestration/allocator/wants.ts';
import { subnetsOf } from '../../../domain/model/network.ts';
import type { Network, Task } from '../../../domain/model/objects.ts';
import { isMeshPort, needsPublishedPort, portKey } from '../../../domain/model/ports.ts';
import { ipv4Block, ipv4Number, isIn, overlap, sizeOf } from '../../../domain/common/ipv4.ts';
import type { View } from '../../../domain/store/view.ts';
import { isTerminal } from '../../../domain/common/task-state.ts';
import type { Seen } from './audit.ts';
import { Violation } from './violation.ts';

interface Held {
  /** What one object alone may have. */
  readonly what: string;
  readonly by: string;
}

const ingressOf = (view: View): Network | undefined =>
  [...view.where('network', 'ingress', 'ingress')][0];

/** Everything that is allocated, as the objects of the state have it. */
function* held(view: View): Generator<Held> {
  const ingress = ingressOf(view)?.id ?? 'no ingress';
  const on = (networkId: string, address: string): string => `address ${address} on ${networkId}`;
  for (const { id, overlay } of view.list('network'))
    if (overlay !== undefined) {
      for (const { vni, gateway } of subnetsOf(overlay)) {
        yield { what: `VNI ${vni}`, by: `network ${id}` };
        yield { what: on(id, gateway), by: `gateway of ${id}` };
      }
    }
  for (const { id, mesh } of view.list('node'))
    if (mesh !== undefined) {
      yield { what: `index ${mesh.index}`, by: `node ${id}` };
      if (mesh.address !== undefined) yield { what: on(ingress, mesh.address), by: `node ${id}` };
    }
  for (const { id, endpoint } of view.list('service')) {
    for (const { networkId, address } of endpoint?.virtualIps ?? [])
      yield { what: on(networkId, address), by: `service ${id}` };
    for (const port of endpoint?.ports ?? [])
      if (isMeshPort(port)) yield { what: `port ${portKey(port)}`, by: `service ${id}` };
  }
  for (const { id, status, addresses = [] } of view.list('task'))
    if (!isTerminal(status.state))
      for (const { networkId, address } of addresses)
        yield { what: on(networkId, address), by: `task ${id}` };
}

/** What is given twice, or is not where it should be; undefined where all is well. */
export function misallocated(view: View): string | undefined {
  const holders = new Map<string, string>();
  for (const { what, by } of held(view)) {
    const other = holders.get(what);
    if (other !== undefined) return `${what} has ${by}, and ${other} has it, too`;
    holders.set(what, by);
  }
  const networks = [...view.list('network')].flatMap(({ id, overlay }) =>
    (overlay === undefined ? [] : subnetsOf(overlay)).flatMap(({ subnet: cidr }) => {
      const subnet = ipv4Block(cidr);
      return subnet === undefined ? [] : { id, subnet };
    }),
  );
  for (const [i, { id, subnet }] of networks.entries())
    for (const other of networks.slice(i + 1))
      if (overlap(subnet, other.subnet)) return `the subnets of ${id} and ${other.id} overlap`;
  const known = new Set(networks.map(({ id }) => id));
  for (const { id, status, addresses = [] } of view.list('task'))
    for (const { networkId, address } of isTerminal(status.state) ? [] : addresses) {
      const of = networks.find(({ subnet }) => isIn(subnet, ipv4Number(address) ?? 0))?.id;
      if (of !== (known.has(networkId) ? networkId : undefined))
        return `task ${id} has ${address} on ${networkId}, which is of ${of}`;
    }
  return undefined;
}

/** No address, VNI, subnet, port or place on the ingress network is given twice, whoever leads. */
export function checkAddresses({ seq, applied, store }: Seen): void {
  const matters = applied.some(
    ({ kind, before, after }) =>
      kind === 'network' ||
      (kind === 'task' && before?.addresses !== after?.addresses) ||
      (kind === 'service' && before?.endpoint !== after?.endpoint) ||
      (kind === 'node' && before?.mesh !== after?.mesh),
  );
  const wrong = matters ? misallocated(store) : undefined;
  if (wrong !== undefined) throw new Violation('addresses', `record ${seq}: ${wrong}`);
}

/** All addresses of the network are in use, or it is gone. */
function isUsedUp(view: View, networkId: string): boolean {
  const { spec, overlay } = view.get('network', networkId) ?? {};
  if (spec === undefined || overlay === undefined) return true;
  const kept = spec.IPAM.Config.flatMap(({ AuxiliaryAddresses = {} }) =>
    Object.values(AuxiliaryAddresses).map(ipv4Number),
  );
  let usable = 0;
  for (const { subnet: cidr, range: part = cidr, gateway } of subnetsOf(overlay)) {
    const subnet = ipv4Block(cidr);
    const range = ipv4Block(part);
    if (subnet === undefined || range === undefined) return true;
    const reserved = new Set([subnet.first, subnet.last, ipv4Number(gateway), ...kept]);
    usable += sizeOf(range) - [...reserved].filter((n) => isIn(range, n ?? -1)).length;
  }
  const used = [...held(view)].filter(
    ({ what, by }) => what.endsWith(` on ${networkId}`) && !by.startsWith('gateway'),
  ).length;
  return used >= usable;
}

/** Nothing is free of what the task, or its service, waits for: by the state alone, whatever the allocator remembers. */
export function mustWait(view: View, task: Task): boolean {
  const special = { ingress: ingressOf(view)?.id, locals: new Set<string>() };
  const service = view.service(task.serviceId);
  if (service === undefined) return true;
  const given = new Set(service.endpoint?.virtualIps.map(({ networkId }) => networkId));
  const wanted = networksOfService(service, special).filter((id) => !given.has(id));
  if ([...networksOfTask(task, special), ...wanted].some((id) => isUsedUp(view, id))) return true;
  const isTaken = (key: string): boolean =>
    [...view.where('service', 'port', key)].some(
      ({ id, endpoint }) =>
        id !== service.id && endpoint?.ports.some((port) => portKey(port) === key) === true,
    );
  return (service.spec.EndpointSpec?.Ports ?? []).some(
    (port) => isMeshPort(port) && !needsPublishedPort(port) && isTaken(portKey(port)),
  );
}
