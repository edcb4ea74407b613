import { isRecoveryOn, type Recovery, recoveryOf } from '../model/recovery.ts';
import { outputMark } from '../recovery/verify-plan.ts';
import type { View } from '../store/view.ts';
import { backupJobOf } from '../volumes/backup.ts';
import type { Trouble } from './trouble.ts';

/** The upload of new images may take long, ms. */
const overdueMs = 3_600_000;

export const isStateOverdue = ({ nextRunAt }: Recovery, now: number): boolean =>
  nextRunAt !== undefined && now - nextRunAt > overdueMs;

const failed = (name: string, what: string, why: string, since?: number): Trouble => ({
  kind: 'backup-failed',
  name,
  what,
  why,
  ids: [],
  missing: 0,
  ...(since !== undefined && { since }),
});

/** Failed verifications, and failed backups of the state and the images. */
export function recoveryTroubles(view: View, now: number): readonly Trouble[] {
  const troubles = [...view.list('home')].flatMap(({ id, verification }) => {
    const { at, error } = verification?.last ?? {};
    if (error === undefined || backupJobOf(view, id) === undefined) return [];
    const why = `Cause: ${error.split(outputMark)[0]}. Test it again with natswarm volume verify ${id}.`;
    return failed(`The backup of volume ${id}`, 'has failed its test', why, at);
  });
  const recovery = recoveryOf(view);
  if (recovery === undefined || !isRecoveryOn(view)) return troubles;
  const { state, images, nextRunAt } = recovery;
  const add = (name: string, what: string, cause: string | undefined, since?: number): void => {
    if (cause !== undefined)
      troubles.push(
        failed(name, what, `Cause: ${cause}. Try again with natswarm recovery backup.`, since),
      );
  };
  const late = isStateOverdue(recovery, now) ? 'its run has not ended' : undefined;
  add('The backup of the swarm’s state', 'has failed', state?.error);
  add('The backup of the swarm’s state', 'is overdue', state?.error ? undefined : late, nextRunAt);
  add('The backup of images', 'has failed', state?.error ? undefined : images?.error);
  add('The backup of images', 'has failed its test', images?.test?.error, images?.test?.at);
  return troubles;
}
