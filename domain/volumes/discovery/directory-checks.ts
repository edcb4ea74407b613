import * as v from 'valibot';
import { daemonFault } from '../../common/errors.ts';
import { limits } from '../../common/limits.ts';
import type { Service } from '../../model/objects.ts';
import type { Mount } from '../../model/spec.ts';
import { directoryFates, type VolumeCopy } from '../../model/volume-home.ts';
import { DirtyCheck } from '../../orchestration/planners/dirty.ts';
import { shellWord } from '../../common/shell.ts';
import { nodeMatches, parseConstraints } from '../../spec/constraint.ts';
import { directoriesLabel } from '../../spec/labels/volume.ts';
import { type Home, homesOf } from '../../store/homes.ts';
import { hostOfNode } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { isWanted } from '../../common/task-state.ts';
import { pinningPaths } from '../transfers/pins.ts';
import { firstSlotOf, ownClaimsOf } from '../../orchestration/volume-placement/claims.ts';
import { hostOfCopy } from '../../orchestration/volume-placement/copies.ts';
import {
  cleanPath,
  directoriesIn,
  directoryNamesOf,
  directoryOfMount,
  holdsNoData,
  isDirectory,
  pathOfDirectory,
  volumeDisplayName,
} from '../../orchestration/volume-placement/directories.ts';
import { utcTime } from '../../common/words.ts';
import { isRequired } from '../../orchestration/volume-placement/expectations.ts';
import { mountsOf } from '../../orchestration/volume-placement/mounts.ts';

/*
 * Compares a deploy or rollback with the directories on the nodes, before it stops any task. A tracked directory is a bind mount source
 * that the label `natswarm.directories` lists. Like a volume, it has a record (`Home`) of the nodes that have its data.
 * A directory's "fate" is what a node reports about the recorded data: `missing` if the directory is gone or empty, and `replaced` if
 * another directory has taken its path. `restored` are the services with the specs that a rollback would give them.
 */

export interface NodePath {
  readonly nodeId: string;
  readonly path: string;
}

/** The schema of the nodes' current reports on paths. A node that does not respond has no entries. */
export const pathReports = v.nullish(
  v.pipe(
    v.array(
      v.object({
        nodeId: v.string(),
        path: v.string(),
        realPath: v.optional(v.string()),
        fate: v.optional(v.picklist(directoryFates)),
        isAbsent: v.optional(v.literal(true)),
        isEmpty: v.optional(v.literal(true)),
      }),
      'a list of reports',
    ),
    v.maxLength(limits.volumeHomesMax, 'a shorter list'),
  ),
  [],
);
export type PathReports = Readonly<v.InferOutput<typeof pathReports>>;

/** Returns a node's report on a path, or undefined if the node has sent no such report. */
export const reportOn = (reports: PathReports, nodeId: string, path: string) =>
  reports.find((one) => one.nodeId === nodeId && one.path === path);

/** Returns whether a tracked directory is `missing` or was `replaced` on a node, or undefined if neither is known. */
export function fateOf(reports: PathReports, { id }: Home, { nodeId, state }: VolumeCopy) {
  const report = reportOn(reports, nodeId, volumeDisplayName(id));
  if (report) return report.fate;
  return isDirectory(id) && state === 'missing' ? state : undefined;
}

/** Returns the node and path of each copy that tasks use, for these record names. Names of volumes are skipped. */
export const homePaths = (view: View, names: readonly string[]): readonly NodePath[] =>
  [...new Set(names)].flatMap((name) => {
    const path = pathOfDirectory(name);
    return path ? homesOf(view.get('home', name)).map(({ nodeId }) => ({ nodeId, path })) : [];
  });

/**
 * Checks the services' tracked directories. Returns warnings about writable directories that were replaced, and about required directories
 * that are missing. Throws instead if a running task would be replaced by a task that cannot start, because its directory is missing.
 * @param view has the new specs, and the old tasks
 */
