/*
 * A volume's `name` in a Compose file gets no prefix, so one file that is deployed as two stacks would run two servers on one directory.
 * The rules:
 *
 * 1. A stack may not begin to write to a local volume to which a service of another stack writes, even one without replicas.
 * 2. A stack may write to such a volume if it declares the sharing: the volume is `external`, or the service's volume policy is `any`.
 * 3. A stack that already writes to the volume may continue to write.
 * 4. A service that used the volume before it was removed may return, if the other writers have declared the sharing.
 *
 * A `Claimant` is a task, or a service's slot that need not have a task. A `home` is the swarm's record of a volume and its copies.
 */
import { daemonFault } from '../../common/errors.ts';
import type { Service } from '../../model/objects.ts';
import type { Mount } from '../../model/spec.ts';
import { isLiveOnNode } from '../../model/task-phase.ts';
import { backupPlanOf } from '../../spec/labels/backup.ts';
import { stackLabel, stackOf } from '../../spec/labels/stack.ts';
import { isVolumeName } from '../../spec/labels/volume.ts';
import type { Draft } from '../../store/changes.ts';
import { homesOf } from '../../store/homes.ts';
import type { View } from '../../store/view.ts';
import { isWanted } from '../../common/task-state.ts';
import {
  type Claimant,
  chosenPolicyOf,
  claimantsOf,
  localMountsOf,
  stableName,
} from '../../orchestration/volume-placement/claims.ts';
import { areOnNetwork, servicesOfCopy } from '../../orchestration/volume-placement/copies.ts';

/** A stack's writable mount of a local volume. */
interface Writer {
  readonly stack: string;
  readonly service: string;
  /** The mount's source, which may be a template. */
  readonly source: string;
  readonly volume: string;
  readonly declaresSharing: boolean;
}

interface Conflict {
  readonly own: Writer;
  readonly other: Writer;
}

/**
 * Refuses a service that would make its stack a second writer of another stack's local volume. Rollbacks and restores are not checked.
 * @param view the state before a whole release, so that a mount can pass from one of the stack's services to another
 * @param service the service with its new spec
 */
export function refuseForeignVolumes(view: View, service: Draft<'service'>): void {
  const conflict = conflictOf(view, service);
  if (conflict === undefined) return;
  throw daemonFault(
    'FailedPrecondition',
    `${conflictText(conflict)}. To give stack ${conflict.own.stack} its own volume, remove or change the volume's "name" in the file. To share it, declare it with "external: true", or mount it read-only`,
    'volume-in-use',
  );
}

/** Returns the warning for a rollback that `refuseForeignVolumes` would refuse as a deploy. */
export function foreignVolumeWarnings(view: View, service: Draft<'service'>): readonly string[] {
  const conflict = conflictOf(view, service);
  return conflict ? [`${conflictText(conflict)}, so stop one of them`] : [];
}

const conflictText = ({ own, other }: Conflict): string =>
  `${own.service} would write to volume ${own.volume}, which ${other.service} of stack ${other.stack} already writes to. Two writers can corrupt its data`;

/** Returns the first of the service's new mounts that breaks the rules above, with the other stack's writer. */
function conflictOf(view: View, service: Draft<'service'>): Conflict | undefined {
  if (!isStackMember(service)) return undefined;
  const present = view.service(service.id);
  const deployed = present ? writersIn(view, claimantsOf(present)) : [];
  const added = writersIn(view, claimantsOf(service)).filter(
    (own) =>
      !own.declaresSharing && !isAlreadyWriter(own, deployed) && !isOnSharedStorage(view, own),
  );
  if (added.length === 0) return undefined;
  const writers = writersIn(view, slotsOfStacks(view));
  const byVolume = Map.groupBy(writers, ({ volume }) => volume);
  for (const own of added) {
    const others = (byVolume.get(own.volume) ?? []).filter(({ stack }) => stack !== own.stack);
    const other = others.find((one) => !(one.declaresSharing && isReturning(view, own)));
    if (other && !isAlreadyWriter(own, writers)) return { own, other };
  }
  return undefined;
}

/** Reports whether the volume is `external`. The docker CLI puts the stack's label on the mount of every other declared volume. */
const isExternal = ({ VolumeOptions }: Mount): boolean =>
  VolumeOptions?.Labels?.[stackLabel] === undefined;

/**
 * Reports whether the service is a regular part of a stack.
 * Backup jobs, one-off jobs and dispatched jobs are not: they only use the volumes of a service or template for a while.
 */
const isStackMember = ({ spec, jobDigest, dispatch }: Omit<Service, 'meta'>): boolean =>
  stackOf(spec.Labels) !== undefined &&
  jobDigest === undefined &&
  dispatch === undefined &&
  backupPlanOf(spec.TaskTemplate) === undefined;

/** Returns the slots of all stacks' services, and their tasks, which keep their earlier mounts until an update has replaced them. */
const slotsOfStacks = (view: View): readonly Claimant[] =>
  [...view.list('service')]
    .filter(isStackMember)
    .flatMap((service) => [
      ...claimantsOf(service),
      ...[...view.tasksOfService(service.id)].filter(
        (one) => isLiveOnNode(one) && isWanted(one.desired),
      ),
    ]);

function writersIn(view: View, slots: readonly Claimant[]): readonly Writer[] {
  return slots.flatMap((slot) =>
    localMountsOf(slot.spec).flatMap((mount) => {
      const { Source: source = '', ReadOnly } = mount;
      const stack = stackOf(slot.serviceLabels);
      const volume = stableName(source, slot);
      if (ReadOnly || stack === undefined || !isVolumeName(volume)) return [];
      const declaresSharing =
        isExternal(mount) || chosenPolicyOf(view, slot.serviceLabels) === 'any';
      return { stack, service: slot.serviceName, source, volume, declaresSharing };
    }),
  );
}

/** Reports whether the stack is among these writers already. It compares sources, so that a service with per-slot volumes still scales. */
const isAlreadyWriter = (own: Writer, writers: readonly Writer[]): boolean =>
  writers.some(({ stack, source }) => stack === own.stack && source === own.source);

/** Reports whether the volume's record names the service as an earlier user. */
const isReturning = (view: View, { volume, service }: Writer): boolean =>
  homesOf(view.get('home', volume)).flatMap(servicesOfCopy).includes(service);

/** Reports whether, according to the nodes, the volume's data is not on their own disks. The mount does not reveal that. */
function isOnSharedStorage(view: View, { volume }: Writer): boolean {
  const home = view.get('home', volume);
  const copies = homesOf(home);
  return home?.isShared === true || (copies.length > 0 && areOnNetwork(copies));
}
