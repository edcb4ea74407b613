import { limits } from '../../common/limits.ts';
import { containerName, type Node, type Task } from '../../model/objects.ts';
import { isLiveOnNode } from '../../model/task-phase.ts';
import type { VolumeCopy } from '../../model/volume-home.ts';
import { shellWord } from '../../common/shell.ts';
import { backupPlanOf } from '../../spec/labels/backup.ts';
import { ownerNameOf } from '../../spec/labels/compose.ts';
import { volumeSourcesIn } from '../../spec/labels/engine.ts';
import { isRebooting } from '../../spec/labels/reboot.ts';
import { mayKeepAnonymous, volumePeersIn } from '../../spec/labels/volume.ts';
import type { Home } from '../../store/homes.ts';
import { hostOfNode, isNodeUp } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { isWanted } from '../../common/task-state.ts';
import { dataPathsOf } from '../volume-placement/bound-data.ts';
import {
  claimsOf,
  localClaimsOf,
  sidecarsOf,
  type VolumeClaim,
  withSidecars,
} from '../volume-placement/claims.ts';
import { copiesIn, foundCopies } from '../volume-placement/copies.ts';
import type { HomeDrafts } from '../volume-placement/drafts.ts';
import { type Expectations, expectationsOf } from '../volume-placement/expectations.ts';
import {
  constraintsAllow,
  homesFor,
  isWait,
  lockOn,
  silentWait,
  mayMountOn,
  needsSurvey,
  peersOf,
  volumesForPlacement,
  type Wait,
} from '../volume-placement/homes.ts';
import { type PinnedPath, pathProblem, pinnedPathsOf } from '../volume-placement/host-paths.ts';
import { conditionOf } from '../volume-placement/notices.ts';
import { awaitedUntil, claimProblem } from '../volume-placement/outage.ts';
import { donorsOf, isDonor } from '../volume-placement/takeover.ts';
import { explainRefusal } from './explain.ts';
import { type Filter, onNode } from './filter.ts';
import type { NodeSet } from './node-set.ts';
import { type VolumesFrom, volumesFrom } from './volumes-from.ts';
import { asOriginal, isCopy } from '../../model/service-copy.ts';

// Places tasks that must or should run on a particular node: beside their local volumes or bind mounts, or beside the owner of a
// sidecar. The entry point is `affinityOf`. The terms:
//
// - A "slot" is one replica of a service. A "claim" is a slot's need for a local volume, and a "pinned" claim waits for its data.
// - A volume's "home" is the node with its data.
// - A "sidecar" joins the network namespace of another service's task, its "owner".
// - A "donor" is an earlier task whose anonymous volumes a new one takes over.
// - "Volume peers" are services that should get their volumes on the same node.
// - The "awaited node" has the task's bind-mounted data, and was rebooting when the task was created.

/** How long a new service waits for its volume peers (`natswarm.volumes.with`) to exist, ms. A deploy creates its services one by one. */
const peersWaitMs = 30_000;

/** Where one task may run. */
export interface Affinity {
  /** The sets of filters to try, the best first. The last one has only what is required. */
  readonly attempts: readonly (readonly Filter[])[];
  /** Explains why the last attempt has failed, if a volume is the reason. */
  readonly explain: (nodes: NodeSet) => string | undefined;
  /** Records the choice, and returns further fields of the task. */
  readonly take: (nodeId: string) => Pick<Task, 'owner' | 'volumesFrom'> & Expectations;
}

/** A volume that the task uses, with its record (`home`) and the copies that the task may use. `copies` is empty if no node has it yet. */
interface Need extends VolumeClaim {
  readonly home: Home;
  readonly copies: readonly VolumeCopy[];
}

const followsOtherService = ({ spec }: Task): boolean =>
  ownerNameOf(spec) !== undefined || volumeSourcesIn(spec.ContainerSpec.Labels).length > 0;

const awaitsNode = (task: Task | undefined): boolean =>
  task?.nodeId === '' && task.awaitedNodeId !== undefined;

/** Reports whether the task is placed by its volumes or its owner, and not like any other task of its service. */
export const hasAffinity = (view: View, task: Task): boolean =>
  awaitsNode(task) ||
  followsOtherService(task) ||
  localClaimsOf(view, task).length > 0 ||
  pinnedPathsOf(view, task).length > 0 ||
  isDonor(view, task);

