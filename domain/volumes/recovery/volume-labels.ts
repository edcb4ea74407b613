import { durationIn, durationWithin } from '../../common/duration.ts';
import { errorText } from '../../common/errors.ts';
import { listIn } from '../../store/kinds/kind.ts';
import { recoveryOf } from '../../model/recovery.ts';
import type { Labels, Mount, ServiceSpec } from '../../model/spec.ts';
import { didYouMean } from '../../common/nearest.ts';
import { parseConstraints } from '../../spec/constraint.ts';
import { backupMethods, isKeepRule, keepForm, keepRulesIn } from '../../spec/labels/backup.ts';
import { invalid } from '../../spec/faults.ts';
import { labelOf } from '../../spec/labels/read.ts';
import { volumeBackupLabels, isOwnLabel, labelsOfMount } from '../../spec/labels/mount.ts';
import { never, type NextRun, requireShortPattern } from '../../spec/labels/schedule.ts';
import type { View } from '../../store/view.ts';

type Setting = keyof typeof volumeBackupLabels;
/** The values of a volume's valid backup labels, by setting. */
export type VolumeSettings = { readonly [Name in Setting]?: string };

/** The backup method that excludes a volume from backups. */
export const excluded = 'none';
const methods: readonly string[] = [...backupMethods, excluded];

/** Throws for a pattern that never runs, with the reason. */
export function requireSchedule(pattern: string, now: number, nextRun: NextRun | undefined): void {
  requireShortPattern(pattern);
  if (nextRun?.({ pattern, timezone: 'UTC' }, now) === undefined)
    throw new Error(`"${pattern}" has no future occurrence`);
}

function requireValid(name: Setting, value: string, now: number, nextRun?: NextRun): void {
  const expect = (isValid: boolean, form: string): void => {
    if (!isValid) throw new Error(`it must be ${form}`);
  };
  if (name === 'method') expect(methods.includes(value), `one of ${methods.join(', ')}`);
  if (name === 'keep') expect(keepRulesIn(value).every(isKeepRule), keepForm);
  if (name === 'maxDowntime') expect(durationIn(value) !== undefined, 'a duration such as 90s');
  if (name === 'checkTimeout')
    expect(durationWithin(value, 1_000, 86_400_000) !== undefined, 'a duration from 1s to 24h');
  if (name === 'verifyConstraint') parseConstraints([value]);
  if (name === 'schedule' || (name === 'verifySchedule' && value !== never))
    requireSchedule(value, now, nextRun);
}

/**
 * Parses a volume's backup labels. Earlier versions accepted any value, so an invalid label is reported as a problem and its default
 * applies.
 */
export function readVolumeLabels(
  labels: Labels,
  now: number,
  nextRun: NextRun | undefined,
): { readonly settings: VolumeSettings; readonly problems: readonly string[] } {
  const known: readonly string[] = Object.values(volumeBackupLabels);
  const problems = Object.keys(labels)
    .filter((name) => isOwnLabel(name) && !known.includes(name))
    .map((name) => `unknown volume label ${name}${didYouMean(name, known)}`);
  const settings: { [Name in Setting]?: string } = {};
  for (const [name, label] of Object.entries(volumeBackupLabels) as [Setting, string][]) {
    const value = labelOf(labels, label);
    if (!value) continue;
    try {
      requireValid(name, value, now, nextRun);
      settings[name] = value;
    } catch (error) {
      problems.push(`invalid volume label ${label}: ${errorText(error)}`);
    }
  }
  const { method = 'pause', command, ...others } = settings;
  // A dump method needs a command, and a command needs a dump method. If only one of them is set, both are ignored.
  if (method === excluded || method.startsWith('dump') === (command !== undefined))
    return { settings, problems };
  const { method: ofMethod, command: ofCommand } = volumeBackupLabels;
  const mismatch = `the volume labels ${ofCommand} and ${ofMethod}=dump or dump-tar need each other`;
  return { settings: others, problems: [...problems, mismatch] };
}

/**
 * Throws if the spec adds an invalid volume label while recovery is enabled. Existing mistakes pass, because earlier versions accepted
 * them.
 */
export function checkVolumeSettings(
  view: View,
  { now, nextRun }: { readonly now: number; readonly nextRun?: NextRun },
  spec: ServiceSpec,
  before?: ServiceSpec,
): void {
  if (recoveryOf(view)?.enabledAt === undefined) return;
  const problemsOf = (one: ServiceSpec | undefined): readonly string[] =>
    listIn<Mount>(one?.TaskTemplate.ContainerSpec.Mounts).flatMap((mount) =>
      readVolumeLabels(labelsOfMount(mount), now, nextRun).problems.map(
        (problem) => `${mount.Source || mount.Target}: ${problem}`,
      ),
    );
  const known = problemsOf(before);
  const added = problemsOf(spec).find((problem) => !known.includes(problem));
  if (added !== undefined) throw invalid(added);
}
