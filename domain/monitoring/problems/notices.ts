import { isOutdated } from '../../model/node-state.ts';
import { outdatedIn } from '../../proxy/arguments.ts';
import { recoveryGaps, recoveryWarnings } from './recovery-status.ts';
import { isRecoveryOn } from '../../model/recovery.ts';
import type { Gap } from '../../volumes/recovery/uncovered.ts';
import type { NextRun } from '../../spec/labels/schedule.ts';
import { isDrill } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { volumeDisplayName } from '../../orchestration/volume-placement/directories.ts';
import { reviewVolumes } from '../../volumes/discovery/review.ts';
import { volumeWarnings } from '../../volumes/discovery/warnings.ts';
import { type Found, volumeSubject } from './problem.ts';

/** Finds conditions that cause no outage yet, but may later: leftover volumes, missing backups and outdated proxy settings. */

/**
 * Returns notices and warnings about local volumes.
 * @param others The problems found so far. A volume that they already report is not repeated.
 */
export function volumeNotices(view: View, others: readonly Found[]): readonly Found[] {
  const isReported = (volume: string, jobId?: string): boolean =>
    others
      .filter(({ ids }) => jobId === undefined || ids?.includes(jobId))
      .some(({ subjects = [], causes = [] }) =>
        [...subjects, ...causes].includes(volumeSubject(volumeDisplayName(volume))),
      );
  const notices = reviewVolumes(view, isReported)
    .filter(({ lostNodeId = '' }) => !isOutdated(view.node(lostNodeId)))
    .map(
      ({ name, volume, what, remedy, lostNodeId }): Found => ({
        kind: 'volume-notice',
        name,
        ...(volume !== undefined && { volume }),
        what,
        why: remedy,
        ...(lostNodeId === undefined
          ? { severity: 'notice' }
          : { causes: [`node/${lostNodeId}`], alertText: 'Bring that node back.' }),
      }),
    );
  const warnings = [...view.list('home')].flatMap((home) =>
    (home.isShared ? [] : volumeWarnings(view, home)).map(
      (what): Found => ({
        kind: 'volume-warning',
        name: `volume ${volumeDisplayName(home.id)}`,
        volume: home.id,
        what,
        why: '',
      }),
    ),
  );
  return [...notices, ...warnings];
}

/** Builds the problem for a "gap", which is data that `natswarm recovery` does not back up. */
function gapProblem({ name, reason, remedy, formerNames = [] }: Gap): Found {
  const kind = 'not-backed-up';
  const found: Found = { kind, name, what: `is not backed up: ${reason}`, why: remedy ?? '' };
  if (remedy !== undefined) return { ...found, alertText: `To back it up, ${remedy}.` };
  // There is no remedy: natswarm cannot back up this data. Its owner probably has other backups, so this is only a notice.
  if (formerNames.length === 0) return { ...found, severity: 'notice' };
  // Before this directory was tracked, it was reported under the names of its mounts (`formerNames`). Keeping these names as subjects
  // keeps their alerts open. An open alert is never sent again, so the directory's own name is added to raise an alert with the next step.
  return {
    ...found,
    subjects: [...new Set([name, ...formerNames])].map((one) => `${kind}/${one}`),
    alertText: `It is tracked, but has no backup job: ${reason}.`,
  };
}

/** Finds data that recovery does not back up, and recovery's warnings. Nothing is reported if recovery is off: other backups may exist. */
export function recoveryNotices(view: View, now: number, nextRun: NextRun): readonly Found[] {
  if (!isRecoveryOn(view) || isDrill(view)) return [];
  const gaps = recoveryGaps(view, now, nextRun)
    .filter(({ isExcluded }) => !isExcluded)
    .map(gapProblem);
  const warnings = recoveryWarnings(view, now, nextRun).flatMap(({ of, text, kind }): Found[] =>
    // An outdated recovery file and the remarks about a volume's backup are reported by other checks.
    kind === 'outdated-file' || kind === 'volume-backup'
      ? []
      : [
          {
            kind: 'recovery-warning',
            name: `Recovery of ${of}`,
            what: 'needs attention',
            why: `Cause: ${text}.`,
            ...(kind === 'backup' && { severity: 'notice' }),
          },
        ],
  );
  return [...warnings, ...gaps];
}

/** Finds outdated settings in the spec of the HTTPS proxy's service. */
export function proxyNotices(view: View): readonly Found[] {
  const service = view.service(view.get('proxy', 'proxy')?.serviceId ?? '');
  return (service ? outdatedIn(service.spec) : []).map(({ Message: what, Remedy: why }) => ({
    kind: 'proxy-outdated',
    name: 'natswarm-proxy',
    what,
    why,
  }));
}
