import type { Node, Service } from '../../model/objects.ts';
import { isManagedJob } from '../../model/recovery.ts';
import type { VolumeCopy } from '../../model/volume-home.ts';
import { canRefill } from '../replicas/quorum.ts';
import { shellWord } from '../../common/shell.ts';
import { backupPlanOf, copiesFiles } from '../../spec/labels/backup.ts';
import { type Home, homesOf } from '../../store/homes.ts';
import type { View } from '../../store/view.ts';
import { listed } from '../../common/words.ts';
import { lastBackupOf } from './backup-terms.ts';
import { isOrphanedVolume, localMountsOf } from './claims.ts';
import { copiesIn, hostOfCopy, isUnused, seemsBlank, servicesOfCopy } from './copies.ts';
import { isDirectory, volumeDisplayName } from './directories.ts';
import { nodeFlagFor, refillAdvice, moveCopyAdvice } from './outage.ts';

// Builds the warnings about local volumes and backup jobs that are stranded on a node, or left over from a removed service.
// A `Home` is a volume's record, which lists the volume's copies on the nodes. A `live` copy is a copy that tasks use.

/** A volume or backup job that has lost its node or its service. */
export interface Notice {
  /** The subject of the notice, such as `volume data` or `backup job data-backup`. */
  readonly name: string;
  /** The name of the volume, if the notice is about one. */
  readonly volume?: string;
  /** The rest of the sentence after `name`, such as `cannot run: …`. */
  readonly what: string;
  readonly remedy: string;
  /** The node with the volume, if it is down. Notices without it usually result from a deliberate action, such as a drain. */
  readonly lostNodeId?: string;
}

/** Why a node starts no tasks. */
export type NodeCondition = 'drained' | 'paused' | 'down' | 'removed';

/** Returns why the node starts no tasks, or undefined if the node is active and not down. */
export function conditionOf(
  node: Pick<Node, 'spec' | 'status'> | undefined,
): NodeCondition | undefined {
  if (node === undefined) return 'removed';
  if (node.status.state === 'down') return 'down';
  return ({ drain: 'drained', pause: 'paused', active: undefined } as const)[
    node.spec.Availability
  ];
}

/** Reports whether the copy is complete, may contain data, and is not about to be erased. */
export const holdsData = (copy: VolumeCopy): boolean =>
  !copy.isPruned &&
  !isUnused(copy) &&
  !seemsBlank(copy) &&
  ['live', 'found', 'abandoned', 'replaced', 'moved'].includes(copy.state);

