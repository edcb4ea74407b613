import { isRecoveryOn, type Recovery, recoveryOf } from '../../model/recovery.ts';
import type { VolumeHome } from '../../model/volume-home.ts';
import { accessOf, repositoryProblem, storageDigest } from '../../volumes/recovery/repository.ts';
import { outputMark } from '../../volumes/recovery/verify-plan.ts';
import { shellWord } from '../../common/shell.ts';
import { homesOf } from '../../store/homes.ts';
import type { View } from '../../store/view.ts';
import { backupJobOf } from '../../volumes/backups/backup.ts';
import { unmountedCopyRemedy } from '../../volumes/discovery/warnings.ts';
import { slotsMounting, volumePolicyOf } from '../../orchestration/volume-placement/claims.ts';
import { hostOfCopy } from '../../orchestration/volume-placement/copies.ts';
import { volumeDisplayName } from '../../orchestration/volume-placement/directories.ts';
import { listed } from '../../common/words.ts';
import type { Found } from './problem.ts';

/** How long a backup of the state may take before it is overdue, ms. The upload of new images may take long. */
const overdueMs = 3_600_000;

export const isStateOverdue = ({ nextRunAt }: Recovery, now: number): boolean =>
  nextRunAt !== undefined && now - nextRunAt > overdueMs;

const failed = (name: string, what: string, why: string, since?: number): Found => ({
  kind: 'backup-failed',
  name,
  what,
  why,
  ...(since !== undefined && { since }),
});

/** Finds failed verifications, failed backups of the state and images, volumes that lost their backup, and an outdated recovery file. */
export function recoveryProblems(view: View, now: number): readonly Found[] {
  const ofTests = failedVolumeTests(view);
  const recovery = recoveryOf(view);
  if (recovery === undefined || !isRecoveryOn(view)) return ofTests;
  return [
    ...ofTests,
    ...swarmBackupProblems(recovery, now),
    ...lostCoverage(view),
    ...outdatedFile(view, recovery),
  ];
}

/** Finds volumes that still have a backup job, and whose last test restore has failed. */
function failedVolumeTests(view: View): readonly Found[] {
  return [...view.list('home')].flatMap(({ id, verification }) => {
    const { at, error } = verification?.last ?? {};
    if (error === undefined || backupJobOf(view, id) === undefined) return [];
    const why = `Cause: ${error.split(outputMark)[0]}. Test it again with natswarm volume verify ${shellWord(volumeDisplayName(id))}.`;
    return failed(`The backup of volume ${volumeDisplayName(id)}`, 'has failed its test', why, at);
  });
}

/** Finds the problems of the backups of the swarm's state and of its images. */
function swarmBackupProblems(recovery: Recovery, now: number): readonly Found[] {
  const { state, images, nextRunAt } = recovery;
  const ofState = 'The backup of the swarm’s state';
  const ofImages = 'The backup of images';
  const problems: Found[] = [];
  const add = (name: string, what: string, cause: string, since?: number): void => {
    const why = `Cause: ${cause}. Try again with natswarm recovery backup.`;
    problems.push(failed(name, what, why, since));
  };
  if (state?.error !== undefined) add(ofState, 'has failed', state.error);
  // If the state's backup has failed, neither its delay nor a failed image backup is reported as well.
  if (!state?.error) {
    if (isStateOverdue(recovery, now))
      add(ofState, 'is overdue', 'its run has not ended', nextRunAt);
    if (images?.error !== undefined) add(ofImages, 'has failed', images.error);
  }
  const imageTest = images?.test;
  if (imageTest?.error !== undefined)
    add(ofImages, 'has failed its test', imageTest.error, imageTest.at);
  return problems;
}

/**
 * Finds volumes that lost their backup job, because several nodes now have their own data for them, or because natswarm no longer
 * tracks where their data is. No failing backup would reveal that.
 */
const lostCoverage = (view: View): readonly Found[] =>
  [...view.list('home')]
    .filter(
      ({ id, lastBackupAt, isExcluded }) => lastBackupAt && !isExcluded && !backupJobOf(view, id),
    )
    .flatMap((home) => {
      const why = whyUncovered(view, home);
      return why
        ? failed(
            `Volume ${volumeDisplayName(home.id)}`,
            'is no longer backed up',
            `${why}, or exclude it from backups with its label.`,
          )
        : [];
    });

function whyUncovered(view: View, home: VolumeHome): string | undefined {
  const hosts = homesOf(home).map((copy) => hostOfCopy(view, copy));
  if (hosts.length > 1) {
    const remedy = unmountedCopyRemedy(view, home) ?? 'Give each of its users a volume of its own';
    return `It is split: ${listed(hosts)} each have their own data. ${remedy}`;
  }
  const users = slotsMounting(view, home.id).flatMap(
    ({ serviceId }) => view.service(serviceId) ?? [],
  );
  return users.length > 0 && users.every((service) => volumePolicyOf(view, service) === 'any')
    ? 'Its services no longer track it. Set natswarm.volumes=pinned on a replicated service'
    : undefined;
}

/** Reports that the storage settings have changed since the recovery file was written. `exported` is their digest at that time. */
function outdatedFile(view: View, recovery: Recovery): readonly Found[] {
  if (recovery.exported === undefined || repositoryProblem(view, recovery) !== undefined) return [];
  if (recovery.exported === storageDigest(accessOf(view, recovery).settings)) return [];
  const why =
    'The storage location or credentials have changed, so a restore with it may fail. Run natswarm recovery enable --output FILE, and keep the file outside of the swarm.';
  return [failed('The recovery file', 'is outdated', why)];
}