export function checkDirectoriesOf(
  view: View,
  services: readonly Service[],
  reports: PathReports,
): readonly string[] {
  const warnings = new Set<string>();
  const refusals = new Set<string>();
  for (const service of services) {
    const slot = firstSlotOf(service);
    const written = directoryNamesOf(
      service.spec.Labels,
      mountsOf(service).filter(({ ReadOnly }) => !ReadOnly),
    );
    for (const claim of ownClaimsOf(view, slot)) {
      const home = view.get('home', claim.name) ?? { id: claim.name, copies: [] };
      for (const copy of homesOf(home)) {
        const fate = fateOf(reports, home, copy);
        if (fate === 'replaced' && written.includes(home.id))
          warnings.add(replacedText(view, home, copy));
        if (fate !== 'missing' || !isRequired(view, slot, claim, copy)) continue;
        const wouldStopTask = replacesTaskOn(view, service, copy.nodeId);
        const text = missingText(view, service, home, copy);
        if (wouldStopTask) refusals.add(text);
        else warnings.add(text);
      }
    }
  }
  if (refusals.size > 0)
    throw daemonFault(
      'FailedPrecondition',
      `nothing was changed, because ${[...refusals].join('. ')}`,
    );
  return [...warnings];
}

/** Reports whether the service's new spec replaces a task that is running on this node. */
function replacesTaskOn(view: View, service: Service, nodeId: string): boolean {
  if (service.spec.Mode.Replicated?.Replicas === 0) return false;
  const check = new DirtyCheck(service);
  return [...view.tasksOfService(service.id)]
    .filter(
      (task) => task.nodeId === nodeId && task.status.state === 'running' && isWanted(task.desired),
    )
    .some((task) => check.isDirty(task, view.node(nodeId)));
}

/** Returns the advice to put the data back. If the directory has a backup, it includes the restore command with these flags. */
function restoreAdvice({ id, lastBackupAt }: Home, flags = ''): string {
  if (lastBackupAt === undefined) return 'put the data back';
  return `put the data back, or restore the backup of ${utcTime(lastBackupAt)} with "natswarm volume restore ${shellWord(volumeDisplayName(id))}${flags}"`;
}

/**
 * Returns the warning about a replaced directory. The new directory has files, so the advice omits `--overwrite`: without it, the restore
 * first shows both copies.
 */
const replacedText = (view: View, home: Home, copy: VolumeCopy): string =>
  `${volumeDisplayName(home.id)} was replaced on node ${hostOfCopy(view, copy)}, for example by a new checkout, so new tasks do not see what was written to the old one. Unless you have copied it, ${restoreAdvice(home)}${home.lastBackupAt === undefined ? '' : ', with --snapshot if a backup has run since'}. If the service only reads it, mount it with ":ro"`;

function missingText(view: View, { spec }: Service, home: Home, copy: VolumeCopy): string {
  const path = volumeDisplayName(home.id);
  return `${path} is missing or empty on node ${hostOfCopy(view, copy)}, and a new task of ${spec.Name} cannot start without its data: ${restoreAdvice(home, ' --overwrite')}. To start empty, run "natswarm volume release ${shellWord(path)}". If it never needs a backup, keep an empty directory there, and add "${path}=none" to the label ${directoriesLabel}`;
}

type Mounted = Partial<Pick<Mount, 'Source' | 'Target' | 'ReadOnly'>>;

/** A mount at the container path `target` whose source changes. */
export interface MountChange {
  readonly target: string;
  readonly from: string;
  readonly to: string;
}

/** Returns the writable mounts whose source changes. */
export const changedMounts = (
  before: readonly Mounted[],
  after: readonly Mounted[],
): readonly MountChange[] =>
  before.flatMap(({ Source = '', Target = '', ReadOnly }) => {
    const target = cleanPath(Target);
    const next = after.find((one) => cleanPath(one.Target ?? '') === target);
    const [from, to] = [cleanPath(Source), cleanPath(next?.Source ?? '')];
    const mayHaveData = from !== '' && !ReadOnly && !holdsNoData(from);
    return mayHaveData && to !== '' && to !== from ? { target, from, to } : [];
  });

/**
 * Returns the warning about a mount whose source changes.
 * @param where such as ` on node one`
 */
export const changedMountText = (
  service: string,
  { target, from, to }: MountChange,
  where = '',
): string =>
  `${service} starts without ${from}${where}, and mounts ${to} at ${target} instead. No data is copied or deleted, so the service may find outdated data, or none`;

/**
 * Returns the mounts whose source a rollback changes, each with its service and the nodes of its tasks.
 * @param view has the services before their rollback
 */