/** Describes what remains of the volume if this node is lost, such as `only copy, never backed up`. */
export function protectionOf(view: View, home: Home, nodeId: string): string {
  const lastBackupAt = lastBackupOf(home);
  const others = home.copies
    .filter((copy) => copy.nodeId !== nodeId && holdsData(copy) && view.node(copy.nodeId))
    .map((copy) => hostOfCopy(view, copy));
  const backup =
    lastBackupAt === undefined
      ? 'never backed up'
      : `last backup ${new Date(lastBackupAt).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
  return `${others.length > 0 ? `a different version is on ${listed([...new Set(others)])}` : 'only copy'}, ${backup}`;
}

/** Returns a phrase such as `on node h1, which is drained`. */
export const onNode = (host: string, condition: NodeCondition): string =>
  `on node ${host}, which ${condition === 'removed' ? 'was' : 'is'} ${condition}`;

/** Returns the notice for a volume whose data is on a node that starts no tasks. */
export function strandedVolume(
  view: View,
  home: Home,
  copy: VolumeCopy,
  condition: NodeCondition,
): Notice {
  const [id, host] = [volumeDisplayName(home.id), hostOfCopy(view, copy)];
  const restore =
    home.lastBackupAt === undefined
      ? ''
      : `, run "natswarm volume restore ${shellWord(id)} --to NODE"`;
  const flags = nodeFlagFor(view, home.id, copy);
  // A member of a replicated database can copy its data from the other members, so it needs no restore.
  const replace = canRefill(view, home.id)
    ? `, or ${refillAdvice(home.id)}`
    : `${restore}, or give up the data with "natswarm volume release ${shellWord(id)}${flags}"`;
  const move = `${moveCopyAdvice(view, home.id, copy)}, or "docker node update --availability active ${shellWord(host)}"`;
  // If replicas use several copies (homes) of the volume, `adopt` is not advised, because it would put them all on one.
  const adopt =
    homesOf(home).length > 1
      ? ''
      : ` and run "natswarm volume adopt ${shellWord(id)} --node ${shellWord(host)}"`;
  const remedies: Readonly<Record<NodeCondition, string>> = {
    drained: move,
    paused: move,
    down: `bring the node back${replace}`,
    removed: `rejoin the node${adopt}${replace}`,
  };
  return {
    name: `volume ${id}`,
    volume: home.id,
    what: `is ${onNode(host, condition)} (${protectionOf(view, home, copy.nodeId)})`,
    remedy: remedies[condition],
    ...(condition === 'down' && { lostNodeId: copy.nodeId }),
  };
}

const jobNotice = (job: Service, what: string, alternative: string): Notice => ({
  name: `backup job ${job.spec.Name}`,
  what,
  remedy: isManagedJob(job)
    ? alternative
    : `${alternative}, or remove the job with "docker service rm ${shellWord(job.spec.Name)}"; its snapshots are kept`,
});

/** Returns the notice for a backup job whose volume is on a node that starts no tasks. */
export const strandedJob = (
  view: View,
  job: Service,
  { id }: Home,
  copy: VolumeCopy,
  condition: NodeCondition,
): Notice =>
  jobNotice(
    job,
    `cannot run: volume ${id} is ${onNode(hostOfCopy(view, copy), condition)}`,
    'move or restore the volume to an active node',
  );

/** Returns the notice for a backup job whose volume has no copy in use on any node. */
export const jobWithoutVolume = (job: Service, volume: string): Notice =>
  jobNotice(
    job,
    `cannot run: volume ${volume} has no home`,
    `run "natswarm volume restore ${shellWord(volume)} --to NODE"`,
  );

/** Returns the names of the services that are recorded as a volume's users. */
export const recordedUsers = (home: Home): readonly string[] => [
  ...new Set(copiesIn(home, 'live').flatMap(servicesOfCopy)),
];

/** Finds what removed services have left behind. */
export class Leftovers {
  readonly #view: View;
  readonly #removed: Service | undefined;
  /** The volumes that the remaining services mount. The records are not enough: they omit global services and the policy `any`. */
  readonly #mounted: ReadonlySet<string | undefined>;

  /** @param removed a service that counts as removed, though the view still has it */
  constructor(view: View, removed?: Service) {
    this.#view = view;
    this.#removed = removed;
    this.#mounted = new Set(
      [...view.list('service')]
        .filter(({ id, spec }) => id !== removed?.id && !backupPlanOf(spec.TaskTemplate))
        .flatMap(({ spec }) => localMountsOf(spec.TaskTemplate).map(({ Source }) => Source)),
    );
  }

  /** Returns a notice if the volume is still on a node although all services that used it were removed. */
  ofVolume(home: Home): readonly Notice[] {
    const { id, anonymousOf } = home;
    const copies = copiesIn(home, 'live').filter(({ nodeId }) => this.#view.node(nodeId));
    const [first] = copies;
    if (first === undefined || !this.#isLeftOver(home)) return [];
    const hosts = listed(copies.map((copy) => hostOfCopy(this.#view, copy)));
    return [
      {
        name: `volume ${volumeDisplayName(id)}`,
        volume: id,
        what: `is kept on ${hosts} after the removal of ${listed(recordedUsers(home))} (${protectionOf(this.#view, home, first.nodeId)})`,
        remedy: anonymousOf
          ? `delete it with "natswarm volume prune ${shellWord(id)}"`
          : `deploy again to use it, or delete it${isDirectory(id) ? '' : ` with "docker volume rm ${shellWord(id)}"`} on ${hosts}`,
      },
    ];
  }

  /**
   * Returns a notice for a user's own backup job that has outlived its service. A job that copies files still runs, but one that dumps a
   * database needs the service. Jobs that natswarm manages get no notice.
   */
  ofJob(job: Service, home: Home): readonly Notice[] {
    const { method, service } = backupPlanOf(job.spec.TaskTemplate) ?? {};
    const isLeftOver = this.#isLeftOver(home);
    const redeploy = 'deploy the service again';
    if (isManagedJob(job)) return [];
    if (copiesFiles(method))
      return isLeftOver
        ? [jobNotice(job, `is kept and still backs up the unused volume ${home.id}`, redeploy)]
        : [];
    if (service === undefined ? !isLeftOver : this.#exists(service)) return [];
    const what = `is kept but cannot run: its dump needs the removed service ${service ?? listed(recordedUsers(home))}`;
    return [jobNotice(job, what, redeploy)];
  }

  #exists(name: string): boolean {
    const service = this.#view.serviceByName(name);
    return service !== undefined && service.id !== this.#removed?.id;
  }

  #isLeftOver(home: Home): boolean {
    const users = recordedUsers(home);
    // a volume that never had a user was imported or restored on purpose
    if (users.length === 0 || this.#mounted.has(home.id)) return false;
    // a new service of the same name does not inherit an anonymous volume
    return isOrphanedVolume(this.#view, home) || !users.some((name) => this.#exists(name));
  }
}

/** Limits the notices to `max`. If there are more, the last one counts those that were left out. */
export const bounded = (notices: readonly Notice[], max: number): readonly Notice[] =>
  notices.length <= max
    ? notices
    : [
        ...notices.slice(0, max - 1),
        {
          name: `${notices.length - max + 1} more`,
          what: 'volumes and backup jobs are affected',
          remedy: 'run "natswarm volume ls"',
        },
      ];