/**
 * Reports whether any of these waiting tasks, which share the spec of `first`, has an affinity. Only anonymous volumes, host paths and
 * sidecars differ between slots.
 */
export function anyHasAffinity(view: View, first: Task, ids: readonly string[]): boolean {
  if (followsOtherService(first)) return true;
  // A global service's task is created with its node, so its own data cannot decide where it runs.
  if (first.nodeId !== '') return false;
  const hasPaths = withSidecars(view, first).some(({ spec }) => dataPathsOf(spec).length > 0);
  if (hasPaths && ids.some((id) => followsHostPath(view, view.task(id)))) return true;
  if (volumePeersIn(first.serviceLabels).length + claimsOf(view, first).length > 0) return true;
  const taskOf = (id: string): Task => view.task(id) ?? first;
  const donors = donorsOf(view, first.serviceId);
  if (donors.size > 0 && ids.some((id) => donors.has(taskOf(id).slot))) return true;
  const slotsMayDiffer =
    mayKeepAnonymous(first.serviceLabels) || sidecarsOf(view, first.serviceName).length > 0;
  if (!slotsMayDiffer || view.count('home') === 0) return false;
  return ids.some((id) => hasAffinity(view, taskOf(id)));
}

/** Reports whether the files of a bind mount tie the task to a node. */
const followsHostPath = (view: View, task: Task | undefined): boolean =>
  awaitsNode(task) || (task !== undefined && pinnedPathsOf(view, task).length > 0);

/** Everything that draws one task to a node. */
interface Ties {
  readonly owner: Task | undefined;
  /** The anonymous volumes of other services that the task mounts. */
  readonly sourceVolumes: VolumesFrom;
  readonly needs: readonly Need[];
  readonly donor: Task | undefined;
  readonly awaited: Node | undefined;
  readonly paths: readonly PinnedPath[];
}

/**
 * Returns where a task with an affinity may run, or what it has to wait for before that can be decided. The task's ties become `required`
 * filters, which a node must pass, and `preferred` filters, which are dropped if no node passes them.
 * @param homes This pass's uncommitted changes to volume records. The result's `take` writes to them.
 */
export function affinityOf(
  view: View,
  homes: HomeDrafts,
  task: Task,
  filters: readonly Filter[],
  now: number,
): Affinity | Wait {
  const ties = tiesOf(view, homes, task, now);
  if (isWait(ties)) return ties;
  const { owner, sourceVolumes, needs, paths } = ties;
  const required = [...filters, ...requiredFilters(ties)];
  return {
    attempts: attemptsFor(required, preferredFilters(ties), nearPeers(view, homes, task)),
    explain: (nodes) => explainPins(view, needs.filter(isPinnedToCopy), paths, required, nodes),
    take(nodeId) {
      // A backup or a `natswarm run` only visits the volumes, so it is not recorded as their user.
      if (!backupPlanOf(task.spec) && !isCopy(task))
        for (const need of needs) homes.place(need, nodeId, task.id);
      return {
        ...(owner && { owner: { id: owner.id, container: containerName(owner) } }),
        ...(sourceVolumes.mounts.length > 0 && { volumesFrom: sourceVolumes.mounts }),
        ...expectationsOf(view, task, needs, nodeId),
      };
    },
  };
}

/**
 * Collects the task's ties, or returns the first thing that the task has to wait for. In order, it waits for a sidecar's owner, other
 * services' volumes, the search for its own volumes, those volumes, a donor, the reboot of the node with its data, and an earlier task
 * that still writes to a bind mount. A `silentWait` shows no error.
 */
function tiesOf(view: View, homes: HomeDrafts, task: Task, now: number): Ties | Wait {
  // A removed service's task must not be placed: without the service's volume policy, that could change its volumes' homes.
  if (view.service(task.serviceId) === undefined && claimsOf(view, task).length > 0)
    return silentWait;
  const owner = ownerFor(view, task);
  if (owner !== undefined && isWait(owner)) return owner;
  const sourceVolumes = volumesFrom(view, task);
  if (isWait(sourceVolumes)) return sourceVolumes;
  const needs = waitForSurvey(view, homes, task, now) ?? volumeNeeds(view, homes, task, now);
  if (isWait(needs)) return needs;
  const donor = donorsOf(view, task.serviceId).get(task.slot);
  const wait = donor && waitForDonor(view, donor, now);
  if (wait) return wait;
  const awaited = view.node(task.awaitedNodeId ?? '');
  if (awaited && isRebooting(awaited) && conditionOf(awaited) !== undefined)
    return {
      err: `waiting for the reboot of node ${hostOfNode(view, awaited.id)}, which has its data`,
    };
  const paths = pinnedPathsOf(view, task);
  if (paths.some((path) => isStillWritten(view, path, task))) return silentWait;
  return { owner, sourceVolumes, needs, donor, awaited, paths };
}

