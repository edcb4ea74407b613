import type { Task } from '../../model/objects.ts';
import { backupPlanOf } from '../../spec/labels/backup.ts';
import { type Home, homesOf } from '../../store/homes.ts';
import type { View } from '../../store/view.ts';
import { claimsOf } from '../../orchestration/volume-placement/claims.ts';
import { hostOfCopy } from '../../orchestration/volume-placement/copies.ts';
import { volumeDisplayName } from '../../orchestration/volume-placement/directories.ts';
import { pinnedPathsOf } from '../../orchestration/volume-placement/host-paths.ts';
import { conditionOf, onNode } from '../../orchestration/volume-placement/notices.ts';
import { volumeSubject } from './problem.ts';

export interface AwaitedVolume {
  /** The words that follow "waiting for" in a message. */
  readonly text: string;
  /** The subject of the volume's own problem, if the volume is unavailable. */
  readonly subject?: string;
  readonly nodeId?: string;
}

/** Reports whether the volume or its node has returned since the task got its error, which then still advises to replace the data. */
const isBackFor = (view: View, home: Home, { meta }: Task): boolean =>
  homesOf(home).some(
    ({ nodeId, confirmedAt = 0 }) =>
      Math.max(confirmedAt, view.node(nodeId)?.backAt ?? 0) > meta.updatedAt,
  );

/** Returns the volume or host path that keeps a task from running, if there is one. */
export function awaitedVolume(view: View, task: Task): AwaitedVolume | undefined {
  const { volume } = backupPlanOf(task.spec) ?? {};
  const homes = (volume ? [volume] : claimsOf(view, task).map(({ name }) => name)).flatMap(
    (name) => view.get('home', name) ?? [],
  );
  // A `home` record lists a volume's copies on the nodes, and `homesOf` returns those that tasks use.
  for (const home of homes)
    for (const copy of homesOf(home)) {
      const [displayName, host] = [volumeDisplayName(home.id), hostOfCopy(view, copy)];
      const condition = conditionOf(view.node(copy.nodeId));
      // `condition` is undefined while the node is available. A `mark` shows that the data was moved away, so this copy is outdated.
      if (copy.mark && condition === undefined)
        return {
          text: `volume ${displayName}, which is outdated on node ${host}`,
          subject: volumeSubject(displayName),
        };
      if (copy.state !== 'missing' && condition === undefined) continue;
      const where = condition
        ? ` ${onNode(host, condition)}`
        : `, which is missing on node ${host}`;
      return {
        text: `volume ${displayName}${where}`,
        subject: volumeSubject(displayName),
        nodeId: copy.nodeId,
      };
    }
  for (const pin of pinnedPathsOf(view, task)) {
    const condition = conditionOf(view.node(pin.nodeId));
    if (condition === undefined) continue;
    return { text: `${pin.path} ${onNode(hostOfCopy(view, pin), condition)}`, nodeId: pin.nodeId };
  }
  // The task's own error is not quoted in these cases: it explains why no node fits, but may also advise to delete a copy.
  const unclear = homes.find(
    (home) => home.copies.length !== 1 || homesOf(home).length !== 1 || isBackFor(view, home, task),
  );
  return unclear && { text: `a node that can use volume ${volumeDisplayName(unclear.id)}` };
}
