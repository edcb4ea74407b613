/*
 * Decides which local volumes only one stack has made and used, so that `natswarm stack rm --volumes` may delete them. A volume is
 * deleted with all of its copies, or kept with all of them. It is kept unless all of these rules hold:
 *
 * 1. It is a Docker volume without driver options, and not a bind-mounted directory.
 * 2. Only this stack mounts it or has mounted it, and never as an external volume. Services, releases and the volume's record show that.
 * 3. Each copy was created for the stack: by the engine, which gave it the stack's label; by a restore or an import of a volume that
 *    the stack declares; or as an anonymous volume of one of the stack's services.
 * 4. Each copy has a known data ID, so that its node can refuse to delete other data under the same name.
 * 5. If the swarm keeps no record of its users, as for a global service, the stack's services or releases still declare it.
 *
 * A name's prefix never selects a volume, because `shop_pr1_data` may belong to the stack `shop` or `shop_pr1`. But a name without the
 * prefix suggests that others use the volume too, so such a volume is kept if it has no record, or if a restore or an import created it.
 */
import { compareText } from '../../common/ids.ts';
import type { Service, Task } from '../../model/objects.ts';
import type { Mount } from '../../model/spec.ts';
import { templateFrom } from '../../model/template.ts';
import type { Observation } from '../../model/volume-home.ts';
import {
  claimantsOf,
  isFinishedJob,
  stableName,
} from '../../orchestration/volume-placement/claims.ts';
import { volumeOfCopy } from '../../orchestration/volume-placement/copies.ts';
import { transferCreator } from '../../orchestration/volume-placement/creator.ts';
import { directoryNamesOf, isDirectory } from '../../orchestration/volume-placement/directories.ts';
import { mountsOf } from '../../orchestration/volume-placement/mounts.ts';
import { backupPlanOf } from '../../spec/labels/backup.ts';
import { stackOf } from '../../spec/labels/stack.ts';
import { isNodeLocal, isVolumeName } from '../../spec/labels/volume.ts';
import { templateDataOf } from '../../spec/template/data.ts';
import { expandTemplate, isTemplate } from '../../spec/template/template.ts';
import { levelOf, teamsLevel } from '../../store/format/levels.ts';
import { type Home, homesOf } from '../../store/homes.ts';
import { retainedContents } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';

/** Why a volume outlives its stack. `unverified`: a node has not reported who created its copy, or which data the copy has. */
export type KeepReason =
  'directory' | 'driver' | 'external' | 'shared' | 'adopted' | 'untracked' | 'unverified';

/** A node's report on one Docker volume. */
export interface CopyReport extends Pick<Observation, 'size' | 'dataId' | 'creator'> {
  readonly nodeId: string;
  readonly name: string;
}

/** A copy of a volume, as its node has just reported it, or else as the volume's record describes it. */
export interface KnownCopy extends Omit<CopyReport, 'size'> {
  readonly bytes?: number | undefined;
}

export interface StackVolume {
  readonly name: string;
  readonly copies: readonly KnownCopy[];
  readonly keepReason: KeepReason | undefined;
}

/** A mount of a named volume, with the stack of its service. */
interface NamedMount {
  readonly name: string;
  readonly mount: Mount;
  readonly stack: string | undefined;
}

type Specified = Pick<Service, 'id' | 'spec'>;

const volumeMountsOf = (holder: Parameters<typeof mountsOf>[0]): readonly Mount[] =>
  mountsOf(holder).filter(({ Type, Source }) => Type === 'volume' && Source);

/** Returns the named volumes in a service's spec. A backup job only reads a volume on behalf of its users, so it has none. */
function mountsOfSpec({ id, spec }: Specified): readonly NamedMount[] {
  if (backupPlanOf(spec.TaskTemplate)) return [];
  const service = { id, spec, specVersion: 0 };
  return volumeMountsOf(service).flatMap((mount) => {
    const { Source = '' } = mount;
    const slots = isTemplate(Source)
      ? claimantsOf(service)
      : [{ ...templateFrom(service), slot: 1 }];
    return slots.map((slot) => ({
      name: stableName(Source, slot),
      mount,
      stack: stackOf(spec.Labels),
    }));
  });
}

