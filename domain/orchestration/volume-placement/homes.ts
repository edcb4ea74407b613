import type { Node, Task } from '../../model/objects.ts';
import { recordErrorOf } from '../../model/record-error.ts';
import type { VolumeCopy } from '../../model/volume-home.ts';
import { shellWord } from '../../common/shell.ts';
import { backupPlanOf } from '../../spec/labels/backup.ts';
import { nodeMatches, parseConstraints } from '../../spec/constraint.ts';
import { needsOf } from '../../spec/needs.ts';
import { volumePeersIn } from '../../spec/labels/volume.ts';
import { type Home, homesOf, isHome } from '../../store/homes.ts';
import { hostOfNode, isNodeUp, resolveServiceName } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { isWanted } from '../../common/task-state.ts';
import { listed } from '../../common/words.ts';
import {
  type Claimant,
  claimsOf,
  firstSlotOf,
  presentUsers,
  slotNameOf,
  tasksUsing,
  userNameOf,
  type VolumeClaim,
  waitsForData,
} from './claims.ts';
import { copiesIn, copyOn, foundCopies, hostOfCopy, isUnfinished } from './copies.ts';
import { isDirectory, volumeDisplayName } from './directories.ts';
import { isRequired } from './expectations.ts';
import { isOutdatedCopy, outdatedProblem, writesTo } from './marks.ts';
import { claimProblem, replacementAdvice } from './outage.ts';

/**
 * Decides which copies of a local volume a task may use (`homesFor`), and when it must wait (`lockOn`). The terms:
 *
 * - A `Home` is the volume's record, which lists its copies on the nodes.
 * - A "home" is a copy that tasks use (`homesOf`). It is `live`, or `missing` if it has vanished from its node's disk.
 * - A "found" copy is one that the search of the nodes (`survey`) has discovered.
 * - A copy is "outdated" if a mark on its disk shows that the data was moved to another node.
 * - A "slot" is one replica of a service. A copy's `users` are the slots that are recorded on that copy.
 * - A "claim" is a slot's need for one volume. A "pinned" task waits for its data instead of starting without it.
 */

/** The reason why a task cannot be placed yet. */
export interface Wait {
  /** The task's error message. It is empty for a short, routine wait, which users need not see. */
  readonly err: string;
  /** When to try again even if nothing changes, ms. */
  readonly until?: number;
}

/** A short, routine wait, for which the task shows no error message. */
export const silentWait: Wait = { err: '' };

/** Reports whether a placement step has returned a wait instead of its result. */
export const isWait = (result: object): result is Wait => 'err' in result;

/** Reports whether the slot's placement constraints allow the node. A removed node, or one with an invalid record, is not ruled out. */
export function constraintsAllow({ spec }: Claimant, node: Node | undefined): boolean {
  if (node === undefined || recordErrorOf(node) !== undefined) return true;
  return nodeMatches(parseConstraints(spec.Placement?.Constraints ?? []), node);
}

/**
 * Reports whether the nodes must be searched for the volume before this task is placed. Anonymous volumes need no search, because only
 * tasks create them, and report them.
 */
export const needsSurvey = (home: Home | undefined, task: Task): boolean =>
  homesOf(home).length === 0 &&
  home?.anonymousOf === undefined &&
  (home?.survey?.at ?? -1) < task.meta.createdAt;

/**
 * Returns the copies that count as the task's data, or why the task must wait. The task needs one of the returned copies.
 * An empty list lets the task create the volume. The cases, in order:
 * - The choice among the candidates is ambiguous: wait.
 * - A candidate is missing from its disk, and the task requires that data: wait.
 * - Some candidates are current, or there are no candidates: return the current candidates.
 * - Only outdated found copies remain, and other replicas have homes: return an empty list.
 * - Only outdated copies remain: a task that is or will be pinned waits, and any other task may use them.
 */
export function homesFor(
  view: View,
  task: Task,
  claim: VolumeClaim,
  home: Home,
): readonly VolumeCopy[] | Wait {
  const copies = candidatesFor(view, task, claim, home);
  if (isWait(copies)) return copies;
  const mustExist = (copy: VolumeCopy): boolean =>
    backupPlanOf(task.spec) !== undefined || isRequired(view, task, claim, copy);
  const missing = copies.find((copy) => copy.state === 'missing' && mustExist(copy));
  if (missing) return { err: claimProblem(view, claim, missing) };
  const outdated = copies.find(isOutdatedCopy);
  const current = copies.filter((copy) => !isOutdatedCopy(copy));
  if (outdated === undefined || current.length > 0) return current;
  // A further replica does not need a found copy, and may create its own.
  if (!isHome(outdated) && homesOf(home).length > 0) return [];
  const service = view.service(task.serviceId);
  // Only outdated copies are left. A task waits for the user's choice if it is pinned, or would be once it has written to the volume.
  const willBePinned = service && waitsForData(view, service) && writesTo(task, home.id);
  return claim.isPinned || willBePinned
    ? { err: outdatedProblem(view, home.id, outdated) }
    : copies;
}

