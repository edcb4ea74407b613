import { limits } from '../../common/limits.ts';
import {
  type BackupRecord,
  isRecoveryOn,
  type Recovery,
  recoveryId,
  recoveryOf,
  type SavedImage,
} from '../../model/recovery.ts';
import { compact } from '../../common/compact.ts';
import type { NextRun } from '../../spec/labels/schedule.ts';
import { type Change, patchOf } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';

/** Schedules the backups and tests of the cluster state and the images, and records their results. */

const retryMs = 300_000;

const nextOccurrence = (pattern: string, at: number, nextRun: NextRun): number =>
  nextRun({ pattern, timezone: 'UTC' }, at) ?? Number.MAX_SAFE_INTEGER;

export const secretIdOf = (view: View, { settings }: Recovery): string | undefined =>
  [...view.where('secret', 'name', settings.secret.toLowerCase())][0]?.id;

/** Sets the time of the next run. A new version of the secret is used at once, because a restore finds the password in the state. */
export function planStateRun(view: View, now: number, nextRun: NextRun): readonly Change[] {
  const recovery = recoveryOf(view);
  if (recovery === undefined || !isRecoveryOn(view)) return [];
  const { nextRunAt, state, settings } = recovery;
  const hasNewSecret = state !== undefined && state.secretId !== secretIdOf(view, recovery);
  // a run that is due already reads the new secret
  const mustAdvance = hasNewSecret && nextRunAt !== undefined && nextRunAt > now;
  if (nextRunAt !== undefined && !mustAdvance) return [];
  const at = hasNewSecret ? now : nextOccurrence(settings.schedule, now, nextRun);
  return [patchOf('recovery', recoveryId, { nextRunAt: at })];
}

/** Returns when the saved images are next tested, in ms since the epoch. */
export function nextImageTest(
  { images, settings, enabledAt = 0 }: Recovery,
  nextRun: NextRun,
): number {
  const { at: testedAt = 0, error } = images?.test ?? {};
  if (!images?.saved.length) return Number.MAX_SAFE_INTEGER;
  // a later backup may have mended the failure, so the test is due at once
  if (error !== undefined && (images.at ?? 0) > testedAt) return testedAt;
  return nextOccurrence(settings.verifySchedule, Math.max(testedAt, enabledAt), nextRun);
}

export interface Outcome {
  readonly error?: string | undefined;
  readonly warning?: string | undefined;
}

export interface StateRun {
  /** The record as it was when the run began. */
  readonly began: Recovery;
  /** When the state was read, ms. */
  readonly at: number;
  readonly secretId: string | undefined;
  readonly repository: string;
  readonly state: Outcome;
  readonly images: Outcome & { readonly saved: readonly SavedImage[] };
}

/** Returns the backup record after a run. A failure keeps the time of the last success, which is what a restore would return to. */
const backupRecordAfter = (
  before: BackupRecord | undefined,
  { error, warning }: Outcome,
  at: number,
) =>
  compact({
    at: error === undefined ? at : before?.at,
    error: error?.slice(0, limits.statusTextLengthMax),
    warning: warning?.slice(0, limits.statusTextLengthMax),
  });

/** Returns the change that records a finished run and schedules the next one. A failed run is retried after `retryMs` at the latest. */
export function stateRunEnded(
  view: View,
  run: StateRun,
  now: number,
  nextRun: NextRun,
): readonly Change[] {
  const recovery = recoveryOf(view);
  if (recovery === undefined) return [];
  const { state, images, settings } = recovery;
  const hasFailed = (run.state.error ?? run.images.error) !== undefined;
  const next = Math.min(
    nextOccurrence(settings.schedule, now, nextRun),
    hasFailed ? now + retryMs : Number.MAX_SAFE_INTEGER,
  );
  const repository = run.state.error === undefined ? run.repository : state?.repository;
  return [
    patchOf('recovery', recoveryId, {
      state: compact({
        ...backupRecordAfter(state, run.state, run.at),
        secretId: run.secretId,
        repository,
      }),
      images: compact({
        ...backupRecordAfter(images, run.images, run.at),
        saved: run.images.saved,
        test: images?.test,
      }),
      // a user may have requested another run meanwhile
      ...(recovery.nextRunAt === run.began.nextRunAt && { nextRunAt: next }),
    }),
  ];
}