/** Returns a task's named volumes. They add to its service's: names that depend on the node, and mounts from before an update. */
function mountsOfTask(view: View, task: Task): readonly NamedMount[] {
  if (backupPlanOf(task.spec)) return [];
  const mounts = [
    ...volumeMountsOf({ spec: { TaskTemplate: task.spec } }),
    ...(task.volumesFrom ?? []),
  ];
  return mounts.map((mount) => ({
    name: expandedName(view, task, mount.Source ?? ''),
    mount,
    stack: stackOf(task.serviceLabels),
  }));
}

/** Expands a mount's source as the task's node does. Returns '' for a template that the node rejects. */
function expandedName(view: View, task: Task, source: string): string {
  if (!isTemplate(source)) return source;
  const { hostname = '', platform } = view.node(task.nodeId)?.description ?? {};
  const Platform = { Architecture: platform?.architecture ?? '', OS: platform?.os ?? '' };
  try {
    return expandTemplate(source, templateDataOf(task, { Hostname: hostname, Platform }));
  } catch {
    return '';
  }
}

/** Returns the named volumes of all present services and their tasks. */
const presentMounts = (view: View): readonly NamedMount[] =>
  [...view.list('service')]
    .filter((service) => !isFinishedJob(service))
    .flatMap((service) => [
      ...mountsOfSpec(service),
      ...[...view.tasksOfService(service.id)].flatMap((task) => mountsOfTask(view, task)),
    ]);

/** Returns a test of whether a deleted volume is wanted again: a service mounts it, or a user has restored, imported or adopted it. */
export function wantedVolumes(view: View): (name: string) => boolean {
  const mounted = new Set(presentMounts(view).map(({ name }) => name));
  return (name) => {
    const home = view.get('home', name);
    return mounted.has(name) || home?.transfer !== undefined || homesOf(home).length > 0;
  };
}

/** The local volumes that a stack has mounted or created, and the rules above. */
export class StackVolumes {
  readonly #view: View;
  readonly #stack: string;
  /** The mounts of all services and releases, by volume. */
  readonly #mounts: ReadonlyMap<string, readonly NamedMount[]>;
  /** The volumes and directories that the stack mounts or has mounted. */
  readonly #used: ReadonlySet<string>;

  constructor(view: View, stack: string) {
    this.#view = view;
    this.#stack = stack;
    const released = retainedContents(view).flatMap(({ services }) => services);
    const mounts = [...presentMounts(view), ...released.flatMap(mountsOfSpec)];
    this.#mounts = Map.groupBy(mounts, ({ name }) => name);
    const own = [...view.list('service'), ...released].filter(
      ({ spec }) => stackOf(spec.Labels) === stack,
    );
    const ownIds = new Set(own.map(({ id }) => id));
    const isOwnRecord = ({ stack: recorded, anonymousOf = '' }: Home): boolean =>
      recorded === stack || ownIds.has(anonymousOf.replace(/\.\d+$/, ''));
    const names = [
      ...mounts.filter((one) => one.stack === stack).map(({ name }) => name),
      ...own.flatMap((one) => directoryNamesOf(one.spec.Labels, mountsOf(one))),
      ...[...view.list('home')].filter(isOwnRecord).map(({ id }) => id),
    ];
    this.#used = new Set(names.filter(isVolumeName));
  }

