import { backupEnded } from '../backups/backup.ts';
import { limits } from '../../common/limits.ts';
import { isGlobal, isJob } from '../../model/mode.ts';
import type { Task } from '../../model/objects.ts';
import { awaitsStart, endedUnstarted, isLiveOnNode, isWaiting } from '../../model/task-phase.ts';
import type { VolumeCopy } from '../../model/volume-home.ts';
import { lacksSourceVolume } from '../../orchestration/scheduler/volumes-from.ts';
import { backupPlanOf } from '../../spec/labels/backup.ts';
import { engineLabels } from '../../spec/labels/engine.ts';
import {
  anonymousVolumeName,
  directoriesLabel,
  isVolumeName,
  keepsAnonymousAt,
  volumeLabels,
} from '../../spec/labels/volume.ts';
import { stackOf } from '../../spec/labels/stack.ts';
import { levelOf, teamsLevel } from '../../store/format/levels.ts';
import type { Change } from '../../store/changes.ts';
import { type Home, homesOf } from '../../store/homes.ts';
import type { View } from '../../store/view.ts';
import { isTerminal, isWanted } from '../../common/task-state.ts';
import {
  evictions,
  localMountsOf,
  ownClaimsOf,
  sidecarsOf,
  slotNameOf,
  stableName,
  tasksUsing,
  userNameOf,
  userSince,
  volumeNamesOf,
  volumePolicyOf,
} from '../../orchestration/volume-placement/claims.ts';
import { copiesIn, copyOn, newCopy } from '../../orchestration/volume-placement/copies.ts';
import { isDirectory } from '../../orchestration/volume-placement/directories.ts';
import { HomeDrafts } from '../../orchestration/volume-placement/drafts.ts';
import {
  needsSurvey,
  stopsUsers,
  volumesForPlacement,
} from '../../orchestration/volume-placement/homes.ts';
import {
  hasUnnamedVolume,
  persistentPathsOf,
} from '../../orchestration/volume-placement/kept-paths.ts';
import {
  withFirstTasks,
  confirmed,
  discovered,
  diverged,
  forgotten,
} from '../../orchestration/volume-placement/lifecycle.ts';
import { isUnknownMove, lastMoveOf } from '../../orchestration/volume-placement/marks.ts';
import type { Reports } from '../../orchestration/volume-placement/sizes.ts';
import { isCopy } from '../../model/service-copy.ts';

/**
 * Updates the records of local volumes (`Home`) from what tasks do. A record lists the volume's copies on the nodes; a copy that tasks use
 * is a home. A "survey" or search asks the nodes whether they have a volume that has no home yet, and records the results as `found`
 * copies. A slot is one replica, and a claim is a slot's need for one volume. `HomeDrafts` collects uncommitted changes of records.
 * `confirmed`, `diverged`, `discovered`, `forgotten` and `backupEnded` each return the record after that event.
 */

/** Reports whether the service has the label `natswarm.directories`, which lists bind-mounted directories to track like volumes. */
export const hasDirectories = (view: View, serviceId: string): boolean =>
  view.service(serviceId)?.spec.Labels?.[directoriesLabel] !== undefined;

/** Reports cheaply whether a task can affect the volume records. */
export const mayUseVolumes = (
  view: View,
  { spec, status, serviceId, serviceName, serviceLabels }: Task,
): boolean =>
  hasDirectories(view, serviceId) ||
  localMountsOf(spec).length > 0 ||
  (status?.container?.volumes ?? status?.container?.unnamedVolumes) !== undefined ||
  spec?.ContainerSpec?.Labels?.[engineLabels.volumesFrom] !== undefined ||
  serviceLabels?.[volumeLabels.peers] !== undefined ||
  sidecarsOf(view, serviceName).length > 0;

