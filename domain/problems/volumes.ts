import { jobRunOf } from '../model/mode.ts';
import type { Service } from '../model/objects.ts';
import { isDown } from '../network/table.ts';
import { isWaiting } from '../schedule/waiting.ts';
import type { View } from '../store/view.ts';
import { isFailure } from '../task-state.ts';
import { presentUsers } from '../volumes/claims.ts';
import { copiesIn, homesOf, hostOfCopy } from '../volumes/copies.ts';
import { volumeWord } from '../volumes/directories.ts';
import { homeProblem } from '../volumes/outage.ts';
import { failureText } from './failure.ts';
import { jobProblems } from './jobs.ts';
import { patienceMs, type Problem } from './problem.ts';

export const volumeProblems = (view: View): readonly Problem[] =>
  [...view.list('home')].flatMap((home) => {
    const { id } = home;
    const word = volumeWord(id);
    const about = { name: `volume ${word}`, ids: [], missing: 0 };
    const live = homesOf(home);
    const lost = live.find(
      (copy) =>
        (copy.state === 'missing' || isDown(view.node(copy.nodeId))) &&
        presentUsers(view, id, copy).length > 0,
    );
    const left =
      home.copies.find(({ leftBy }) => leftBy) ??
      (live.length > 0 ? copiesIn(home, 'found')[0] : undefined);
    const found: Problem[] = [];
    if (lost)
      found.push({
        ...about,
        kind: 'volume-unavailable',
        what: lost.state === 'missing' ? 'is missing' : 'is unavailable',
        why: `The ${homeProblem(view, id, lost)}.`,
      });
    if (left) {
      const host = hostOfCopy(view, left);
      found.push({
        ...about,
        kind: 'volume-left-behind',
        what: `has data left behind on ${host}`,
        why: `${left.leftBy ?? 'Its service'} uses another copy. Return to this one with "natswarm volume adopt ${word} --node ${host}", or discard it with "natswarm volume prune ${word}".`,
      });
    }
    return found;
  });

/** A backup that has failed, has missed its time, or finds no node. */
export function backupProblems(view: View, job: Service, now: number): readonly Problem[] {
  const waiting = [...view.tasksOfService(job.id)].filter(
    (task) => isWaiting(task) && now - task.meta.createdAt >= patienceMs,
  );
  const overdue = waiting.map(({ meta, status }) => ({
    name: job.spec.Name,
    ids: [job.id],
    missing: 0,
    what: 'is overdue',
    since: meta.createdAt,
    why: `It cannot start: ${status.err ?? 'its volume is in use'}.`,
  }));
  return [...overdue, ...jobProblems(view, job, now), ...lastAttempt(view, job)]
    .slice(0, 1)
    .map((problem) => ({ ...problem, kind: 'backup-failed' }));
}

/** Reports a backup whose retry has failed too, without waiting for its last attempt. */
function lastAttempt(view: View, job: Service): readonly Problem[] {
  const run = [...view.tasksOfService(job.id)].filter((task) => task.run === jobRunOf(job));
  const [first, second] = run
    .filter(({ status }) => isFailure(status.state))
    .sort((a, b) => a.status.at - b.status.at);
  if (!first || !second || run.some(({ status }) => status.state === 'complete')) return [];
  return [
    {
      kind: 'backup-failed',
      name: job.spec.Name,
      what: 'has failed twice',
      since: first.status.at,
      why: `${failureText(second)}. One more attempt follows.`,
      ids: [job.id],
      missing: 1,
    },
  ];
}
