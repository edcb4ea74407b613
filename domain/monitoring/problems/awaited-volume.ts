import type { Task } from '../../model/objects.ts';
import type { VolumeCopy, VolumeHome } from '../../model/volume-home.ts';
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
const isBackFor = (view: View, home: VolumeHome, { meta }: Task): boolean =>
  homesOf(home).some(({ nodeId, confirmedAt = 0 }) => {
    const node = view.node(nodeId);
    // A copy that is older than its node has followed its server, which may be the record's last change.
    const followedAt = node && node.meta.createdAt > confirmedAt ? home.meta.updatedAt : 0;
    return Math.max(confirmedAt, followedAt, node?.backAt ?? 0) > meta.updatedAt;
  });

/** Returns the volume or host path that keeps a task from running, if there is one. */
export function awaitedVolume(view: View, task: Task): AwaitedVolume | undefined {
  const { volume } = backupPlanOf(task.spec) ?? {};
  const names = volume ? [volume] : claimsOf(view, task).map(({ name }) => name);
  // A `home` record lists a volume's copies on the nodes, and `homesOf` returns those that tasks use.
  const homes = names.flatMap((name) => view.get('home', name) ?? []);
  for (const home of homes)
    for (const copy of homesOf(home)) {
      const unusable = unusableCopy(view, home, copy);
      if (unusable) return unusable;
    }
  // A bind mount's files may also tie the task to a node that is unavailable.
  for (const pin of pinnedPathsOf(view, task)) {
    const condition = conditionOf(view.node(pin.nodeId));
    if (condition === undefined) continue;
    return { text: `${pin.path} ${onNode(hostOfCopy(view, pin), condition)}`, nodeId: pin.nodeId };
  }
  const volumeWithRiskyAdvice = homes.find((home) => mayAdviseDataLoss(view, home, task));
  if (!volumeWithRiskyAdvice) return undefined;
  return { text: `a node that can use volume ${volumeDisplayName(volumeWithRiskyAdvice.id)}` };
}

/** Describes a copy that tasks cannot use: its node is unavailable, or it is outdated or missing. Returns undefined for a usable copy. */
function unusableCopy(view: View, home: Home, copy: VolumeCopy): AwaitedVolume | undefined {
  const name = volumeDisplayName(home.id);
  const host = hostOfCopy(view, copy);
  const subject = volumeSubject(name);
  const { nodeId } = copy;
  // The condition is undefined while the node is available.
  const condition = conditionOf(view.node(nodeId));
  if (condition) return { text: `volume ${name} ${onNode(host, condition)}`, subject, nodeId };
  // A `mark` shows that the data was moved away from this copy.
  if (copy.mark) return { text: `volume ${name}, which is outdated on node ${host}`, subject };
  if (copy.state !== 'missing') return undefined;
  return { text: `volume ${name}, which is missing on node ${host}`, subject, nodeId };
}

/** Reports whether the task's error may advise deleting or replacing a copy of this volume. An alert must then not quote that error. */
function mayAdviseDataLoss(view: View, home: VolumeHome, task: Task): boolean {
  const hasOnlyItsHome = home.copies.length === 1 && homesOf(home).length === 1;
  return !hasOnlyItsHome || isBackFor(view, home, task);
}