/**
 * Returns the changes to volume records that follow from these tasks, and the changes that stop tasks. For each assigned task:
 * - A global service's task is stopped if it must restart to mount a `volumes_from` volume.
 * - Under the policy `any`, the only thing recorded is that the task runs on the old copy of a moved volume.
 * - An ordinary task's volumes are recorded as homes on the task's node, and are confirmed once the task has started.
 * - A backup task with the method `stop` stops the volume's other tasks while it reads the files.
 * - A finished backup task is recorded in the records of its volumes.
 */
export function planHomes(view: View, tasks: readonly Task[], now: number): readonly Change[] {
  const homes = new HomeDrafts(view);
  const stopped: Task[] = [];
  const assigned = tasks
    // A `natswarm run` pins nothing.
    .filter((task) => task.nodeId !== '' && !isCopy(task))
    .toSorted((a, b) => a.meta.createdAt - b.meta.createdAt);
  // Only the newest task of each replica decides where that replica's volumes are.
  const newest = new Map(assigned.map((task) => [userNameOf(view, task), task]));
  for (const task of assigned) {
    const service = view.service(task.serviceId);
    if (service === undefined) continue;
    const backup = backupPlanOf(task.spec);
    const runsEverywhere = isGlobal(service) && !isJob(service);
    if (runsEverywhere && isLiveOnNode(task) && lacksSourceVolume(view, task)) stopped.push(task);
    if (volumePolicyOf(view, service) === 'any') {
      noteUntracked(homes, task);
    } else if (backup === undefined) {
      const isNewestOfReplica = newest.get(userNameOf(view, task)) === task;
      if (isNewestOfReplica) recordHomes(view, homes, task);
      if (isLiveOnNode(task)) recordStack(view, homes, task);
      if (hasStarted(task)) confirmHomes(view, homes, task, now);
    } else if (stopsUsers(task)) {
      const users = tasksUsing(view, backup.volume, task.nodeId);
      stopped.push(...users.filter(({ spec }) => !backupPlanOf(spec)));
    } else if (isTerminal(task.status.state)) {
      const backedUp = backup.volumes.flatMap(({ name }) => homes.get(name) ?? []);
      for (const home of backedUp) homes.set(backupEnded(view, home, task));
    }
  }
  for (const { id } of view.where('home', 'stage', 'new')) followFirstTasks(view, homes, id);
  return [...homes.changes(), ...evictions(stopped)];
}

/**
 * Updates `firstTasks` of a volume's new copies: the tasks that were placed there and may still start. The field is removed once a task
 * has started, or was deleted and so may have started. An empty list means that no task has started, so the copy pins no replica.
 */
function followFirstTasks(view: View, homes: HomeDrafts, name: string): void {
  for (const copy of copiesIn(homes.get(name), 'live')) {
    const home = homes.get(name);
    if (home === undefined || home.transfer || copy.firstTasks === undefined) continue;
    const tasks = copy.firstTasks.map((id) => view.task(id));
    const isUnstarted = tasks.every((task) => task && (awaitsStart(task) || endedUnstarted(task)));
    const stillStarting = tasks.flatMap((task) => (task && awaitsStart(task) ? task.id : []));
    homes.set(withFirstTasks(home, copy, isUnstarted ? stillStarting : undefined));
  }
}

const hasStarted = ({ runningAt, status }: Task): boolean =>
  runningAt !== undefined || status.container !== undefined;

/** Records that a task which ignores homes (policy `any`) runs on the old copy of a moved volume, which has therefore diverged. */
function noteUntracked(homes: HomeDrafts, task: Task): void {
  if (!isLiveOnNode(task)) return;
  for (const name of volumeNamesOf(task)) {
    const home = homes.get(name);
    const copy = copyOn(home, task.nodeId);
    if (home && copy?.state === 'moved') homes.set(diverged(home, copy));
  }
}

