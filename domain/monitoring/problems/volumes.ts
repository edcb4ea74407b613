import { isDown, isOutdated } from '../../model/node-state.ts';
import type { Node, Service } from '../../model/objects.ts';
import { isWaiting } from '../../model/task-phase.ts';
import type { MoveMark, VolumeCopy, VolumeHome } from '../../model/volume-home.ts';
import { failureText } from '../../orchestration/planners/failure.ts';
import { shellWord } from '../../common/shell.ts';
import { homesOf } from '../../store/homes.ts';
import { tasksOfRun } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { isFailure } from '../../common/task-state.ts';
import { presentUsers } from '../../orchestration/volume-placement/claims.ts';
import {
  areOnNetwork,
  foundCopies,
  hostOfCopy,
} from '../../orchestration/volume-placement/copies.ts';
import { volumeDisplayName } from '../../orchestration/volume-placement/directories.ts';
import { continuationsOf, isGone } from '../../orchestration/volume-placement/lost-homes.ts';
import { isOutdatedCopy, outdatedProblem } from '../../orchestration/volume-placement/marks.ts';
import { protectionOf } from '../../orchestration/volume-placement/notices.ts';
import { homeProblem } from '../../orchestration/volume-placement/outage.ts';
import { awaitedVolume } from './awaited-volume.ts';
import { jobProblems } from './jobs.ts';
import { type Found, problemGraceMs, volumeSubject } from './problem.ts';

const removedNote =
  'Its disk may still have the data: before you replace it, run docker swarm leave --force on that server, and join it again.';

/** Reports whether the node is down or removed. A node that is down only because it needs an upgrade is not away: its volumes work. */
const isAway = (node: Node | undefined): boolean => isDown(node) && !isOutdated(node);

/**
 * Finds local volumes that are unavailable or outdated, or have left data behind on another node.
 * A volume's `home` record lists its copies on the nodes, and its homes are the copies that tasks use.
 */
export const volumeProblems = (view: View): readonly Found[] =>
  [...view.list('home')].flatMap((home) => problemsOfVolume(view, home));

function problemsOfVolume(view: View, home: VolumeHome): readonly Found[] {
  const homes = homesOf(home);
  const lost = homes.find((copy) => isLostButNeeded(view, home, copy));
  const outdated = homes.find(isOutdatedCopy);
  const leftBehind = leftBehindCopy(home, lost);
  const found: Found[] = [];
  if (lost) found.push(lostVolume(view, home, lost));
  else if (outdated) found.push(outdatedVolume(view, home, outdated));
  if (leftBehind) found.push(dataLeftBehind(view, home, leftBehind));
  return found;
}

/** Reports whether a replica needs this copy, although it is missing on its node or its node is away. */
function isLostButNeeded(view: View, { id }: VolumeHome, copy: VolumeCopy): boolean {
  const isLost = copy.state === 'missing' || isAway(view.node(copy.nodeId));
  return isLost && presentUsers(view, id, copy).length > 0;
}

/**
 * Returns a copy whose data no task sees any more, if there is one.
 * @param lost The volume's home that is missing or unreachable, if any.
 */
function leftBehindCopy(home: VolumeHome, lost: VolumeCopy | undefined): VolumeCopy | undefined {
  const homes = homesOf(home);
  // Copies on a network file system have the same data, so none of them is left behind. A home without a data ID has not been
  // measured yet, and is left out of that check.
  const mayHaveOtherData = (copy: VolumeCopy): boolean =>
    !areOnNetwork([copy, ...homes.filter(({ dataId }) => dataId !== undefined)]);
  // `leftBy` names a replica that has continued on another node without this copy.
  const leftByReplica = home.copies.find((copy) => copy.leftBy && mayHaveOtherData(copy));
  if (leftByReplica) return leftByReplica;
  if (homes.length === 0 || lost) return undefined;
  // Tasks use a working home, and another node has an unused copy from before natswarm.
  return foundCopies(home).find(mayHaveOtherData);
}

/** Returns the fields that name the volume in its problems. */
const identityOf = ({ id }: VolumeHome): { name: string; volume: string } => ({
  name: `volume ${volumeDisplayName(id)}`,
  volume: id,
});

