import { backupJobOf } from '../backups/backup.ts';
import type { Service } from '../../model/objects.ts';
import { isManagedJob, isRecoveryOn } from '../../model/recovery.ts';
import { soleWritersOn, writerWaitOf } from '../../orchestration/planners/sole-writer.ts';
import { canRefill } from '../../orchestration/replicas/quorum.ts';
import { shellWord } from '../../common/shell.ts';
import { backupPlanOf, volumesSavedBy } from '../../spec/labels/backup.ts';
import type { Home } from '../../store/homes.ts';
import { hostOfNode, isNodeUp } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { isWanted } from '../../common/task-state.ts';
import { claimsOf } from '../../orchestration/volume-placement/claims.ts';
import { copiesIn } from '../../orchestration/volume-placement/copies.ts';
import { volumeDisplayName } from '../../orchestration/volume-placement/directories.ts';
import {
  bounded,
  holdsData,
  Leftovers,
  type NodeCondition,
  type Notice,
  protectionOf,
  recordedUsers,
  strandedJob,
  strandedVolume,
} from '../../orchestration/volume-placement/notices.ts';
import { listed } from '../../common/words.ts';

/**
 * Describes what a command, such as `docker node rm` or `docker service rm`, does to volumes and backup jobs, from the state before it.
 * The docker CLI prints nothing of these commands' successful responses, so the `…Note` functions extend Docker's error messages instead.
 * The `…Warnings` functions serve other clients. A `Home` is the record of a local volume, with its copies on the nodes.
 */

const warningsMax = 20;

/** Sorts volumes by their last backup, those without one first, so that a shortened list names the most endangered ones. */
const byRisk = (homes: readonly Home[]): readonly Home[] =>
  homes.toSorted((a, b) => (a.lastBackupAt ?? 0) - (b.lastBackupAt ?? 0));

/** A part of a command's result; empty if there is nothing to report. */
interface WithWarnings {
  readonly warnings?: readonly string[];
}

function warningsFrom(find: () => readonly Notice[]): WithWarnings {
  try {
    const warnings = bounded(find(), warningsMax).map(
      ({ name, what, remedy }) => `${name} ${what}: ${remedy}`,
    );
    return warnings.length > 0 ? { warnings } : {};
  } catch {
    // an unreadable record must not prevent a drain, or its own removal
    return {};
  }
}

/**
 * Warns of replicas on shared storage whose replacement waits because they may still run on this unresponsive node. Draining or removing
 * the node ends that wait, so two tasks could write to the same storage.
 */
function writerNotices(view: View, nodeId: string): readonly Notice[] {
  const node = view.node(nodeId);
  const writers = node ? soleWritersOn(view, node) : [];
  const awaitedWriters = writers.filter((task) => writerWaitOf(view, task));
  if (awaitedWriters.length === 0) return [];
  const serviceNames = [...new Set(awaitedWriters.map(({ serviceName }) => serviceName))];
  return [
    {
      name: `node ${hostOfNode(view, nodeId)}`,
      what: `may still run ${listed(serviceNames, warningsMax)}, whose replacements write to the same storage`,
      remedy: 'stop all service containers on that node now',
    },
  ];
}

/**
 * Returns warnings about the volumes and backup jobs that become unavailable when a node is paused, drained or removed.
 * @param condition the node's condition after the command; undefined if the node is then active
 * @param isEmptied the command drains or removes the node
 */
export const nodeWarnings = (
  view: View,
  nodeId: string,
  condition: NodeCondition | undefined,
  isEmptied = condition === 'removed',
): WithWarnings =>
  warningsFrom(() => {
    if (condition === undefined) return [];
    const unpinnedVolumes = condition === 'drained' ? unpinnedOn(view, nodeId) : undefined;
    const ofVolumes = byRisk([...view.list('home')]).flatMap((home) => {
      const copy = copiesIn(home, 'live').find((one) => one.nodeId === nodeId);
      if (copy === undefined) return [];
      const volume = strandedVolume(view, home, copy, condition);
      // The advice is `adopt` and not `move`: once the tasks have left, a move would take the new, empty volume as its source.
      const remedy = `its tasks continue on another node without this data. To return to it, activate the node and run "natswarm volume adopt ${shellWord(home.id)} --node ${shellWord(hostOfNode(view, nodeId))}"`;
      if (unpinnedVolumes?.has(home.id)) return copy.isOnNetwork ? [] : [{ ...volume, remedy }];
      const job = backupJobOf(view, home.id);
      return job ? [volume, strandedJob(view, job, home, copy, condition)] : [volume];
    });
    return [...(isEmptied ? writerNotices(view, nodeId) : []), ...ofVolumes];
  });

/** Returns the volumes that this node's tasks use without being pinned to them, as under the policy `prefer`. */
const unpinnedOn = (view: View, nodeId: string): ReadonlySet<string> =>
  new Set(
    [...view.tasksOfNode(nodeId)]
      .filter(({ desired }) => isWanted(desired))
      .flatMap((task) => claimsOf(view, task))
      .flatMap(({ name, isPinned }) => (isPinned ? [] : name)),
  );

/**
 * Returns the warnings for removing a service:
 * - A backup job that `natswarm recovery` manages will be created again.
 * - The volumes of a user's own backup job are no longer backed up, unless recovery is on.
 * - Any other service may leave volumes and backup jobs behind.
 */
