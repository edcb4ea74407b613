import type { Task } from '../model/objects.ts';
import type { Needs, PortNeed } from '../model/needs.ts';
import { portKey } from '../model/ports.ts';
import type { DiscreteOrNamedResource, Labels, PortConfig } from '../model/spec.ts';
import { hostAddressesOf } from './labels/engine.ts';
import { addressText } from '../common/address.ts';

export type { Needs };

const none: readonly never[] = [];
export const noNeeds: Needs = { nanoCpus: 0, memoryBytes: 0, generic: none, ports: none };

export const isEmpty = ({ nanoCpus, memoryBytes, generic, ports }: Needs): boolean =>
  nanoCpus === 0 && memoryBytes === 0 && generic.length === 0 && ports.length === 0;

type Combine = (a: number, b: number) => number;

/** Combines two tasks' needs resource by resource, for example with `Math.min`. */
export function combined(a: Needs, b: Needs, combine: Combine): Needs {
  return {
    nanoCpus: combine(a.nanoCpus, b.nanoCpus),
    memoryBytes: combine(a.memoryBytes, b.memoryBytes),
    generic: combinedGeneric(a, b, combine),
    ports: combinedPorts(a, b, combine),
  };
}

/** Combines the amounts of each kind of generic resource, and omits the kinds of which nothing remains. */
function combinedGeneric(a: Needs, b: Needs, combine: Combine): Needs['generic'] {
  const kinds = new Set([...a.generic, ...b.generic].map(({ kind }) => kind));
  return [...kinds]
    .map((kind) => ({ kind, count: combine(amountOf(a, kind), amountOf(b, kind)) }))
    .filter(({ count }) => count > 0);
}

const amountOf = ({ generic }: Needs, kind: string): number =>
  generic.filter((one) => one.kind === kind).reduce((sum, { count }) => sum + count, 0);

/** Combines the ports. A port counts as 1 if it is needed, and else as 0, so `Math.min` keeps the ports that both tasks need. */
function combinedPorts(a: Needs, b: Needs, combine: Combine): readonly PortNeed[] {
  const portsOfA = portsByName(a);
  const portsOfB = portsByName(b);
  const ports: PortNeed[] = [];
  for (const [name, port] of new Map([...portsOfA, ...portsOfB])) {
    const count = combine(Number(portsOfA.has(name)), Number(portsOfB.has(name)));
    if (count > 0) ports.push(port);
  }
  return ports;
}

const portsByName = ({ ports }: Needs): ReadonlyMap<string, PortNeed> =>
  new Map(ports.map((port) => [`${port.key}@${port.address}`, port]));

/** Returns what a task reserves on its node: processors, memory, generic resources and fixed host-mode ports. */
export function needsOf(task: Pick<Task, 'spec' | 'endpoint'>): Needs {
  const reserved = task.spec.Resources?.Reservations;
  const ports = task.endpoint?.Ports?.filter(
    (port) => port.PublishMode === 'host' && (port.PublishedPort ?? 0) !== 0,
  );
  return {
    nanoCpus: reserved?.NanoCPUs ?? 0,
    memoryBytes: reserved?.MemoryBytes ?? 0,
    generic: reserved?.GenericResources?.map(resourceCountOf) ?? none,
    ports: ports?.flatMap((port) => portNeedsOf(port, task.spec.ContainerSpec.Labels)) ?? none,
  };
}

/** Returns one need for each host address on which the port is published. The address '' stands for all of the node's addresses. */
function portNeedsOf(port: PortConfig, labels: Labels | undefined): readonly PortNeed[] {
  const bound = hostAddressesOf(port, labels).map(addressText);
  const isOnAll = bound.length === 0 || bound.includes('0.0.0.0') || bound.includes('::');
  return (isOnAll ? [''] : bound).map((address) => ({ key: portKey(port), address }));
}

/** Returns the kind and amount of a generic resource. A named resource, such as a GPU by its ID, counts as one of its kind. */
export function resourceCountOf(resource: DiscreteOrNamedResource): {
  kind: string;
  count: number;
} {
  const { DiscreteResourceSpec: discrete, NamedResourceSpec: named } = resource;
  if (discrete !== undefined) return { kind: discrete.Kind, count: discrete.Value };
  return { kind: named?.Kind ?? '', count: named === undefined ? 0 : 1 };
}
