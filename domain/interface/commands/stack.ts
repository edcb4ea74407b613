/*
 * Removes a stack in one transaction. Without `volumes`, it removes what `docker stack rm` removes. With it, it also drops the records,
 * backup jobs and releases that only this stack had, and orders the nodes to delete its volumes and builds.
 * `domain/volumes/removal/stack-volumes.ts` selects the volumes, and `domain/volumes/removal/cleanup.ts` has the nodes' part.
 */
import * as v from 'valibot';
import { compact } from '../../common/compact.ts';
import { daemonFault, Fault } from '../../common/errors.ts';
import { shellWord } from '../../common/shell.ts';
import { dataText } from '../../model/dependency.ts';
import type { Service } from '../../model/objects.ts';
import { withSpec } from '../../orchestration/planners/next-version.ts';
import { backupJobsOf } from '../../orchestration/volume-placement/backup-terms.ts';
import { putHome } from '../../orchestration/volume-placement/copies.ts';
import { volumeDisplayName } from '../../orchestration/volume-placement/directories.ts';
import { mountsOf } from '../../orchestration/volume-placement/mounts.ts';
import { newestOf } from '../../releases/content.ts';
import { releasesOf } from '../../releases/history.ts';
import { requireRemovable, requireUnprotectedStack } from '../../releases/protection.ts';
import { quote } from '../../spec/go-text.ts';
import { backupPlanOf } from '../../spec/labels/backup.ts';
import { stackLabel, stackOf } from '../../spec/labels/stack.ts';
import { repositoryLocation } from '../../spec/restic-settings.ts';
import { patchOf } from '../../store/changes.ts';
import { teamsLevel } from '../../store/format/levels.ts';
import type { Home } from '../../store/homes.ts';
import { hostOfNode } from '../../store/lookups.ts';
import type { Context, View } from '../../store/view.ts';
import {
  type CopyReport,
  type KnownCopy,
  type StackVolume,
  StackVolumes,
} from '../../volumes/removal/stack-volumes.ts';
import { verificationEnded } from '../../volumes/recovery/verification.ts';
import { cleanupRequested } from '../../volumes/removal/cleanup.ts';
import type { RequestOf, ResponseOf } from '../operations/mod.ts';
import { stackOperations } from '../operations/stack.ts';
import { type Command, command } from './command.ts';
import { removeCommandFor } from './dependency.ts';
import { requireFeature } from './feature.ts';
import { networkRemove } from './network.ts';
import { Draft } from './releases/draft.ts';

type Request = RequestOf<'stack.remove'>;
type Response = ResponseOf<'stack.remove'>;

/** What the leader decides. The API adds what only the nodes know. */
export type RemovalResult = Omit<Response, 'Builds' | 'Unsearched'>;

/** Throws unless the request is complete, and the stack may be removed. */
export function requireRemovableStack(view: View, { id, volumes, dryRun, copies }: Request): void {
  if (stackOf({ [stackLabel]: id }) === undefined)
    throw daemonFault('InvalidArgument', `${quote(id.slice(0, 100))} is not a valid stack name`);
  if (volumes && !dryRun && copies === undefined)
    throw daemonFault('InvalidArgument', '"volumes" needs "copies": get them with "dryRun"');
  requireUnprotectedStack(view, id);
}

/** Plans a stack's removal on a draft of the state. The constructor throws if the removal is refused. */
export class StackRemoval {
  readonly draft: Draft;
  readonly result: RemovalResult;
  readonly #stack: string;
  readonly #removed: Response['Removed'][number][] = [];
  readonly #kept: Response['Kept'][number][] = [];

