import type { DiskSpace } from '../../common/disk-space.ts';
import { limits } from '../../common/limits.ts';
import type { Node } from '../../model/objects.ts';
import { isRecoveryOn, recoveryOf } from '../../model/recovery.ts';
import { isWaiting } from '../../model/task-phase.ts';
import type { VerifyResult, VolumeHome } from '../../model/volume-home.ts';
import { compact } from '../../common/compact.ts';
import { never, type NextRun } from '../../spec/labels/schedule.ts';
import type { Change } from '../../store/changes.ts';
import { hostOfNode } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { isTerminal } from '../../common/task-state.ts';
import { lastBackupOf } from '../../orchestration/volume-placement/backup-terms.ts';
import { mayRemoveSnapshots, scheduledJobOf } from '../backups/backup.ts';
import { putHome } from '../../orchestration/volume-placement/copies.ts';
import { conditionOf } from '../../orchestration/volume-placement/notices.ts';
import { verifyPlanOf } from './verify-plan.ts';
import type { VolumeLabels } from './volume-settings.ts';

/*
 * A verification tests a volume's backup by restoring it on a node (level `restore`), and may also run a check command on the files
 * (level `check`). It is requested, gets a job, and ends with a result. From the request on, backups remove no snapshots.
 */

/** Returns the change that merges `fields` into the verification state of a volume's record (`home`). */
export const withVerification = (home: VolumeHome, fields: VolumeHome['verification']): Change =>
  putHome({ ...home, verification: compact({ ...home.verification, ...fields }) });

const jobRemoval = (view: View, { verification }: VolumeHome): readonly Change[] => {
  const { id } = view.service(verification?.request?.jobId ?? '') ?? {};
  return id === undefined ? [] : [{ op: 'delete', kind: 'service', id }];
};

/**
 * Returns the changes that end a verification: they remove its job and record its result.
 * @param result undefined if the verification is cancelled, which keeps the previous result
 */
export function verificationEnded(
  view: View,
  home: VolumeHome,
  result?: Omit<VerifyResult, 'id'>,
): readonly Change[] {
  const resultFields = result && fieldsAfterResult(home, result);
  return [
    ...jobRemoval(view, home),
    withVerification(home, { ...resultFields, request: undefined }),
  ];
}

/** Returns the fields that record a result: `last` is the result itself, and `passed` is the snapshot if it has passed the test. */
function fieldsAfterResult(
  { verification }: VolumeHome,
  result: Omit<VerifyResult, 'id'>,
): VolumeHome['verification'] {
  const { id = '' } = verification?.request ?? {};
  const previous = verification?.last;
  // A snapshot that has failed its check command stays failed after a test that only restores it.
  const hadFailedCheck = previous?.error && previous.level === 'check';
  if (hadFailedCheck && result.level === 'restore' && previous.snapshot === result.snapshot)
    return { last: compact({ ...previous, at: result.at, id }) };
  const error = result.error?.slice(0, limits.statusTextLengthMax);
  const last = compact({ ...result, id, error });
  return error === undefined ? { last, passed: result.snapshot } : { last };
}

/** Returns the ID of the node that runs the volume's current verification. The job's only constraint names that node. */
export function verifierOf(view: View, { verification }: VolumeHome): string | undefined {
  const job = view.service(verification?.request?.jobId ?? '');
  return job?.spec.TaskTemplate.Placement?.Constraints?.[0]?.slice('node.id=='.length);
}

/** How long a job may wait for its node to accept it, ms. */
const waitLimitMs = 120_000;

/**
 * Records the result once a verification's job has finished. If the job lost its node, that proves nothing about the backup, so the
 * verification starts again.
 */
export function followVerification(view: View, home: VolumeHome, now: number): readonly Change[] {
  const { request } = home.verification ?? {};
  if (request?.jobId === undefined) return [];
  const job = view.service(request.jobId);
  const [task] = view.tasksOfService(request.jobId);
  const { state = 'new', err } = task?.status ?? {};
  const hasEnded = ['complete', 'failed', 'rejected'].includes(state);
  const nodeId = verifierOf(view, home) ?? '';
  const wasStopped = isTerminal(state) && !hasEnded;
  const hasLostNode = !hasEnded && !canRunVerification(view.node(nodeId));
  if (job === undefined || wasStopped || hasLostNode)
    return [
      ...jobRemoval(view, home),
      withVerification(home, { request: compact({ ...request, jobId: undefined }) }),
    ];
  // Scheduled verifications run one at a time, so one that cannot start must fail, or it would block the others.
  const isStuck = task !== undefined && isWaiting(task) && now - job.meta.createdAt > waitLimitMs;
  if (!hasEnded && !isStuck) return [];
  const { copies = [], check } = verifyPlanOf(job.spec.TaskTemplate) ?? {};
  return verificationEnded(view, home, {
    at: now,
    level: check ? 'check' : 'restore',
    snapshot: copies[0]?.snapshot,
    hostname: hostOfNode(view, nodeId),
    error: state === 'complete' ? undefined : (err ?? `its task is ${state}`),
  });
}

/**
 * Reports whether a requested verification may start. It waits for backups that began before the request, because they may still remove the
 * snapshot that it would choose.
 */
export const mayBeginVerification = (view: View, { id, verification }: VolumeHome): boolean =>
  verification?.request !== undefined &&
  !verification.request.jobId &&
  !mayRemoveSnapshots(view, id);

/**
 * Returns the volume whose scheduled verification is next, and its time. Verifications run one at a time. A failed one is repeated after
 * the next backup.
 */
export function nextVerification(
  view: View,
  labels: VolumeLabels,
  nextRun: NextRun,
): { readonly home: VolumeHome; readonly at: number } | undefined {
  const { enabledAt = 0, settings, restore } = recoveryOf(view) ?? {};
  const homes = [...view.list('home')];
  if (!settings || !isRecoveryOn(view) || homes.some(({ verification }) => verification?.request))
    return undefined;
  const due = homes.flatMap((home) => {
    const backupAt = lastBackupOf(home);
    const pattern = labels.of(home.id).settings.verifySchedule ?? settings.verifySchedule;
    if (backupAt === undefined || pattern === never || !scheduledJobOf(view, home.id)) return [];
    const { at: lastAt = 0, error } = home.verification?.last ?? {};
    if (error !== undefined && backupAt > lastAt) return { home, at: backupAt };
    // The schedule counts from the latest of: the last test, the enabling of recovery, the volume's first record and a swarm restore.
    // There was nothing to test at earlier occurrences, so they are not caught up.
    const since = Math.max(lastAt, enabledAt, home.meta.createdAt, restore?.finishedAt ?? 0);
    const at = nextRun({ pattern, timezone: 'UTC' }, since);
    return at === undefined ? [] : { home, at };
  });
  return due.sort((a, b) => a.at - b.at)[0];
}

/** Reports whether the node is ready, and is neither drained nor paused. */
export const canRunVerification = (node: Node | undefined): boolean =>
  conditionOf(node) === undefined && node?.status.state === 'ready';

/** Reports whether a copy, with a margin of 5%, fits on the disk and leaves a tenth of it or 1 GB free, whichever is less. */
export const hasFreeSpace = ({ free, size }: DiskSpace, bytes: number): boolean =>
  free - bytes * 1.05 >= Math.min(size / 10, 1e9);