const isPinnedToCopy = ({ isPinned, copies }: Need): boolean => isPinned && copies.length > 0;
const prefersCopy = ({ isPinned, copies }: Need): boolean => !isPinned && copies.length > 0;

const onNodeWithId = (nodeId: string, refusal: string): Filter =>
  onNode(({ id }) => id === nodeId, refusal);

const onAwaitedNode = ({ id }: Node): Filter => onNodeWithId(id, 'its data is not on');

function requiredFilters({ owner, sourceVolumes, awaited, needs, paths }: Ties): readonly Filter[] {
  return [
    ...(owner ? [onNodeWithId(owner.nodeId, `${owner.serviceName} does not run on`)] : []),
    ...sourceVolumes.required,
    ...(awaited && isRebooting(awaited) ? [onAwaitedNode(awaited)] : []),
    ...needs.filter(isPinnedToCopy).map(atHome),
    ...paths.map(({ nodeId, path }) => onNodeWithId(nodeId, `${path} is not on`)),
    ...needs.map(avoidLeftovers),
  ];
}

/** Returns the filters that a node should pass. Their refusal texts are never shown. */
function preferredFilters({ needs, sourceVolumes, awaited, donor }: Ties): readonly Filter[] {
  return [
    ...needs.filter(prefersCopy).map(atHome),
    ...sourceVolumes.preferred,
    // If its reboot is abandoned, the awaited node is no longer required, but it still has the data.
    ...(awaited ? [onAwaitedNode(awaited)] : []),
    ...(donor ? [onNodeWithId(donor.nodeId, '')] : []),
  ];
}

/**
 * Returns the sets of filters to try. Each has the required filters, and adds in turn: all preferences and the volume peers' nodes, all
 * preferences, each preference alone, and nothing.
 */
function attemptsFor(
  required: readonly Filter[],
  preferred: readonly Filter[],
  peerFilters: readonly Filter[],
): Affinity['attempts'] {
  const preferenceSets = [
    [...preferred, ...peerFilters],
    preferred,
    ...preferred.map((one) => [one]),
  ];
  const withPreferences = preferenceSets
    .filter((preferences) => preferences.length > 0)
    .map((preferences) => [...preferences, ...required]);
  return [...withPreferences, required];
}

/** Explains why the task cannot run on the node with its data. */
function explainPins(
  view: View,
  [need]: readonly Need[],
  paths: readonly PinnedPath[],
  required: readonly Filter[],
  nodes: NodeSet,
): string | undefined {
  const refusalOf = ({ nodeId }: { readonly nodeId: string }): string | undefined => {
    const host = nodes.host(nodeId);
    return host && explainRefusal(required, host);
  };
  const [copy] = need?.copies ?? [];
  // A path on another node than the volume's is reported first. After a restore or a release of the volume, only that path blocks the task.
  const path = paths.find(({ nodeId }) => nodeId !== copy?.nodeId);
  if (path) return pathProblem(view, path, refusalOf(path));
  return need && copy && claimProblem(view, need, copy, refusalOf(copy));
}

/** Reports whether an earlier task of the slot is still stopping on the path's node. That may take longer than an update waits. */
const isStillWritten = (view: View, { nodeId }: PinnedPath, { serviceId, slot }: Task): boolean =>
  isNodeUp(view, nodeId) &&
  [...view.tasksOfService(serviceId)].some(
    (other) =>
      other.slot === slot &&
      other.nodeId === nodeId &&
      isLiveOnNode(other) &&
      !isWanted(other.desired),
  );

/** Returns a wait while the task's volume peers do not exist yet, or the nodes have yet to be searched for its volumes. */
function waitForSurvey(view: View, homes: HomeDrafts, task: Task, now: number): Wait | undefined {
  const until = (view.service(task.serviceId)?.meta.createdAt ?? 0) + peersWaitMs;
  if (now < until && peersOf(view, task).includes(undefined)) return { ...silentWait, until };
  // At the limit, a volume without a record cannot get one, so the task would wait for its search forever.
  const isFull = view.count('home') >= limits.volumeHomesMax;
  const volumeRecords = volumesForPlacement(view, task).map((name) => homes.get(name));
  return volumeRecords.some((home) => needsSurvey(home, task) && (home || !isFull))
    ? silentWait
    : undefined;
}