  /**
   * Returns the Docker volumes on which a node must report. Global services and those with the policy `any` leave no records, so the
   * node's list is needed too.
   * @param creators who has created each of the node's volumes, by name
   */
  namesOn(nodeId: string, creators: ReadonlyMap<string, string>): readonly string[] {
    const created = [...creators]
      .filter(([name, creator]) => this.#isOwnCreator(name, creator))
      .map(([name]) => name);
    const recorded = this.#names(created)
      .flatMap((name) => (isDirectory(name) ? [] : (this.#view.get('home', name) ?? [])))
      .flatMap((home) =>
        home.copies
          .filter((copy) => copy.nodeId === nodeId)
          .map((copy) => volumeOfCopy(home, copy)),
      );
    return [...new Set([...created, ...recorded])];
  }

  /** Returns the stack's volumes, sorted by name, each with the reason to keep it. */
  list(reports: readonly CopyReport[]): readonly StackVolume[] {
    const byName = Map.groupBy(reports, ({ name }) => name);
    const labelled = reports.filter(({ creator }) => creator === this.#stack);
    return this.#names(labelled.map(({ name }) => name)).map((name) => {
      const copies = this.#copies(name, byName);
      return { name, copies, keepReason: this.#keepReason(name, copies) };
    });
  }

  /** Returns the sorted names of the volumes that the stack has used, those that its label marks in the records, and `more`. */
  #names(more: readonly string[]): readonly string[] {
    const labelled = [...this.#view.list('home')]
      .filter(({ copies }) => copies.some(({ creator }) => creator === this.#stack))
      .map(({ id }) => id);
    return [...new Set([...this.#used, ...labelled, ...more])].sort(compareText);
  }

  /** Returns the existing copies of a volume. A report takes the place of the record. */
  #copies(name: string, reports: ReadonlyMap<string, readonly CopyReport[]>): readonly KnownCopy[] {
    const recorded = (this.#view.get('home', name)?.copies ?? []).map(
      ({ nodeId, volume = name, state, bytes, dataId, creator }): CopyReport => ({
        nodeId,
        name: volume,
        size: state === 'missing' ? 'missing' : (bytes ?? 'unknown'),
        dataId,
        creator,
      }),
    );
    const names = new Set([name, ...recorded.map((copy) => copy.name)]);
    const reported = [...names].flatMap((one) => reports.get(one) ?? []);
    const latest = new Map(
      [...recorded, ...reported].map((one) => [`${one.nodeId}/${one.name}`, one]),
    );
    return [...latest.values()]
      .filter(({ size }) => size !== 'missing')
      .map(({ size, ...copy }) => ({
        ...copy,
        bytes: typeof size === 'number' ? size : undefined,
      }));
  }

  #keepReason(name: string, copies: readonly KnownCopy[]): KeepReason | undefined {
    const home = this.#view.get('home', name);
    const mounts = this.#mounts.get(name) ?? [];
    const isAnonymous = home?.anonymousOf !== undefined;
    // Rule 1
    if (isDirectory(name)) return 'directory';
    if (home?.isShared || mounts.some(({ mount }) => hasDriverOptions(mount))) return 'driver';
    // Rule 2. The docker CLI puts the stack's label on the mount of every volume that is neither external nor anonymous.
    const isExternal = ({ stack, mount }: NamedMount): boolean =>
      stack === this.#stack && !isAnonymous && stackOf(mount.VolumeOptions?.Labels) !== stack;
    if (mounts.some(isExternal)) return 'external';
    if (mounts.some(({ stack }) => stack !== this.#stack)) return 'shared';
    if (home?.hasOtherUsers || (home?.stack ?? this.#stack) !== this.#stack) return 'shared';
    // Rule 5
    if (home === undefined && !(this.#used.has(name) && this.#hasPrefix(name))) return 'untracked';
    // Rules 3 and 4. A copy on a removed node cannot be deleted, so it needs no identity.
    const isVerified = ({ nodeId, dataId, creator }: KnownCopy): boolean => {
      const node = this.#view.node(nodeId);
      const reportsCreators = levelOf(node?.description) >= teamsLevel;
      return (
        !node || (dataId !== undefined && (isAnonymous || creator !== undefined || reportsCreators))
      );
    };
    if (!copies.every(isVerified)) return 'unverified';
    const isOwnCopy = (copy: KnownCopy): boolean =>
      copy.name !== name || isAnonymous || this.#isOwnCreator(name, copy.creator);
    const isImported = !isAnonymous && copies.some(({ creator }) => creator === transferCreator);
    return copies.every(isOwnCopy) && (!isImported || this.#hasPrefix(name))
      ? undefined
      : 'adopted';
  }

  #hasPrefix(name: string): boolean {
    return name.startsWith(`${this.#stack}_`);
  }

  /** Returns the volumes with the stack's prefix that no service has mounted, such as a seed whose first deploy has failed. */
  unclaimed(): readonly string[] {
    return [...this.#view.list('home')]
      .filter(
        (home) =>
          this.#hasPrefix(home.id) && home.stack === undefined && !this.#mounts.has(home.id),
      )
      .filter(
        (home) => homesOf(home).length > 0 && home.copies.every(({ users }) => users.length === 0),
      )
      .map(({ id }) => id);
  }

  #isOwnCreator(name: string, creator: string | undefined): boolean {
    return creator === this.#stack || (creator === transferCreator && this.#used.has(name));
  }
}

function hasDriverOptions({ VolumeOptions }: Mount): boolean {
  const { Name, Options } = VolumeOptions?.DriverConfig ?? {};
  return !isNodeLocal(Name, Options) || Object.keys(Options ?? {}).length > 0;
}
