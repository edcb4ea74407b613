import type { DiscreteOrNamedResource, ResourceRequirements } from '../model/spec.ts';
import { compact } from '../common/compact.ts';
import { invalid } from './faults.ts';
import { formatG } from './go-text.ts';

/** Keeps one of the two forms of a generic resource, preferably the discrete one. */
function genericsFrom(
  all: readonly DiscreteOrNamedResource[] | undefined,
): DiscreteOrNamedResource[] | undefined {
  const known = all?.flatMap(
    ({ DiscreteResourceSpec, NamedResourceSpec }): DiscreteOrNamedResource[] => {
      if (DiscreteResourceSpec !== undefined) return [{ DiscreteResourceSpec }];
      return NamedResourceSpec === undefined ? [] : [{ NamedResourceSpec }];
    },
  );
  return known?.length === 0 ? undefined : known;
}

export function resourcesFrom(wire: ResourceRequirements): ResourceRequirements {
  const { Limits, Reservations } = wire;
  if (Reservations === undefined) return wire;
  const GenericResources = genericsFrom(Reservations.GenericResources);
  return compact({ Limits, Reservations: compact({ ...Reservations, GenericResources }) });
}

const leastNanoCpus = 1e6;
const leastMemoryBytes = 4 * 1024 * 1024;

function check(amounts: ResourceRequirements['Limits' | 'Reservations']): void {
  const { NanoCPUs = 0, MemoryBytes = 0 } = amounts ?? {};
  if (NanoCPUs !== 0 && NanoCPUs < leastNanoCpus)
    throw invalid(
      `invalid cpu value ${formatG(NanoCPUs / 1e9)}: Must be at least ${formatG(leastNanoCpus / 1e9)}`,
    );
  if (MemoryBytes !== 0 && MemoryBytes < leastMemoryBytes)
    throw invalid(`invalid memory value ${MemoryBytes}: Must be at least 4MiB`);
}

export function checkResources(resources: ResourceRequirements | undefined): void {
  check(resources?.Limits);
  check(resources?.Reservations);
}