function waitForDonor(view: View, donor: Task, now: number): Wait | undefined {
  const { nodeId, desired } = donor;
  const until = awaitedUntil(view.node(nodeId));
  if (until > now)
    return {
      err: `waiting for node ${hostOfNode(view, nodeId)}, which may have the task's anonymous volumes`,
      until,
    };
  // Until the donor has stopped, it holds ports and resources that its successor may need on the same node.
  const isStopping = isLiveOnNode(donor) && !isWanted(desired) && isNodeUp(view, nodeId);
  return isStopping ? silentWait : undefined;
}

/** Returns the task's volumes with their usable copies, or a wait if one is locked, or its node is expected back soon. */
function volumeNeeds(
  view: View,
  homes: HomeDrafts,
  task: Task,
  now: number,
): readonly Need[] | Wait {
  const needs: Need[] = [];
  for (const claim of claimsOf(view, task)) {
    const home = homes.get(claim.name);
    if (home === undefined) {
      if (claim.isPinned)
        return {
          err: `the swarm already tracks ${limits.volumeHomesMax} volumes: remove unused ones`,
        };
      continue;
    }
    const copies = lockOn(view, task, home) ?? homesFor(view, task, claim, home);
    if (isWait(copies)) return copies;
    const usedCopy = copies.find(({ users }) => users.includes(claim.user));
    const until = awaitedUntil(view.node(usedCopy?.nodeId ?? ''));
    if (usedCopy && until > now) return { err: claimProblem(view, claim, usedCopy), until };
    needs.push({ ...claim, isPinned: claim.isPinned && !home.isShared, home, copies });
  }
  return needs;
}

const isOn = (copies: readonly VolumeCopy[], { id }: Node): boolean =>
  copies.some(({ nodeId }) => nodeId === id);

const atHome = ({ name, copies }: Need): Filter =>
  onNode((node) => isOn(copies, node), `volume ${name} is not on`);

/** Returns a filter that refuses the nodes on which the task would mount an outdated copy of the volume. */
const avoidLeftovers = ({ name, home, isPinned }: Need): Filter =>
  onNode(
    ({ id }) => mayMountOn(home, id, isPinned),
    `an outdated copy of volume ${name} ("natswarm volume prune ${shellWord(name)}") is on`,
  );

/** Returns filters for the nodes on which the task's volume peers could run too, by their constraints and their existing volumes. */
const nearPeers = (view: View, homes: HomeDrafts, task: Task): readonly Filter[] =>
  peersOf(view, task).flatMap((peer) => {
    if (peer === undefined) return [];
    const places = claimsOf(view, peer).map(({ name }) => {
      const live = copiesIn(homes.get(name), 'live');
      return live.length > 0 ? live : foundCopies(homes.get(name));
    });
    return onNode(
      (node) =>
        constraintsAllow(peer, node) &&
        places.every((copies) => copies.length === 0 || isOn(copies, node)),
      '',
    );
  });

/** Returns the running task whose network namespace a sidecar joins: that of the same node or slot, if any. Without one, it waits. */
function ownerFor(view: View, task: Task): Task | Wait | undefined {
  const name = ownerNameOf(task.spec);
  if (name === undefined) return undefined;
  const service = view.serviceByName(name);
  // If the owner's service has no replica with this task's slot number, any of its replicas will do.
  const { slot } = asOriginal(task);
  const hasSameSlot = slot > 0 && slot <= (service?.spec.Mode.Replicated?.Replicas ?? 0);
  const keepsRunning = ({ status, desired, displaced }: Task): boolean =>
    status.state === 'running' && isWanted(desired) && !displaced;
  const belongsToTask = (candidate: Task): boolean => {
    if (task.nodeId !== '') return candidate.nodeId === task.nodeId;
    return !hasSameSlot || candidate.slot === slot;
  };
  const owner = [...view.tasksOfService(service?.id ?? '')].findLast(
    (candidate) => keepsRunning(candidate) && belongsToTask(candidate),
  );
  return owner ?? { err: `waiting for service ${name} to run` };
}
