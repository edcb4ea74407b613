import { isGivenUp } from '../model/node-state.ts';
import { isRebooting } from '../spec/reboot-labels.ts';
import type { Node, Task } from '../model/objects.ts';
import type { VolumeCopy } from '../model/volume-home.ts';
import { backupPlanOf } from '../spec/backup-labels.ts';
import { isNodeUp } from '../store/lookups.ts';
import type { View } from '../store/view.ts';
import { localClaimsOf } from './claims.ts';
import { hostOfCopy, isAdoptable, newCopy } from './copies.ts';
import { isDirectory, volumeWord } from './directories.ts';

/** As long as Swarm takes to give a node up, ms. */
const preferWaitMs = 15_000;

/** Until when a task that prefers this node waits for it, ms. */
export function awaitedUntil(node: Node | undefined): number {
  if (isRebooting(node) && node?.spec.Availability === 'drain') return Number.POSITIVE_INFINITY;
  if (node === undefined || node.status.state === 'ready' || node.spec.Availability === 'drain')
    return 0;
  // a node that is not down yet becomes ready or down soon
  if (!isGivenUp(node)) return Number.POSITIVE_INFINITY;
  return (node.outages?.at(-1)?.at ?? 0) + preferWaitMs;
}

/** Why a task cannot run where its volume is, and the ways out. */
export function homeProblem(view: View, id: string, copy: VolumeCopy, refusal?: string): string {
  const [node, name] = [view.node(copy.nodeId), volumeWord(id)];
  const where = `volume ${name} is on node ${hostOfCopy(view, copy)}`;
  const replace = waysToReplace(view, id);
  const move = wayToMove(id);
  if (node === undefined) {
    const hasRejoined = [...view.list('node')].some(
      (one) => one.description?.hostname === copy.hostname,
    );
    const adopt = `if it has joined again with its data, run "natswarm volume adopt ${name} --node ${copy.hostname}". Otherwise `;
    return `${where}, which was removed: ${hasRejoined ? adopt : ''}${replace}`;
  }
  if (copy.state === 'missing')
    return `volume ${name} is missing on its node ${hostOfCopy(view, copy)}: ${replace}`;
  if (node.status.state !== 'ready') return `${where}, which is down: bring it back, ${replace}`;
  const { Availability } = node.spec;
  if (Availability === 'active')
    return `${where}, which does not fit (${refusal}): change the service, or ${move}`;
  return `${where}, which is ${Availability === 'drain' ? 'drained' : 'paused'}: activate it, or ${move}`;
}

export const wayToMove = (id: string): string =>
  isDirectory(id)
    ? `copy the directory to another node, and run "natswarm volume adopt ${volumeWord(id)} --node NODE"`
    : `run "natswarm volume move ${id} --to NODE"`;

export function waysToReplace(view: View, id: string): string {
  const [home, name] = [view.get('home', id), volumeWord(id)];
  const copy = home?.copies.findLast((one) => isAdoptable(one) && isNodeUp(view, one.nodeId));
  const adopt = copy
    ? `use an older copy with "natswarm volume adopt ${name} --node ${hostOfCopy(view, copy)}", `
    : '';
  const fill = home?.isExcluded && home.lastBackupAt === undefined ? 'import' : 'restore';
  return `${adopt}run "natswarm volume ${fill} ${name} --to NODE", or start empty with "natswarm volume release ${name}"`;
}

/** If a task stays on a node that was given up, where its container may have survived: why, and until when. */
export function strandingOf(
  view: View,
  task: Task,
  now: number,
): { readonly err: string; readonly until: number } | undefined {
  const node = view.node(task.nodeId);
  if (node === undefined || !isGivenUp(node) || node.spec.Availability === 'drain')
    return undefined;
  const owner = view.task(task.owner?.id ?? '');
  const claims = [...localClaimsOf(view, task), ...(owner ? localClaimsOf(view, owner) : [])];
  const claim = claims.find(({ isPinned }) => isPinned) ?? claims[0];
  if (claim === undefined || backupPlanOf(task.spec)) return undefined;
  const until = claim.isPinned ? Number.POSITIVE_INFINITY : awaitedUntil(node);
  return until > now
    ? { err: homeProblem(view, claim.name, newCopy(view, node.id, 'live')), until }
    : undefined;
}