/**
 * Returns the copies that the task could use, without checking whether they are missing. The first case that applies wins:
 * - A backup task gets the volume's only home, and waits unless there is exactly one home.
 * - The homes on which the slot is recorded.
 * - The homes of other slots that this slot may share.
 * - The found copies. A pinned task of a volume without any home waits if it is unclear which found copy has the data.
 */
function candidatesFor(
  view: View,
  task: Task,
  claim: VolumeClaim,
  home: Home,
): readonly VolumeCopy[] | Wait {
  const homes = homesOf(home);
  if (backupPlanOf(task.spec))
    return homes.length === 1
      ? homes
      : { err: `volume ${home.id} has ${homes.length} homes, and a backup needs exactly one` };
  const homesOfSlot = homes.filter(({ users }) => users.includes(claim.owner ?? claim.user));
  if (homesOfSlot.length > 0) return homesOfSlot;
  // The services that mount one anonymous volume (`volumes_from`) all use its existing homes.
  if (claim.owner !== undefined && homes.length > 0) return homes;
  const isPinned = claim.isPinned && !home.isShared;
  // A pinned replica shares a home unless its placement rules keep it away. An unpinned replica shares only a home that no replica of its
  // own service uses yet.
  const shareable = homes.filter((copy) =>
    isPinned ? !spreadsFrom(view, task, home.id, copy) : replicasOn(task, copy) === 0,
  );
  if (shareable.length > 0) return shareable;
  // A copy with `volume` is in a spare Docker volume, which tasks do not mount.
  const found = foundCopies(home).filter(({ volume }) => !volume);
  const allowedFound = found.filter(({ nodeId }) => constraintsAllow(task, view.node(nodeId)));
  if (!isPinned || homes.length > 0) return allowedFound;
  return candidatesForFirstHome(view, task, home, found, allowedFound);
}

/**
 * Returns the found copies among which a pinned task chooses the volume's first home, or a wait if the choice is ambiguous.
 * @param allowedFound those of `found` whose nodes the task's constraints allow
 */
function candidatesForFirstHome(
  view: View,
  task: Task,
  home: Home,
  found: readonly VolumeCopy[],
  allowedFound: readonly VolumeCopy[],
): readonly VolumeCopy[] | Wait {
  // The user still has to choose among the copies. An outdated copy is returned because its mark names the node to recommend.
  if (allowedFound.some(isOutdatedCopy)) return allowedFound.filter(isOutdatedCopy);
  // If the constraints rule out all found copies, they still count, so that the task does not start empty elsewhere. That does not apply
  // to a directory: the same path on a node that the service may not use is unrelated.
  const countsExcludedCopies = allowedFound.length === 0 && !isDirectory(home.id);
  return (
    ambiguityWait(view, task, home, allowedFound) ?? (countsExcludedCopies ? found : allowedFound)
  );
}

/** Returns a wait if it is unclear which copy has the data: too many nodes have a copy, or a node has not responded to the search. */
function ambiguityWait(
  view: View,
  task: Task,
  { id: name, survey }: Home,
  found: readonly VolumeCopy[],
): Wait | undefined {
  const id = volumeDisplayName(name);
  const adopt = `"natswarm volume adopt ${shellWord(id)} --node NODE"`;
  const replicas = view.service(task.serviceId)?.spec.Mode.Replicated?.Replicas ?? 1;
  if (found.length > Math.max(1, replicas / replicasPerNode(task)))
    return {
      err: `volume ${id} exists on ${listed(found.map((copy) => hostOfCopy(view, copy)))}: choose a copy with ${adopt}`,
    };
  const silentNodeId = survey?.silent.find(
    (nodeId) => view.node(nodeId) && constraintsAllow(task, view.node(nodeId)),
  );
  if (silentNodeId === undefined) return undefined;
  const choice =
    found.length > 0
      ? `choose a copy with ${adopt}`
      : `start empty with "natswarm volume release ${shellWord(id)}"`;
  return {
    err: `volume ${id} may exist on node ${hostOfNode(view, silentNodeId)}, which does not respond: bring it back, or ${choice}`,
  };
}

/** Counts the replicas of the task's service that are recorded on the copy. */
const replicasOn = ({ serviceName }: Task, { users }: VolumeCopy): number =>
  users.filter((user) => user.startsWith(`${serviceName}.`)).length;