/** Reports whether any container of the slot has run. Until then, its volume has no data, not even from a predecessor. */
const hasSlotRun = (view: View, { serviceId, slot }: Task): boolean =>
  [...view.tasksOfService(serviceId)].some(
    (task) => task.slot === slot && task.runningAt !== undefined,
  );

/**
 * Records the task's volumes as homes on its node. A node reports only the paths of anonymous volumes, not their names, so it cannot claim
 * another slot's volume.
 */
function recordHomes(view: View, homes: HomeDrafts, task: Task): void {
  const anonymousOf = `${task.serviceId}.${task.slot}`;
  const capacity =
    limits.anonymousVolumesMax - [...view.where('home', 'anonymousOf', anonymousOf)].length;
  const added = persistentPathsOf(task)
    .filter((target) => keepsAnonymousAt(task, target))
    .map((target) => anonymousVolumeName(task, target))
    .filter((name) => isVolumeName(name) && !homes.get(name));
  for (const name of added.slice(0, capacity)) {
    const claim = { name, user: slotNameOf(task), isPinned: false };
    homes.set({ id: name, anonymousOf, copies: [] });
    // `bind` ties the replica to this node at once. `place` does so only if a container then starts there.
    if (hasSlotRun(view, task)) homes.bind(claim, task.nodeId, task.id);
    else homes.place(claim, task.nodeId, task.id);
  }
  if (isLiveOnNode(task) && isWanted(task.desired) && !task.displaced)
    for (const claim of ownClaimsOf(view, task)) homes.bind(claim, task.nodeId, task.id);
}

/** Records to which stack the task's volumes belong, or that more than that stack has used them. */
function recordStack(view: View, homes: HomeDrafts, task: Task): void {
  if (levelOf(view.cluster()) < teamsLevel) return;
  const stack = stackOf(task.serviceLabels);
  for (const { name } of ownClaimsOf(view, task)) {
    const home = homes.get(name);
    if (home === undefined || home.hasOtherUsers || isDirectory(name)) continue;
    const mount = localMountsOf(task.spec).find(
      ({ Source = '' }) => stableName(Source, task) === name,
    );
    // The mount of a named volume has its stack's label, unless the volume is external. An anonymous volume belongs to the task's stack.
    const declaredBy = mount && !home.anonymousOf ? stackOf(mount.VolumeOptions?.Labels) : stack;
    const isExternal = stack !== undefined && declaredBy !== stack;
    const isOfOtherStack = home.stack !== undefined && declaredBy !== home.stack;
    if (isExternal || isOfOtherStack) homes.set({ ...home, hasOtherUsers: true });
    else if (declaredBy !== home.stack) homes.set({ ...home, stack: declaredBy });
  }
}

/** Records that the task has started on its volumes, which proves that they exist. */
function confirmHomes(view: View, homes: HomeDrafts, task: Task, now: number): void {
  for (const { name } of ownClaimsOf(view, task)) {
    if (hasUnnamedVolume(task, name)) continue;
    const home = homes.get(name);
    const copy = copyOn(home, task.nodeId);
    if (!home || copy?.state !== 'live') continue;
    // A copy is confirmed again for a service that was created after its last confirmation.
    const needsConfirmation = (copy.confirmedAt ?? -1) < userSince(view, task.serviceId);
    // Only a task that should still run counts. One from before a `natswarm volume release` proves nothing about the new copy.
    if (needsConfirmation && isWanted(task.desired)) homes.set(confirmed(home, copy, now));
  }
}

/** Returns the volumes without a home that waiting tasks need. `isUrgent` is set if a task waits for the survey itself. */
export function surveyDue(
  view: View,
  tasks: readonly Task[],
): { readonly names: readonly string[]; readonly isUrgent: boolean } {
  const names = new Set<string>();
  let isUrgent = false;
  for (const task of tasks.filter(isWaiting))
    for (const name of volumesForPlacement(view, task)) {
      const home = view.get('home', name);
      if (home && homesOf(home).length > 0) continue;
      const exceedsRecordLimit = !home && view.count('home') >= limits.volumeHomesMax;
      if (exceedsRecordLimit) continue;
      names.add(name);
      isUrgent ||= needsSurvey(home, task);
    }
  return { names: [...names], isUrgent };
}

