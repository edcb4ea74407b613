import { listIn } from '../../store/kinds/kind.ts';
import { isGlobal } from '../../model/mode.ts';
import type { Service } from '../../model/objects.ts';
import type { Mount } from '../../model/spec.ts';
import { backupLabels, backupPlanOf } from '../../spec/labels/backup.ts';
import { compact } from '../../common/compact.ts';
import { isTemplate } from '../../spec/template/template.ts';
import { anonymousVolumeName, mayKeepAnonymous } from '../../spec/labels/volume.ts';
import type { View } from '../../store/view.ts';
import {
  type Claimant,
  claimantsOf,
  firstSlotOf,
  isFinishedJob,
  localMountsOf,
  slotNameOf,
  stableName,
} from './claims.ts';
import {
  cleanPath,
  directoriesIn,
  directoriesOfMount,
  directoryName,
  type ListedDirectory,
} from './directories.ts';
import { persistentPathsOf } from './kept-paths.ts';

// Finds which replicas ("slots") mount which local data: named volumes, anonymous volumes that a service keeps across its tasks, and
// tracked directories, which are the bind-mounted paths in the label `natswarm.directories`.

/** A slot's mount of a local volume. */
export interface VolumeUse {
  readonly service: Service;
  readonly slot: Claimant;
  readonly mount: Mount;
}
export type VolumeUses = ReadonlyMap<string, readonly VolumeUse[]>;

/** Returns the slots that mount each volume, by the volume's name. It costs a pass over all services. */
export function volumeUses(view: View): VolumeUses {
  const uses = new Map<string, VolumeUse[]>();
  for (const service of view.list('service')) {
    const { TaskTemplate } = service.spec;
    // Backups and the commands of `natswarm run` only visit the volumes of other services.
    const isVisitor = backupPlanOf(TaskTemplate) !== undefined || service.attendance !== undefined;
    if (isGlobal(service) || isFinishedJob(service) || isVisitor) continue;
    const mounts = [...localMountsOf(TaskTemplate), ...persistentAnonymousMountsOf(view, service)];
    for (const [name, mount] of directoryMountsOf(service))
      uses.getOrInsertComputed(name, () => []).push({ service, slot: firstSlotOf(service), mount });
    // Anonymous volumes and templated names differ between replicas. Otherwise the first slot stands for all.
    const isPerSlot = mounts.some(({ Source }) => !Source || isTemplate(Source));
    for (const slot of isPerSlot ? claimantsOf(service) : [firstSlotOf(service)]) {
      for (const mount of mounts) {
        const { Source, Target = '' } = mount;
        const name = Source ? stableName(Source, slot) : anonymousVolumeName(slot, Target);
        uses.getOrInsertComputed(name, () => []).push({ service, slot, mount });
      }
    }
  }
  return uses;
}

/** Returns all mounts in a service's spec. */
export const mountsOf = ({
  spec,
}: {
  spec: Pick<Service['spec'], 'TaskTemplate'>;
}): readonly Mount[] => listIn<Mount>(spec.TaskTemplate?.ContainerSpec?.Mounts);

/** Returns the service's bind mounts of tracked directories by record name, with the options that a mount of such a volume would have. */
function directoryMountsOf(service: Service): readonly (readonly [string, Mount])[] {
  const listed = directoriesIn(service.spec.Labels);
  const mounts = mountsOf(service);
  const targets = new Set(mounts.map(({ Target = '' }) => cleanPath(Target)));
  return mounts.flatMap((mount) =>
    directoriesOfMount(listed, mount).flatMap((directory) => {
      const directoryMount = mountOfDirectory(directory, mount, targets);
      return directoryMount ? [[directoryName(directory.path), directoryMount] as const] : [];
    }),
  );
}

/**
 * Describes how a bind mount shows one tracked directory in the container. For the directory `/srv/app/data`:
 * - A mount from `/srv/app/data` stays as it is.
 * - A mount from `/srv/app/data/db` gets the `Subpath` `db`.
 * - A mount from `/srv/app` to `/app` becomes a mount from `/srv/app/data` to `/app/data`. If that path is among `targets`, another mount
 *   hides the directory, and the result is undefined.
 */
function mountOfDirectory(
  { path, method }: ListedDirectory,
  mount: Mount,
  targets: ReadonlySet<string>,
): Mount | undefined {
  const source = cleanPath(mount.Source ?? '');
  const VolumeOptions = compact({
    Subpath: source.slice(path.length + 1) || undefined,
    Labels: method && { [backupLabels.method]: method },
  });
  const pathBelowSource = path.slice(source.length);
  if (pathBelowSource === '') return { ...mount, VolumeOptions };
  const Target = cleanPath(mount.Target + pathBelowSource);
  return targets.has(Target) ? undefined : { ...mount, Source: path, Target, VolumeOptions };
}

/** Returns mounts for the anonymous volumes that the service's slots keep. Only the tasks' reports reveal the image's `VOLUME` paths. */
function persistentAnonymousMountsOf(view: View, service: Service): readonly Mount[] {
  if (!mayKeepAnonymous(service.spec.Labels)) return [];
  const declaredAnonymous = mountsOf(service).filter(
    ({ Type, Source }) => Type === 'volume' && !Source,
  );
  const tasks = [...view.tasksOfService(service.id)];
  const paths = new Set(tasks.flatMap(persistentPathsOf));
  return [...paths].map((Target) => ({
    ...declaredAnonymous.find((mount) => mount.Target?.replace(/\/$/, '') === Target),
    Type: 'volume',
    Target,
  }));
}

/** Divides volumes into the groups that have to be copied at one moment, because the same tasks write to them. */
export function writtenTogether(
  names: readonly string[],
  uses: VolumeUses,
): readonly (readonly string[])[] {
  const writersOf = (name: string): readonly string[] =>
    (uses.get(name) ?? []).flatMap(({ slot, mount }) => (mount.ReadOnly ? [] : slotNameOf(slot)));
  return connectedGroups(names, writersOf);
}

/** Groups names that share a key, directly or through other names (connected components). Groups and their names are sorted. */
export function connectedGroups(
  names: readonly string[],
  keysOf: (name: string) => readonly string[],
): readonly (readonly string[])[] {
  const byKey = new Map<string, string[]>();
  for (const name of names)
    for (const key of keysOf(name)) byKey.getOrInsertComputed(key, () => []).push(name);
  const ungrouped = new Set(names.toSorted());
  const groups: string[][] = [];
  for (const first of ungrouped) {
    const group = new Set([first]);
    // Iterating over a Set also visits the names that are added meanwhile.
    for (const name of group) {
      ungrouped.delete(name);
      for (const other of keysOf(name).flatMap((key) => byKey.get(key) ?? [])) group.add(other);
    }
    groups.push([...group].sort());
  }
  return groups;
}
