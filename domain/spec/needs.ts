import type { Task } from '../model/objects.ts';
import { portKey } from '../model/ports.ts';
import type { DiscreteOrNamedResource, Labels, PortConfig } from '../model/spec.ts';
import { hostAddressesOf } from './engine-labels.ts';
import { addressText } from '../address.ts';

/** The resources and ports that a task reserves. */
export interface Needs {
  readonly nanoCpus: number;
  readonly memoryBytes: number;
  readonly generic: readonly { readonly kind: string; readonly count: number }[];
  readonly ports: readonly PortNeed[];
}

/** A host-mode port: one task per node may have it on each address. */
interface PortNeed {
  /** `tcp/8080` */
  readonly key: string;
  /** Empty for all addresses. */
  readonly address: string;
}

const none: readonly never[] = [];
export const noNeeds: Needs = { nanoCpus: 0, memoryBytes: 0, generic: none, ports: none };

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

function portNeedsOf(port: PortConfig, labels: Labels | undefined): readonly PortNeed[] {
  const bound = hostAddressesOf(port, labels).map(addressText);
  const isOnAll = bound.length === 0 || bound.includes('0.0.0.0') || bound.includes('::');
  return (isOnAll ? [''] : bound).map((address) => ({ key: portKey(port), address }));
}

/** Each named resource, such as a GPU by its ID, counts as one of its kind. */
export function resourceCountOf(resource: DiscreteOrNamedResource): {
  kind: string;
  count: number;
} {
  const { DiscreteResourceSpec: discrete, NamedResourceSpec: named } = resource;
  return discrete === undefined
    ? { kind: named?.Kind ?? '', count: named === undefined ? 0 : 1 }
    : { kind: discrete.Kind, count: discrete.Value };
}