/** Maps a node ID to the node's volumes, each with whether it is on shared storage. The value is undefined for a silent node. */
export type Inventories = ReadonlyMap<string, ReadonlyMap<string, boolean> | undefined>;

/** Returns the local volumes that a search has found for the first time. Their nodes must report on them before a task uses one. */
export const newlyFound = (
  view: View,
  names: readonly string[],
  inventories: Inventories,
): readonly (readonly [Home, VolumeCopy])[] =>
  names.flatMap((id) => {
    const home = view.get('home', id) ?? { id, copies: [] };
    return [...inventories]
      .filter(([nodeId, volumes]) => volumes?.get(id) === false && !copyOn(home, nodeId))
      .map(([nodeId]) => [home, newCopy(view, nodeId, 'found')] as const);
  });

/**
 * Records what a search has found. It never changes a volume that has a home.
 * @param reportsOn the reports on the copies of `newlyFound`, which may have the mark of a move
 */
export function surveyed(
  view: View,
  { names, isUrgent }: ReturnType<typeof surveyDue>,
  inventories: Inventories,
  at: number,
  reportsOn?: (home: Home) => Reports,
): readonly Change[] {
  const homes = new HomeDrafts(view);
  for (const id of names) {
    const before: Home = homes.get(id) ?? { id, copies: [] };
    if (homesOf(before).length > 0) continue;
    const home = withFoundCopies(view, before, inventories, at, reportsOn);
    // Nodes that did not respond may have the data. That no longer matters once a user has accepted an empty start (`isReleased`).
    const silent = home.isReleased ? [] : silentNodesIn(inventories);
    homes.set({
      ...home,
      isShared: isOnSharedStorage(home, inventories, silent),
      survey: { at: isUrgent ? at : (home.survey?.at ?? at), silent },
    });
  }
  return homes.changes();
}

const silentNodesIn = (inventories: Inventories): readonly string[] =>
  [...inventories.keys()].filter((nodeId) => !inventories.get(nodeId));

/** Adds a `found` copy for each node that newly reports the volume, and forgets the `found` copies that their nodes no longer have. */
function withFoundCopies(
  view: View,
  before: Home,
  inventories: Inventories,
  at: number,
  reportsOn: ((home: Home) => Reports) | undefined,
): Home {
  let home = before;
  for (const [nodeId, volumes] of inventories) {
    if (volumes === undefined) continue;
    const isOnNode = volumes.has(before.id);
    const recorded = copyOn(home, nodeId);
    if (recorded) {
      if (recorded.state === 'found' && !isOnNode) home = forgotten(home, recorded);
      continue;
    }
    const isTransferTarget = nodeId === home.transfer?.to;
    if (!isOnNode || isTransferTarget) continue;
    const found = newCopy(view, nodeId, 'found');
    // A mark on the disk says that the data was moved away from this copy. It is stored if the record does not know of that move.
    const { mark } = reportsOn?.(home)(found) ?? {};
    const copy = isUnknownMove(mark, lastMoveOf(home)) ? { ...found, mark } : found;
    home = discovered(home, copy, at);
  }
  return home;
}

/** Reports whether every node that has the volume mounts it from network storage or a plugin. */
function isOnSharedStorage(
  { id, isShared: wasShared }: Home,
  inventories: Inventories,
  silentNodes: readonly string[],
): boolean {
  const holders = [...inventories.values()].filter((volumes) => volumes?.has(id));
  if (holders.length === 0) return false;
  // A volume that is not shared yet becomes shared only if all nodes have responded.
  if (!wasShared && silentNodes.length > 0) return false;
  return holders.every((volumes) => volumes?.get(id));
}