function lostVolume(view: View, home: VolumeHome, lost: VolumeCopy): Found {
  const note = view.node(lost.nodeId) ? '' : removedNote;
  return {
    ...identityOf(home),
    kind: 'volume-unavailable',
    what: lost.state === 'missing' ? 'is missing' : 'is unavailable',
    why: `The ${homeProblem(view, home.id, lost)}. ${note}`.trim(),
    alertText: lossText(view, home, lost),
    subjects: [volumeSubject(volumeDisplayName(home.id))],
    causes: [`node/${lost.nodeId}`],
  };
}

/** Builds the problem for a home whose disk has a `mark`, which says that the data was moved to another node. */
function outdatedVolume(
  view: View,
  home: VolumeHome,
  outdated: VolumeCopy & { readonly mark: MoveMark },
): Found {
  return {
    ...identityOf(home),
    kind: 'volume-unavailable',
    what: `is outdated on ${hostOfCopy(view, outdated)}`,
    why: `The ${outdatedProblem(view, home.id, outdated)}.`,
    alertText: `It was moved to node ${outdated.mark.hostname}, which has newer data than the swarm's state knows of. Run natswarm doctor.`,
    subjects: [volumeSubject(volumeDisplayName(home.id))],
  };
}

function dataLeftBehind(view: View, home: VolumeHome, copy: VolumeCopy): Found {
  const displayName = volumeDisplayName(home.id);
  const host = hostOfCopy(view, copy);
  const user = copy.leftBy ?? 'Its service';
  return {
    ...identityOf(home),
    kind: 'volume-left-behind',
    what: `has data left behind on ${host}`,
    why: `${user} uses another copy. Return to this one with "natswarm volume adopt ${shellWord(displayName)} --node ${shellWord(host)}", or discard it with "natswarm volume prune ${shellWord(displayName)}". Compare both first: either step gives one of them up.`,
    alertText: `${user} uses another copy, and no longer sees this data. Compare both before you change anything.`,
  };
}

/** Returns the alert text for a copy that is missing or unreachable. It never advises a step that gives data up. */
function lossText(view: View, home: VolumeHome, copy: VolumeCopy): string {
  const [host, protection] = [hostOfCopy(view, copy), protectionOf(view, home, copy.nodeId)];
  const [other] = isGone(view, copy) ? continuationsOf(home, copy) : [];
  if (other)
    return `It is gone from ${host}, but node ${hostOfCopy(view, other)} has a copy of its data. Run natswarm doctor.`;
  if (view.node(copy.nodeId) === undefined)
    return `It is on the disk of ${host}, which was removed from the swarm (${protection}). On that server, run docker swarm leave --force, which keeps its volumes, and join it again. natswarm doctor then shows how to use the volume again.`;
  return copy.state === 'missing'
    ? `Node ${host} no longer has it (${protection}). Check whether its disk is mounted.`
    : `It is on node ${host}, which is down (${protection}). Bring that node back.`;
}

/** Returns at most one problem of a backup job: it has failed, has missed its time, or finds no node. */
export function backupProblems(view: View, job: Service, now: number): readonly Found[] {
  const waiting = [...view.tasksOfService(job.id)].filter(
    (task) => isWaiting(task) && now - task.meta.createdAt >= problemGraceMs,
  );
  const overdue = waiting.map((task): Found => {
    const { text, subject, nodeId } = awaitedVolume(view, task) ?? {};
    return {
      kind: 'backup-failed',
      name: job.spec.Name,
      ids: [job.id],
      what: 'is overdue',
      since: task.meta.createdAt,
      why: `It cannot start: ${task.status.err ?? 'its volume is in use'}.`,
      ...(text && { alertText: `It is waiting for ${text}.` }),
      ...(subject && { causes: [subject, `node/${nodeId}`] }),
    };
  });
  return [...overdue, ...jobProblems(view, job, now), ...failedRetryProblems(view, job)]
    .slice(0, 1)
    .map((problem) => ({ ...problem, kind: 'backup-failed' }));
}

/** Reports a backup whose retry has failed too, without waiting for its last attempt. */
function failedRetryProblems(view: View, job: Service): readonly Found[] {
  const run = tasksOfRun(view, job);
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
