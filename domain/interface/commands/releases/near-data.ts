/** Adjusts a spec that a rollback restores, if the service's data has moved or has become tracked since that release. */
import { limits } from '../../../common/limits.ts';
import type { Node } from '../../../model/objects.ts';
import type { ServiceSpec } from '../../../model/spec.ts';
import { sameData } from '../../../common/same-data.ts';
import { nodeMatches, parseConstraints } from '../../../spec/constraint.ts';
import { compact } from '../../../common/compact.ts';
import { directoriesLabel } from '../../../spec/labels/volume.ts';
import { homesOf } from '../../../store/homes.ts';
import type { View } from '../../../store/view.ts';
import {
  anonymousHomesOf,
  claimantsOf,
  stableName,
} from '../../../orchestration/volume-placement/claims.ts';
import { servicesOfCopy } from '../../../orchestration/volume-placement/copies.ts';
import {
  directoriesIn,
  directoryOfMount,
  entryText,
  type ListedDirectory,
  pathOfDirectory,
} from '../../../orchestration/volume-placement/directories.ts';
import { mountsOf } from '../../../orchestration/volume-placement/mounts.ts';
import type { Draft } from './draft.ts';

/** Returns the nodes that hold the spec's volumes. If none is recorded, returns those on which a service with a writable mount last ran. */
function dataNodesOf(view: View, id: string, spec: ServiceSpec): readonly Node[] {
  const mounts = mountsOf({ spec }).filter(({ Type, ReadOnly }) => Type !== 'tmpfs' && !ReadOnly);
  const homes = claimantsOf({ id, spec, specVersion: 0 })
    .flatMap((slot) => [
      ...mounts.map(({ Source = '' }) => view.get('home', stableName(Source, slot))),
      ...anonymousHomesOf(view, slot),
    ])
    .flatMap(homesOf);
  const started = [...view.tasksOfService(id)]
    .filter(({ runningAt }) => mounts.length > 0 && runningAt !== undefined)
    .sort((a, b) => Number(a.runningAt) - Number(b.runningAt));
  // The newest started task of each slot, or of each node for a global service: later entries replace earlier ones.
  const last = new Map(started.map((task) => [task.slot || task.nodeId, task])).values();
  return (homes.length > 0 ? homes : [...last]).flatMap(({ nodeId }) => view.node(nodeId) ?? []);
}

const constraintsOf = ({ TaskTemplate }: ServiceSpec): readonly string[] =>
  TaskTemplate.Placement?.Constraints ?? [];

/**
 * Returns the spec with placement constraints that allow the nodes with its data.
 * - If the spec's constraints allow those nodes, or equal the service's present constraints, the spec is unchanged.
 * - Otherwise it gets the service's present constraints, if they allow those nodes.
 * - Otherwise it loses the constraints that exclude those nodes.
 * The last two cases add a warning to the draft.
 */
export function withReachableData(
  { view, warnings }: Draft,
  id: string,
  spec: ServiceSpec,
): ServiceSpec {
  const nodes = dataNodesOf(view, id, spec);
  const fits = (constraints: readonly string[]): boolean =>
    nodes.every((node) => nodeMatches(parseConstraints(constraints), node));
  const service = view.service(id);
  const [old, present] = [constraintsOf(spec), service && constraintsOf(service.spec)];
  if (fits(old) || sameData(present, old)) return spec;
  const keepsPresent = present !== undefined && fits(present);
  const constraintList = keepsPresent ? present : old.filter((one) => fits([one]));
  const how = keepsPresent
    ? 'keeps its placement constraints'
    : `is restored without the constraint ${old.filter((one) => !constraintList.includes(one)).join(', ')}`;
  warnings.push(`${spec.Name} ${how}, because its data has moved`);
  const Constraints = constraintList.length > 0 ? constraintList : undefined;
  const Placement = compact({ ...spec.TaskTemplate.Placement, Constraints });
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, Placement } };
}

/** Returns the tracked directories that the service has ever used. */
const recordedDirectories = (view: View, name: string): readonly ListedDirectory[] =>
  [...view.list('home')].flatMap((home) => {
    const path = pathOfDirectory(home.id);
    const hasUsed = path !== undefined && homesOf(home).flatMap(servicesOfCopy).includes(name);
    return hasUsed ? { path, method: home.isExcluded && 'none' } : [];
  });

/**
 * Adds the label that lists tracked directories to a spec of natswarm 0.1, which lacks it.
 * Without the label, restoring such a directory would not stop the service's tasks.
 */
export function withTrackedDirectories(view: View, spec: ServiceSpec): ServiceSpec {
  if (Object.hasOwn(spec.Labels, directoriesLabel)) return spec;
  const present = view.serviceByName(spec.Name);
  const entries = mountsOf({ spec })
    .filter(({ Type }) => Type === 'bind')
    .flatMap((mount) => {
      const stays = present && mountsOf(present).some(({ Source }) => Source === mount.Source);
      const listed = stays
        ? directoriesIn(present.spec.Labels)
        : recordedDirectories(view, spec.Name);
      return directoryOfMount(listed, mount) ?? [];
    });
  const list = [...new Set(entries.map(entryText))].slice(0, limits.directoriesMax).join();
  return list ? { ...spec, Labels: { ...spec.Labels, [directoriesLabel]: list } } : spec;
}
