import { awaitsConsent, consentAdvice } from '../backups/backup.ts';
import { authorityOf } from '../../managers/ca/signing.ts';
import { isGlobal, isJob } from '../../model/mode.ts';
import type { Service } from '../../model/objects.ts';
import type { Mount } from '../../model/spec.ts';
import { isLiveOnNode } from '../../model/task-phase.ts';
import { shellWord } from '../../common/shell.ts';
import { backupPlanOf } from '../../spec/labels/backup.ts';
import { labelsOfMount, volumeBackupLabels } from '../../spec/labels/mount.ts';
import { stackOf } from '../../spec/labels/stack.ts';
import { directoriesLabel, isNodeLocal, keepsAnonymousAt } from '../../spec/labels/volume.ts';
import type { View } from '../../store/view.ts';
import { pinningPaths } from '../transfers/pins.ts';
import {
  firstSlotOf,
  stableName,
  volumePolicyOf,
} from '../../orchestration/volume-placement/claims.ts';
import {
  cleanPath,
  directoriesIn,
  directoryName,
  directoryOfMount,
  holdsNoData,
  isSystemPath,
  isTrackable,
} from '../../orchestration/volume-placement/directories.ts';
import { persistentDataPathsOf } from '../../orchestration/volume-placement/kept-paths.ts';
import { mountsOf } from '../../orchestration/volume-placement/mounts.ts';
import { verifyPlanOf } from './verify-plan.ts';
import { excluded } from './volume-labels.ts';

/**
 * Data that recovery does not back up, with the reason. Recovery backs up only "tracked" data, whose node natswarm records: local
 * volumes, and the bind-mounted directories that a service lists in its label `directoriesLabel`.
 */
export interface Gap {
  readonly name: string;
  readonly reason: string;
  readonly remedy?: string | undefined;
  /** Set if a user has accepted the gap, or if it is not application data. */
  readonly isExcluded?: true | undefined;
  /** For a tracked directory whose backup needs a further step: the names of the gaps that its mounts were before it was tracked. */
  readonly formerNames?: readonly string[];
}

/** Returns the name under which a mount's gap is shown, such as `/srv/data (shop_db)`. */
export const gapName = ({ spec }: Service, { Source, Target }: Mount): string =>
  `${Source || Target} (${spec.Name})`;

/** Reports whether a volume's data is on network storage or a plugin rather than on the node that mounts it. */
export const isOnNetwork = (view: View, { Type, Source = '', VolumeOptions }: Mount): boolean => {
  const { Name, Options } = VolumeOptions?.DriverConfig ?? {};
  return (
    Type === 'volume' &&
    (!isNodeLocal(Name, Options) || view.get('home', Source)?.isShared === true)
  );
};

/**
 * Returns why the mount's data is not in a tracked volume. Returns undefined if the data is in a tracked volume, or if the mount has no
 * data. A bind mount with data always gets a reason here, even if its directory is tracked; `gapOf` checks that.
 */
export function reasonFor(view: View, service: Service, mount: Mount): string | undefined {
  const { Type, Source = '', ReadOnly, VolumeOptions } = mount;
  const { Name: driver, Options } = VolumeOptions?.DriverConfig ?? {};
  if (Type === 'bind') {
    if (holdsNoData(Source)) return undefined;
    return ReadOnly ? 'read-only bind mount, which new servers need too' : 'writable bind mount';
  }
  if (Type === 'cluster') return 'CSI volume';
  if (Type !== 'volume' || Options?.['type'] === 'tmpfs') return undefined;
  if (isOnNetwork(view, mount))
    return `on network storage or a plugin (${Options?.['type'] ?? driver ?? 'as the nodes mount it'})`;
  if (isGlobal(service)) return 'volume of a global service';
  if (volumePolicyOf(view, service) === 'any')
    return view.get('home', Source) ? undefined : 'not tracked (natswarm.volumes=any)';
  if (Source === '') {
    // Only the fields of a task that decide this are needed. The tasks of a job have a `run`.
    const jobFields = isJob(service) ? { run: 0 } : {};
    const task = { serviceLabels: service.spec.Labels, ...jobFields };
    const isKept = keepsAnonymousAt(task, cleanPath(mount.Target ?? ''));
    return isKept ? undefined : 'anonymous volume, which ends with its task';
  }
  if (stableName(Source, firstSlotOf(service))) return undefined;
  return 'its name changes with the task or node';
}

