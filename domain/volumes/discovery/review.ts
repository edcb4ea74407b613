import { backupPlanOf } from '../../spec/labels/backup.ts';
import type { View } from '../../store/view.ts';
import { copiesIn } from '../../orchestration/volume-placement/copies.ts';
import {
  bounded,
  conditionOf,
  jobWithoutVolume,
  Leftovers,
  type Notice,
  strandedJob,
  strandedVolume,
} from '../../orchestration/volume-placement/notices.ts';

const noticesMax = 200;

/**
 * Returns notices about volumes and backup jobs that have lost their node or service. Intact volumes of removed services come last.
 * @param isReported whether another problem already reports that the volume is unreachable, or, given `jobId`, reports on that job
 */
export function reviewVolumes(
  view: View,
  isReported: (volume: string, jobId?: string) => boolean,
): readonly Notice[] {
  const homes = [...view.list('home')];
  const leftovers = new Leftovers(view);
  // A volume is stranded if the node with its data is drained, paused, down or removed. `conditionOf` returns which, if any.
  const stranded = homes.flatMap((home) =>
    copiesIn(home, 'live').flatMap((copy) => {
      const condition = conditionOf(view.node(copy.nodeId));
      return condition && !isReported(home.id) ? strandedVolume(view, home, copy, condition) : [];
    }),
  );
  const jobs = [...view.list('service')].flatMap((job) => {
    const { volume } = backupPlanOf(job.spec.TaskTemplate) ?? {};
    if (volume === undefined) return [];
    const home = view.get('home', volume);
    const [copy] = copiesIn(home, 'live');
    if (home === undefined || copy === undefined)
      // A volume that is being restored or imported is about to get its copy.
      return home?.transfer ? [] : jobWithoutVolume(job, volume);
    const condition = conditionOf(view.node(copy.nodeId));
    if (condition === undefined) return leftovers.ofJob(job, home);
    return isReported(home.id, job.id) ? [] : strandedJob(view, job, home, copy, condition);
  });
  const ofRemovedServices = homes.flatMap((home) => leftovers.ofVolume(home));
  return bounded([...stranded, ...jobs, ...ofRemovedServices], noticesMax);
}