export const serviceRemovalWarnings = (view: View, service: Service): WithWarnings =>
  warningsFrom(() => {
    const { Name, TaskTemplate } = service.spec;
    if (isManagedJob(service)) {
      const remedy = 'to exclude a volume, give it the label natswarm.backup=none';
      return [{ name: `backup job ${Name}`, what: 'is created again by recovery', remedy }];
    }
    if (backupPlanOf(TaskTemplate))
      return (isRecoveryOn(view) ? [] : volumesSavedBy(TaskTemplate)).map((volume) => ({
        name: `volume ${volume}`,
        what: 'is no longer backed up',
        remedy: `its snapshots are kept; run "natswarm volume backup ${shellWord(volume)}" with --secret and a method to resume`,
      }));
    const homes = [...view.list('home')].filter((home) => recordedUsers(home).includes(Name));
    if (homes.length === 0) return [];
    const leftovers = new Leftovers(view, service);
    return byRisk(homes).flatMap((home) => {
      const job = backupJobOf(view, home.id);
      return [...leftovers.ofVolume(home), ...(job ? leftovers.ofJob(job, home) : [])];
    });
  });

/** Reports whether the volume's data would be lost with this node. If it has no live copy, a leftover copy may be the last one. */
function dependsOn(home: Home, nodeId: string): boolean {
  const live = copiesIn(home, 'live');
  const leftoversMatter = live.length === 0 && !home.isReleased;
  const copies = leftoversMatter ? home.copies.filter(holdsData) : live;
  return !home.isShared && copies.some((copy) => copy.nodeId === nodeId);
}

const nounWithNames = (noun: string, names: readonly string[]): string =>
  `${noun}${names.length > 1 ? 's' : ''} ${listed(names)}`;

const jobsOf = (view: View, homes: readonly Home[]): readonly string[] => [
  ...new Set(homes.flatMap(({ id }) => backupJobOf(view, id)?.spec.Name ?? [])),
];

/** Returns sentences about the volumes that the swarm would lose with this node, or '' if there are none. */
export function nodeLossNote(view: View, nodeId: string): string {
  const homes = byRisk([...view.list('home')].filter((home) => dependsOn(home, nodeId)));
  if (homes.length === 0) return '';
  const host = hostOfNode(view, nodeId);
  const volumes = homes.map((home) => `${home.id} (${protectionOf(view, home, nodeId)})`);
  const jobs = jobsOf(view, homes);
  const stopped = jobs.length > 0 ? `, and ${nounWithNames('backup job', jobs)} could not run` : '';
  return `Without node ${host}, the swarm would lose ${nounWithNames('volume', volumes)}${stopped}. ${nodeLossRemedy(view, nodeId, host)}.`;
}

/** Returns how to save a node's volumes: by moving them if the node is up, and otherwise also by restoring them. */
function nodeLossRemedy(view: View, nodeId: string, host: string): string {
  const move = `"natswarm volume move --from ${shellWord(host)}"`;
  const restore = '"natswarm volume restore VOLUME --to NODE"';
  const refill = refillNote(view, nodeId);
  if (isNodeUp(view, nodeId)) return `Run ${move} first`;
  if (!refill) return `Bring the node back and run ${move}, or run ${restore}`;
  return `Bring the node back and run ${move}. ${refill} Then restore any other volumes with ${restore}`;
}

/** Returns a sentence about a lost node's volumes that should be released instead of restored; undefined if it has none. */
export function refillNote(view: View, nodeId: string): string | undefined {
  const names = [...view.list('home')]
    .filter((home) => dependsOn(home, nodeId) && canRefill(view, home.id))
    .map(({ id }) => volumeDisplayName(id));
  return names.length === 0
    ? undefined
    : `If ${hostOfNode(view, nodeId)} is lost, first run "natswarm volume release VOLUME" for ${names.length > 1 ? 'each of ' : ''}${listed(names, 10)}: a member of a replicated database starts empty, and copies its data from the others.`;
}

/** Returns sentences about the volume records that are erased when the last manager leaves, or '' if there are none. */
export function swarmLossNote(view: View): string {
  const homes = byRisk([...view.list('home')].filter((home) => copiesIn(home, 'live').length > 0));
  if (homes.length === 0) return '';
  const volumes = nounWithNames(
    'volume',
    homes.map(({ id }) => id),
  );
  const jobs = jobsOf(view, homes);
  const erased =
    jobs.length > 0
      ? `, along with ${nounWithNames('backup job', jobs)} and the repository secrets`
      : '';
  return `The data of ${volumes} stays on disk, but the record of its location is erased${erased}. Run "natswarm volume ls" and "natswarm backup FILE" first.`;
}

/** Explains the backup jobs among the users of a secret; '' if there are none. */
export function backupSecretNote(users: readonly Service[]): string {
  const volumes = users.flatMap(({ spec }) => volumesSavedBy(spec.TaskTemplate));
  const [job, other] = users.filter(({ spec }) => backupPlanOf(spec.TaskTemplate));
  if (job === undefined) return '';
  return `The backups of ${nounWithNames('volume', volumes)} cannot be restored without it, so keep a copy. Backup jobs outlive their stack: run "docker service rm ${shellWord(other ? 'JOB' : job.spec.Name)}" first.`;
}

/** Appends a note to a refusal that has no final period. */
export const withNote = (refusal: string, note: string): string =>
  note === '' ? refusal : `${refusal}. ${note}`;