/**
 * Returns the gap for a mount whose data is not backed up, or undefined for any other mount. The first matching case applies:
 * - A label excludes the mount from backups: an accepted gap.
 * - It is not a bind mount: a gap without a remedy.
 * - It mounts a system path: a gap, which is accepted if the mount is read-only.
 * - The service's volume policy is `any`, which turns tracking off: a gap without a remedy.
 * - The service lists the directory as tracked: no gap.
 * - Otherwise: a gap whose remedy explains how to have the directory tracked.
 */
function gapOf(view: View, service: Service, mount: Mount): Gap | undefined {
  const { Type, Source = '', ReadOnly } = mount;
  const { Labels } = service.spec;
  const [name, reason] = [gapName(service, mount), reasonFor(view, service, mount)];
  if (reason === undefined) return undefined;
  const listed = directoryOfMount(directoriesIn(Labels), mount);
  const backupMethod = listed?.method ?? labelsOfMount(mount)[volumeBackupLabels.method];
  if (backupMethod === excluded)
    return { name, reason: `${reason}, excluded by its label`, isExcluded: true };
  if (Type !== 'bind') return { name, reason };
  if (isSystemPath(cleanPath(Source))) return { name, reason, isExcluded: ReadOnly || undefined };
  if (volumePolicyOf(view, service) === 'any') return { name, reason };
  if (listed) return undefined;
  return { name, reason, remedy: trackingRemedy(view, service, Source) };
}

/** Explains how to have a bind-mounted directory tracked, and so backed up. */
function trackingRemedy(view: View, service: Service, source: string): string {
  if (source.includes(',') || !isTrackable(cleanPath(source)))
    return 'give it a shorter path, without a comma';
  const { Labels } = service.spec;
  // If a deploy has pinned the service for its mounts but set no label, a new deploy adds the label.
  const isPinned = pinningPaths(service).length > 0 && Labels[directoriesLabel] === undefined;
  const redeploy = isPinned && stackOf(Labels) ? 'deploy its stack again, or ' : '';
  const needsConsent = awaitsConsent(view, directoryName(cleanPath(source)));
  const consent = needsConsent ? `; then ${consentAdvice}` : '';
  return `${redeploy}list it in the service's label ${directoriesLabel}${consent}`;
}

/** Returns the kept anonymous volumes that cannot be backed up: those of a global service, and those that still have the engine's name. */
function anonymousVolumeGaps(view: View, service: Service): readonly Gap[] {
  const nameAt = (Target: string): string => gapName(service, { Type: 'volume', Target });
  if (isGlobal(service))
    return persistentDataPathsOf(view, service)
      .filter((path) => !mountsOf(service).some(({ Target }) => Target === path))
      .map((path) => ({ name: nameAt(path), reason: 'volume of a global service' }));
  if (volumePolicyOf(view, service) === 'any') return [];
  const paths = [...view.tasksOfService(service.id)]
    .filter(isLiveOnNode)
    .flatMap(({ status }) => status.container?.unnamedVolumes ?? []);
  return [...new Set(paths)].map((path) => ({
    name: nameAt(path),
    reason: 'anonymous volume, which is backed up from the next task on',
    remedy: `run "docker service update --force ${shellWord(service.spec.Name)}"`,
  }));
}

/** Returns the data that services have outside of tracked volumes, and anything else that a restore cannot bring back. */
export function untrackedData(view: View): readonly Gap[] {
  const mounts = [...view.list('service')]
    .filter(({ spec }) => !backupPlanOf(spec.TaskTemplate) && !verifyPlanOf(spec.TaskTemplate))
    .flatMap((service) => [
      ...mountsOf(service).flatMap((mount) => gapOf(view, service, mount) ?? []),
      ...anonymousVolumeGaps(view, service),
    ]);
  const secrets = [...view.list('secret')]
    .filter(({ spec }) => spec.Driver !== undefined)
    .map(({ spec }) => ({
      name: `secret ${spec.Name}`,
      reason: 'its content comes from a driver',
      isExcluded: true as const,
    }));
  const cluster = view.cluster();
  const reason = 'an external CA holds it, so the state cannot be restored';
  const root = cluster && !authorityOf(cluster) ? [{ name: 'the root key', reason }] : [];
  return [...root, ...mounts, ...secrets];
}