/** Returns how many replicas the service means to run on one node: one if it has spread preferences or host ports. */
function replicasPerNode(task: Task): number {
  const { MaxReplicas, Preferences = [] } = task.spec.Placement ?? {};
  return Preferences.length > 0 || needsOf(task).ports.length > 0
    ? 1
    : MaxReplicas || Number.POSITIVE_INFINITY;
}

/** Reports whether the task's placement deliberately keeps it apart from the current users of a copy. */
function spreadsFrom(view: View, task: Task, name: string, copy: VolumeCopy): boolean {
  const isNodeFull = replicasOn(task, copy) >= replicasPerNode(task);
  if (isNodeFull) return true;
  if (constraintsAllow(task, view.node(copy.nodeId))) return false;
  // The task's constraints exclude the node. That counts as deliberate only if a user of the copy has constraints too.
  return presentUsers(view, name, copy).some(({ spec }) => spec.Placement?.Constraints?.length);
}

/**
 * Reports whether a task may mount whatever this node has under the volume's name. A home may always be mounted. A copy that is to be
 * erased, is incomplete, or is a transfer's target may not be mounted. A pinned task also avoids all other copies except `found` copies.
 */
export function mayMountOn(home: Home, nodeId: string, isPinned: boolean): boolean {
  const copy = copyOn(home, nodeId);
  if (copy && isHome(copy)) return true;
  if (copy && (copy.isPruned || isUnfinished(copy))) return false;
  if (home.transfer?.to === nodeId) return false;
  return !isPinned || (copy?.state ?? 'found') === 'found';
}

/**
 * Reports whether the task is a backup that needs the volume's other tasks stopped now. A backup reads the files while it is `starting`.
 */
export const stopsUsers = (task: Task): boolean =>
  task.status.state === 'starting' &&
  isWanted(task.desired) &&
  backupPlanOf(task.spec)?.method === 'stop';

/** Returns why the task must not open the volume at present, or undefined if it may. */
export function lockOn(view: View, task: Task, home: Home): Wait | undefined {
  const { id, transfer } = home;
  const live = copiesIn(home, 'live');
  // A move, restore or import locks the volume during its last steps, or throughout if the volume has no live copy yet.
  if (transfer && (['stop', 'finish', 'activate'].includes(transfer.step) || live.length === 0))
    return { err: `waiting for the ${transfer.source.kind} of volume ${volumeDisplayName(id)}` };
  if (homesOf(home).some(({ isLost }) => isLost))
    return {
      err: `volume ${volumeDisplayName(id)} was lost with its node: ${replacementAdvice(view, id)}`,
    };
  for (const { nodeId, users } of live) {
    // Only containers on reachable nodes block the task. Among several homes, only the slot's own matters.
    if (!isNodeUp(view, nodeId)) continue;
    if (live.length > 1 && !users.includes(userNameOf(view, task))) continue;
    const wait = waitForOtherTasks(view, task, id, nodeId);
    if (wait) return wait;
  }
  return undefined;
}

/** Returns a wait if another task that has the volume open on this node must finish first. */
function waitForOtherTasks(view: View, task: Task, id: string, nodeId: string): Wait | undefined {
  const others = tasksUsing(view, id, nodeId);
  if (others.some(stopsUsers)) return { err: `waiting for the backup of volume ${id}` };
  const isStoppingPredecessor = (other: Task): boolean =>
    !isWanted(other.desired) && slotNameOf(other) === slotNameOf(task);
  if (others.some(isStoppingPredecessor)) return silentWait;
  // A stack may be removed and deployed under another name before its containers have stopped.
  const ofRemovedServices = others.filter(({ serviceId }) => view.service(serviceId) === undefined);
  const wouldBothWrite = (other: Task): boolean => writesTo(other, id) && writesTo(task, id);
  return ofRemovedServices.some(wouldBothWrite) ? silentWait : undefined;
}

/** Returns the first slot of each "peer": a service that should share the task's node. A peer that does not exist gives undefined. */
export const peersOf = (view: View, { serviceLabels }: Task): readonly (Claimant | undefined)[] =>
  volumePeersIn(serviceLabels).map((name) => {
    const service = resolveServiceName(view, serviceLabels, name);
    return service && firstSlotOf(service);
  });

/** Returns the volumes whose location must be known before the task is placed: its own and those of its peers. */
export const volumesForPlacement = (view: View, task: Task): readonly string[] =>
  [task, ...peersOf(view, task)].flatMap((one) =>
    one ? claimsOf(view, one).map(({ name }) => name) : [],
  );
