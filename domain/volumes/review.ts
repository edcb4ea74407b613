import type { VolumeCopy } from '../model/volume-home.ts';
import { backupPlanOf } from '../spec/backup-labels.ts';
import type { View } from '../store/view.ts';
import type { Problem } from '../problems/problem.ts';
import { copiesIn, type Home, hostOfCopy } from './copies.ts';
import { volumeWord } from './directories.ts';
import {
  bounded,
  conditionOf,
  jobWithoutVolume,
  Leftovers,
  type Notice,
  strandedJob,
  strandedVolume,
} from './notices.ts';

const noticesMax = 200;

/** All notices for `natswarm doctor`, except those that repeat one of the problems. What is kept and still works comes last. */
export function reviewVolumes(view: View, problems: readonly Problem[]): readonly Notice[] {
  const homes = [...view.list('home')];
  const leftovers = new Leftovers(view);
  /** Problems quote `homeProblem` for an unavailable volume, and for a task that waits for it. */
  const isReported = (by: readonly Problem[], { id }: Home, copy: VolumeCopy): boolean =>
    by.some(({ why }) =>
      why.includes(`volume ${volumeWord(id)} is on node ${hostOfCopy(view, copy)},`),
    );

  const stranded = homes.flatMap((home) =>
    copiesIn(home, 'live').flatMap((copy) => {
      const condition = conditionOf(view.node(copy.nodeId));
      return condition && !isReported(problems, home, copy)
        ? strandedVolume(view, home, copy, condition)
        : [];
    }),
  );
  const jobs = [...view.list('service')].flatMap((job) => {
    const { volume } = backupPlanOf(job.spec.TaskTemplate) ?? {};
    if (volume === undefined) return [];
    const home = view.get('home', volume);
    const [copy] = copiesIn(home, 'live');
    if (home === undefined || copy === undefined)
      return home?.transfer ? [] : jobWithoutVolume(job, volume);
    const condition = conditionOf(view.node(copy.nodeId));
    if (condition === undefined) return leftovers.ofJob(job, home);
    const own = problems.filter(({ ids }) => ids.includes(job.id));
    return isReported(own, home, copy) ? [] : strandedJob(view, job, home, copy, condition);
  });
  const kept = homes.flatMap((home) => leftovers.ofVolume(home));
  return bounded([...stranded, ...jobs, ...kept], noticesMax);
}