function rollbackMountChanges(view: View, restored: readonly Service[]) {
  return restored.flatMap((service) => {
    const present = view.serviceByName(service.spec.Name) ?? service;
    const nodeIds = new Set(
      [...view.tasksOfService(present.id)].flatMap(({ nodeId }) => nodeId || []),
    );
    const listed = directoriesIn(service.spec.Labels);
    const withData = mountsOf(service).filter(
      (mount) => directoryOfMount(listed, mount)?.method !== 'none',
    );
    return changedMounts(mountsOf(present), withData).map((change) => ({
      ...change,
      service,
      nodeIds: [...nodeIds],
    }));
  });
}

/** A path on the node that a service's bind mount needs. */
interface BindSource {
  readonly path: string;
  /** If the path is missing, the node creates it as an empty directory, so the task can still start. */
  readonly isCreated: boolean;
}

/** Returns the sources to check among the bind mounts for which a deploy has pinned the service to a node. */
function pinningSourcesOf(service: Service): readonly BindSource[] {
  return mountsOf(service).flatMap((mount) => {
    const { Source = '', ReadOnly } = mount;
    if (!pinningPaths(service).includes(Source)) return [];
    const directory = directoryOfMount(directoriesIn(service.spec.Labels), mount);
    const isTracked = directory !== undefined && directory.method !== 'none';
    if (!isTracked) return { path: cleanPath(Source), isCreated: false };
    // The node creates a missing tracked directory. A task can fill a writable one, so only a read-only one is worth a warning.
    return ReadOnly ? { path: directory.path, isCreated: true } : [];
  });
}

/** Returns the bind mount sources that a rollback needs on each node where it replaces a task. `name` is the service's name. */
function neededSources(
  view: View,
  restored: readonly Service[],
): readonly (BindSource & NodePath & { readonly name: string })[] {
  return restored.flatMap((service) => {
    const { Name: name, TaskTemplate } = service.spec;
    const sources = pinningSourcesOf(service);
    const constraints = parseConstraints(TaskTemplate.Placement?.Constraints ?? []);
    const nodes = [...view.list('node')].filter(
      (node) => nodeMatches(constraints, node) && replacesTaskOn(view, service, node.id),
    );
    return nodes.flatMap(({ id }) => sources.map((source) => ({ ...source, nodeId: id, name })));
  });
}

/**
 * Checks that a rollback's bind mount sources exist. A deploy creates the directories of its checkout, but an earlier release's directories
 * may have been deleted. Throws if a task could not start, and returns warnings for tasks that would start with an empty directory.
 */
export function checkRollbackSources(
  view: View,
  restored: readonly Service[],
  reports: PathReports,
): readonly string[] {
  const absent = neededSources(view, restored).filter(
    ({ nodeId, path }) => reportOn(reports, nodeId, path)?.isAbsent,
  );
  const causes = [
    ...new Set(
      absent.map(
        ({ nodeId, path, name }) =>
          `${name} would mount ${path}, which no longer exists on node ${hostOfNode(view, nodeId)}`,
      ),
    ),
  ];
  const remedy = 'check out the earlier version and deploy that';
  if (absent.every(({ isCreated }) => isCreated))
    return causes.map(
      (cause) => `${cause}, so it gets an empty directory. For its files, ${remedy}`,
    );
  throw daemonFault(
    'FailedPrecondition',
    `nothing was changed, because ${causes.join('; ')}. Create what is missing, or ${remedy}`,
  );
}

/** Returns the paths on which the nodes must report before a rollback. */
export const rollbackPaths = (view: View, restored: readonly Service[]): readonly NodePath[] => [
  ...homePaths(
    view,
    restored.flatMap((one) => directoryNamesOf(one.spec.Labels, mountsOf(one))),
  ),
  ...neededSources(view, restored),
  ...rollbackMountChanges(view, restored).flatMap(({ from, to, nodeIds }) =>
    nodeIds.flatMap((nodeId) => [from, to].map((path) => ({ nodeId, path }))),
  ),
];

/** Returns warnings about the mounts whose source a rollback changes. Two symbolic links to one directory do not count as a change. */
export function rollbackMountWarnings(
  view: View,
  restored: readonly Service[],
  reports: PathReports,
): readonly string[] {
  const realPathOn = (nodeId: string, path: string): string =>
    reportOn(reports, nodeId, path)?.realPath ?? path;
  return rollbackMountChanges(view, restored).flatMap((change) => {
    const { from, to, nodeIds, service } = change;
    const isSameDirectory = nodeIds.some((id) => realPathOn(id, from) === realPathOn(id, to));
    return isSameDirectory ? [] : changedMountText(service.spec.Name, change);
  });
}
