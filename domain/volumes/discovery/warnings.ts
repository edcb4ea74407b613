import { awaitsConsent, lastBackupWarningOf, consentAdvice } from '../backups/backup.ts';
import type { VolumeCopy } from '../../model/volume-home.ts';
import { shellWord } from '../../common/shell.ts';
import { isMemberSpec } from '../../spec/labels/quorum.ts';
import { volumeLabels } from '../../spec/labels/volume.ts';
import type { Draft } from '../../store/changes.ts';
import type { Home } from '../../store/homes.ts';
import type { View } from '../../store/view.ts';
import {
  type Claimant,
  chosenPolicyOf,
  localMountsOf,
  presentUsers,
} from '../../orchestration/volume-placement/claims.ts';
import {
  areOnNetwork,
  copiesIn,
  hostOfCopy,
  replacedSets,
} from '../../orchestration/volume-placement/copies.ts';
import { volumeDisplayName } from '../../orchestration/volume-placement/directories.ts';
import { exclusiveDataOf } from '../../orchestration/volume-placement/exclusive-data.ts';
import { listed } from '../../common/words.ts';

/** Reports whether the service requests start-first, under which its old and new tasks run at the same time. */
const wantsOverlap = ({ spec }: Draft<'service'>): boolean =>
  [spec.UpdateConfig?.Order, spec.RollbackConfig?.Order].includes('start-first') &&
  // The members of a replicated database (`natswarm.quorum`) are always updated with stop-first.
  !isMemberSpec(spec);

/** Returns a warning that the order start-first is ignored, or else warnings about two writers on one volume. */
export function startFirstWarnings(view: View, service: Draft<'service'>): readonly string[] {
  const data = wantsOverlap(service) ? exclusiveDataOf(view, service) : undefined;
  if (data === undefined) return overlapWarnings(view, service);
  const isSlowed = [service.spec.UpdateConfig, service.spec.RollbackConfig].some(
    (config) => config?.Order === 'start-first' && config.Parallelism !== 1,
  );
  const pace = isSlowed ? 'It replaces one task at a time, whatever its parallelism. ' : '';
  return [
    `start-first is ignored: ${service.spec.Name} stops its old task first, because two tasks would write to ${data}. ${pace}If the application allows two writers, set the label ${volumeLabels.policy}=prefer and a node constraint`,
  ];
}

function overlapWarnings(view: View, service: Draft<'service'>): readonly string[] {
  const { Name, TaskTemplate } = service.spec;
  if (!wantsOverlap(service)) return [];
  if (chosenPolicyOf(view, service.spec.Labels) !== 'prefer') return [];
  return localMountsOf(TaskTemplate)
    .filter(({ ReadOnly }) => !ReadOnly)
    .map(
      ({ Source }) =>
        `with start-first, two tasks of ${Name} write to volume ${Source} during an update. Use stop-first for a database`,
    );
}

/** Returns all warnings about one volume (`home` is its record): split data, two writers, backup problems and kept replaced files. */
export function volumeWarnings(view: View, home: Home): readonly string[] {
  const live = copiesIn(home, 'live');
  const ids = new Set(
    live.flatMap((copy) => presentUsers(view, home.id, copy).map(({ serviceId }) => serviceId)),
  );
  const services = [...ids].flatMap((id) => view.service(id) ?? []);
  const backupWarning = lastBackupWarningOf(view, home);
  return [
    ...splitWarnings(view, home, live),
    ...services.flatMap((service) => overlapWarnings(view, service)),
    ...(backupWarning
      ? [
          `the last backup of volume ${volumeDisplayName(home.id)} is complete, but ${backupWarning}`,
        ]
      : []),
    ...(awaitsConsent(view, home.id) && services.length > 0
      ? [`${volumeDisplayName(home.id)} is not backed up: ${consentAdvice}`]
      : []),
    ...replacedWarnings(view, home),
  ];
}

/**
 * Returns a warning if the volume has different data on several nodes. It names the copies that no replica uses, because a replacement
 * replica may have written data there that the others lack.
 */
function splitWarnings(view: View, home: Home, live: readonly VolumeCopy[]): readonly string[] {
  if (live.length < 2 || areOnNetwork(live)) return [];
  const hostsOf = (copies: readonly VolumeCopy[]): string =>
    listed(copies.map((copy) => hostOfCopy(view, copy)));
  const hasTask = ({ serviceId, slot }: Claimant): boolean =>
    [...view.tasksOfService(serviceId)].some((task) => task.slot === slot);
  const idle = live.filter((copy) => !presentUsers(view, home.id, copy).some(hasTask));
  const idleNote =
    idle.length > 0 && idle.length < live.length
      ? `. The data on ${hostsOf(idle)} is kept, but no replica uses it`
      : '';
  const remedy = unmountedCopyRemedy(view, home);
  return [
    `volume ${volumeDisplayName(home.id)} is split: ${hostsOf(live)} each have their own data${idleNote}${remedy ? `. ${remedy}` : ''}`,
  ];
}

/** Returns how to end a split if no service mounts one of the copies any more, as after the removal of a preview. */
export function unmountedCopyRemedy(view: View, home: Home): string | undefined {
  const live = copiesIn(home, 'live');
  const unmounted = live.filter((copy) => presentUsers(view, home.id, copy).length === 0);
  const [copy] = unmounted;
  if (copy === undefined || unmounted.length === live.length) return undefined;
  const host = hostOfCopy(view, copy);
  return `No service mounts the copy on ${host}. If you do not need it, run "natswarm volume release ${shellWord(volumeDisplayName(home.id))} --node ${shellWord(host)}"`;
}

/** Returns a reminder that files which the user has replaced with other data are still kept on a node. It names the latest set. */
function replacedWarnings(view: View, home: Home): readonly string[] {
  const last = replacedSets(home).at(-1);
  if (last === undefined) return [];
  const host = hostOfCopy(view, last);
  return [
    `the replaced files of volume ${volumeDisplayName(home.id)} are kept on ${host}. Return to them with "natswarm volume adopt ${shellWord(volumeDisplayName(home.id))} --node ${shellWord(host)} --copy ${shellWord(last.volume ?? home.id)}", or delete them with "natswarm volume prune ${shellWord(volumeDisplayName(home.id))}"`,
  ];
}