  constructor(view: View, ctx: Context, request: Request, reports: readonly CopyReport[]) {
    requireRemovableStack(view, request);
    this.draft = new Draft(view, ctx);
    this.#stack = request.id;
    const ofStack = request.volumes ? new StackVolumes(view, this.#stack) : undefined;
    const allVolumes = ofStack?.list(reports) ?? [];
    const volumes = this.#deletableVolumes(allVolumes, request);
    for (const Name of ofStack?.unclaimed() ?? [])
      if (!allVolumes.some(({ name }) => name === Name))
        this.#kept.push({ Kind: 'volume', Name, Reason: 'unclaimed' });
    const releases = request.volumes ? releasesOf(view, this.#stack) : [];

    // Services and jobs go first, because secrets, configs and networks cannot be removed while they are in use.
    for (const service of view.list('service'))
      if (stackOf(service.spec.Labels) === this.#stack) this.#removeService('service', service);
    this.#forgetVolumes(volumes.map(({ name }) => name));
    for (const { id } of releases) this.draft.apply({ op: 'delete', kind: 'release', id });
    if (request.volumes) this.#keepRepositorySecrets();
    for (const kind of ['secret', 'config', 'network'] as const) this.#removeAll(kind);
    if (request.volumes) this.#requestCleanups(volumes);

    this.result = {
      Removed: this.#removed,
      Copies: volumes.flatMap(({ copies }) => copies.map((copy) => copyView(view, copy))),
      Releases: releases.length,
      Kept: this.#kept,
      Repositories: volumes.flatMap(({ name }) => repositoriesOf(view, name)),
    };
  }

  /** Returns the volumes to delete, with their copies on the swarm's present nodes, and notes why the others are kept. */
  #deletableVolumes(
    volumes: readonly StackVolume[],
    { dryRun, copies: listed = [] }: Request,
  ): readonly StackVolume[] {
    const { view } = this.draft;
    const identities = new Set(listed.map(({ node, name, dataId }) => `${node}/${name}/${dataId}`));
    const isListed = ({ nodeId, name, dataId }: KnownCopy): boolean =>
      dryRun === true || identities.has(`${nodeId}/${name}/${dataId}`);
    return volumes.flatMap((volume) => {
      const { name, keepReason } = volume;
      const home = view.get('home', name);
      // A running transfer creates copies, and changes their identities.
      if (home && (keepReason === undefined || keepReason === 'unverified'))
        requireNoTransfer(home);
      const copies = volume.copies.filter(({ nodeId }) => view.node(nodeId));
      const Reason = keepReason ?? (copies.every(isListed) ? undefined : 'unlisted');
      if (Reason === undefined) return { ...volume, copies };
      this.#kept.push({ Kind: 'volume', Name: volumeDisplayName(name), Reason });
      // The specs that declare a volume as external are about to be deleted. A second removal must keep it too.
      if (home && Reason === 'external')
        this.draft.apply(putHome({ ...home, hasOtherUsers: true }));
      return [];
    });
  }

  #removeService(Kind: 'service' | 'backup job', { id, spec }: Service): void {
    this.draft.apply({ op: 'delete', kind: 'service', id });
    this.#removed.push({ Kind, Name: spec.Name });
  }

  /** Drops the volumes' records, and ends their backups. A backup job that also saves other volumes continues with those. */
  #forgetVolumes(names: readonly string[]): void {
    const { draft } = this;
    for (const home of names.flatMap((name) => draft.view.get('home', name) ?? [])) {
      if (home.verification?.request) draft.apply(...verificationEnded(draft.view, home));
      draft.apply({ op: 'delete', kind: 'home', id: home.id });
    }
    for (const job of new Set(names.flatMap((name) => backupJobsOf(draft.view, name)))) {
      requireRemovable(draft.view, 'service', job.id);
      const Mounts = mountsOf(job).filter(({ Source = '' }) => !names.includes(Source));
      const { TaskTemplate: task } = job.spec;
      const TaskTemplate = { ...task, ContainerSpec: { ...task.ContainerSpec, Mounts } };
      if (Mounts.length === 0) this.#removeService('backup job', job);
      else draft.apply(withSpec(job, { ...job.spec, TaskTemplate }, draft.ctx.now));
    }
  }

