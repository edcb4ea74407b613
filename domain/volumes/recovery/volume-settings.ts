import { compareText } from '../../common/ids.ts';
import { hasBackupLabels, labelsOfMount } from '../../spec/labels/mount.ts';
import type { NextRun } from '../../spec/labels/schedule.ts';
import { stackOf } from '../../spec/labels/stack.ts';
import type { View } from '../../store/view.ts';
import {
  type VolumeUse,
  type VolumeUses,
  volumeUses,
} from '../../orchestration/volume-placement/mounts.ts';
import { readVolumeLabels, type VolumeSettings } from './volume-labels.ts';

export interface VolumeChoices {
  readonly settings: VolumeSettings;
  readonly problems: readonly string[];
  /** The service in which dumps and checks run; undefined if none mounts the volume. */
  readonly use: VolumeUse | undefined;
}

/** The backup settings of all volumes at one moment, parsed on demand from the labels of the mounts. */
export class VolumeLabels {
  readonly uses: VolumeUses;
  readonly #now: number;
  readonly #nextRun: NextRun;
  readonly #read = new Map<string, VolumeChoices>();

  constructor(view: View, now: number, nextRun: NextRun) {
    this.uses = volumeUses(view);
    this.#now = now;
    this.#nextRun = nextRun;
  }

  of(volume: string): VolumeChoices {
    return this.#read.getOrInsertComputed(volume, () => this.#choices(volume));
  }

  /**
   * Reads a volume's settings from one of its mounts. Compose gives all of them the same labels. Otherwise, a mount with labels is
   * preferred, and then a writable one.
   */
  #choices(volume: string): VolumeChoices {
    const rank = ({ mount }: VolumeUse): number =>
      (hasBackupLabels(mount) ? 0 : 2) + (mount.ReadOnly ? 1 : 0);
    const uses = (this.uses.get(volume) ?? []).toSorted(
      (a, b) => rank(a) - rank(b) || compareText(a.service.spec.Name, b.service.spec.Name),
    );
    const [first] = uses;
    const labels = first ? labelsOfMount(first.mount) : {};
    const { settings, problems } = readVolumeLabels(labels, this.#now, this.#nextRun);
    const { service: serviceName } = settings;
    if (serviceName === undefined) return { settings, problems, use: first };
    const names = [serviceName, `${stackOf(first?.service.spec.Labels)}_${serviceName}`];
    const named = uses.find(({ service }) => names.includes(service.spec.Name));
    const missing = named ? [] : [`the service ${serviceName} in its labels does not mount it`];
    return { settings, problems: [...problems, ...missing], use: named ?? first };
  }
}
