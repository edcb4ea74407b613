/** An update that mounts something else at a volume's path leaves the data behind. These warnings name the volume that has it. */

import { listIn } from '../../store/kinds/kind.ts';
import type { Mount } from '../../model/spec.ts';
import { anonymousPathOf } from '../../spec/labels/volume.ts';
import type { Draft } from '../../store/changes.ts';
import { homesOf } from '../../store/homes.ts';
import type { View } from '../../store/view.ts';
import { blankOf } from '../../orchestration/volume-placement/blank.ts';
import {
  anonymousHomesOf,
  type Claimant,
  claimantsOf,
  firstSlotOf,
  mountOver,
  stableName,
} from '../../orchestration/volume-placement/claims.ts';
import { copiesIn, hostOfCopy } from '../../orchestration/volume-placement/copies.ts';
import { changedMounts, changedMountText, type MountChange } from './directory-checks.ts';

type Service = Draft<'service'>;

/**
 * Returns warnings about the volumes that an update stops mounting.
 * @param view has the service before the update
 */
export const leftVolumeWarnings = (view: View, updated: Service): readonly string[] => [
  ...coveredVolumeWarnings(view, updated),
  ...switchedVolumeWarnings(view, updated),
];

/**
 * Warns of the kept anonymous volumes with files that the update hides under a new mount. It does so even if the new volume already
 * exists, because that may still lack their data.
 */
export const coveredVolumeWarnings = (view: View, updated: Service): readonly string[] =>
  warningsOf(view, updated, (slot, next) =>
    anonymousHomesOf(view, slot)
      .filter((home) => !blankOf(home))
      .flatMap(({ id: from }) => {
        const target = anonymousPathOf(from);
        const { Type, Source = '' } = mountOver(next.spec, target) ?? {};
        return Type ? { target, from, to: stableName(Source, next) || Source || `a ${Type}` } : [];
      }),
  );

/** Warns of the named volumes that the update replaces with a source of which no node is known to have data. */
const switchedVolumeWarnings = (view: View, updated: Service): readonly string[] =>
  warningsOf(view, updated, (slot, next) => {
    const mounts = mountsOf(next);
    return changedMounts(mountsOf(slot), mounts)
      .filter(({ from }) => !mounts.some(({ Source }) => Source === from))
      .filter(({ to }) => homesOf(view.get('home', to)).length === 0);
  });

const mountsOf = (slot: Claimant): readonly Mount[] =>
  listIn<Mount>(slot.spec.ContainerSpec?.Mounts).map((mount) => ({
    ...mount,
    Source: stableName(mount.Source ?? '', slot),
  }));

/** Describes the changes of each remaining slot, as far as the earlier volume has a live copy. */
function warningsOf(
  view: View,
  updated: Service,
  changesOf: (slot: Claimant, next: Claimant) => readonly MountChange[],
): readonly string[] {
  const present = view.service(updated.id);
  if (present === undefined) return [];
  const first = firstSlotOf(present);
  const warnings = claimantsOf(updated)
    .flatMap((next) => changesOf({ ...first, slot: next.slot }, next))
    .flatMap((change) => {
      const [copy] = copiesIn(view.get('home', change.from), 'live');
      return copy
        ? changedMountText(updated.spec.Name, change, ` on node ${hostOfCopy(view, copy)}`)
        : [];
    });
  return [...new Set(warnings)];
}