  /** Takes the secrets that open a backup repository out of the stack, because its backups remain and cannot be read without them. */
  #keepRepositorySecrets(): void {
    const own = [...this.draft.view.list('secret')].filter(
      ({ spec, replacedBy }) => !replacedBy && stackOf(spec.Labels) === this.#stack,
    );
    for (const { id, spec } of own) {
      if (repositoryLocation(dataText(spec.Data)) === '') continue;
      const { [stackLabel]: _, ...Labels } = spec.Labels;
      this.draft.apply(patchOf('secret', id, { spec: { ...spec, Labels } }));
      this.#kept.push({ Kind: 'secret', Name: spec.Name, Reason: 'repository' });
    }
  }

  /** Removes the stack's objects of one kind. Like `docker stack rm`, it continues after an object that something else uses. */
  #removeAll(Kind: 'secret' | 'config' | 'network'): void {
    const remove = Kind === 'network' ? networkRemove : removeCommandFor(Kind);
    // Removing the newest version of a secret or config also removes the older ones.
    const objects = [...this.draft.view.list(Kind)].filter(
      (one) => stackOf(one.spec.Labels) === this.#stack && !('replacedBy' in one && one.replacedBy),
    );
    for (const { id, spec } of objects) {
      try {
        this.draft.run(remove, { id });
        this.#removed.push({ Kind, Name: spec.Name });
      } catch (error) {
        if (!(error instanceof Fault)) throw error;
        this.#kept.push({ Kind, Name: spec.Name, Reason: 'in-use', Error: error.message });
      }
    }
  }

  /** Orders each node to delete its copies. Any node that has ever had a session may have a build. */
  #requestCleanups(volumes: readonly StackVolume[]): void {
    const { draft } = this;
    for (const { id: nodeId, description } of draft.view.list('node')) {
      if (description === undefined) continue;
      const copies = volumes.flatMap((volume) =>
        volume.copies
          .filter((copy) => copy.nodeId === nodeId)
          .map(({ name, dataId = '' }) => ({ volume: volume.name, name, dataId })),
      );
      const cleanup = { nodeId, stack: this.#stack, removedAt: draft.ctx.now, copies };
      draft.apply(cleanupRequested(draft.view, cleanup));
    }
  }
}

function requireNoTransfer({ id, transfer }: Home): void {
  if (transfer === undefined) return;
  throw daemonFault(
    'FailedPrecondition',
    `the ${transfer.source.kind} of volume ${id} has not ended: wait for it, or run "natswarm volume cancel ${shellWord(id)}"`,
  );
}

const copyView = (
  view: View,
  { nodeId, name, dataId = '', bytes }: KnownCopy,
): Response['Copies'][number] =>
  compact({
    Name: name,
    NodeID: nodeId,
    Hostname: hostOfNode(view, nodeId),
    DataID: dataId,
    Size: bytes,
  });

/** Returns the repositories that have, or may have, backups of the volume: those of its jobs, and that of its last backup. */
function repositoriesOf(view: View, Volume: string): Response['Repositories'] {
  const home = view.get('home', Volume);
  if (home && home.lastBackupAt === undefined) return [];
  const locationOf = (name: string): string =>
    repositoryLocation(dataText(newestOf(view, 'secret', name)?.spec.Data ?? ''));
  const ofJobs = backupJobsOf(view, Volume).map(
    ({ spec }) => backupPlanOf(spec.TaskTemplate)?.secret ?? '',
  );
  // The job of the last backup may be gone. Any secret with the same location may then open its repository.
  const last = home?.backup?.repository;
  const isCovered = !last || ofJobs.some((name) => locationOf(name) === last);
  const allNames = isCovered ? [] : [...view.list('secret')].map(({ spec }) => spec.Name);
  const ofLast = allNames.filter((name) => locationOf(name) === last);
  const repositories = [...new Set([...ofJobs, ...ofLast])].map((Secret) => ({
    Volume,
    Location: locationOf(Secret),
    Secret,
  }));
  const lacksSecret = !isCovered && ofLast.length === 0;
  return lacksSecret ? [...repositories, { Volume, Location: last, Secret: '' }] : repositories;
}

const copyReports = v.array(
  v.object({
    nodeId: v.string(),
    name: v.string(),
    size: v.union([v.number(), v.picklist(['missing', 'shared', 'unknown'])]),
    dataId: v.optional(v.string()),
    creator: v.optional(v.string()),
  }),
  'a list of reports',
);

const { dryRun: _, ...removalFields } = stackOperations['stack.remove'].request;

/** Removes a stack, and returns a `RemovalResult`. `reports` are the nodes' reports on its volumes, which the API has gathered. */
export const stackRemove: Command = command(
  'stack.remove',
  { ...removalFields, reports: v.optional(copyReports, []) },
  (view, ctx, { reports, id, volumes, copies }) => {
    requireFeature(view, teamsLevel, 'stack removals');
    const { draft, result } = new StackRemoval(view, ctx, { id, volumes, copies }, reports);
    return { changes: draft.changes, result };
  },
);
