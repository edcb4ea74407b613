import { limits } from '../../common/limits.ts';
import type { Task } from '../../model/objects.ts';
import type { Labels } from '../../model/spec.ts';
import { dataKindOf } from '../data-paths.ts';
import { invalid } from '../faults.ts';
import { itemsOf, wordOf } from './read.ts';

/** How tasks follow their local volumes (docs/volumes.md). */

export const volumeLabels = {
  policy: 'natswarm.volumes',
  peers: 'natswarm.volumes.with',
  anonymous: 'natswarm.volumes.anonymous',
} as const;

/**
 * With `pinned`, a task waits for the node that has its volume. With `prefer`, it starts elsewhere without its data if that node is
 * unavailable. With `any`, volumes do not affect scheduling.
 */
const policies = ['pinned', 'prefer', 'any'] as const;
export type VolumePolicy = (typeof policies)[number];

/** Returns the policy in the label `natswarm.volumes`, or undefined if the label is absent or invalid. */
export const volumePolicyIn = (labels: Labels = {}): VolumePolicy | undefined =>
  policies.find((policy) => policy === wordOf(labels, volumeLabels.policy));

/** Returns the services whose volumes and constraints count when this one is first placed. */
export const volumePeersIn = (labels: Labels): readonly string[] =>
  itemsOf(labels, volumeLabels.peers);

/** Reports whether the service's label says that a new task takes over all anonymous volumes of the task that it replaces. */
export const keepsAnonymous = (labels: Labels): boolean =>
  wordOf(labels, volumeLabels.anonymous) === 'keep';

/**
 * Reports whether a service may keep any anonymous volume. Without the label, it keeps those at data paths: the well-known data
 * directories that `data-paths.ts` lists.
 */
export const mayKeepAnonymous = (labels: Labels): boolean =>
  keepsAnonymous(labels) ||
  (wordOf(labels, volumeLabels.anonymous) === undefined && volumePolicyIn(labels) !== 'any');

type Keeper = Pick<Task, 'serviceLabels' | 'run' | 'discardsData'>;

/**
 * Reports whether a task keeps its anonymous volumes at data paths. With the label `keep`, it always does. Without the label, it keeps them
 * by default, except for a job's task (which has a `run`), and a task with `discardsData`. That flag means that the service's or the
 * swarm's current labels have turned the default off.
 */
export const keepsData = ({ serviceLabels, run, discardsData }: Keeper): boolean =>
  keepsAnonymous(serviceLabels) ||
  (mayKeepAnonymous(serviceLabels) && run === undefined && !discardsData);

/** Reports whether the task's anonymous volume at this container path is passed on to the replica's next task. */
export const keepsAnonymousAt = (task: Keeper, path: string): boolean =>
  keepsAnonymous(task.serviceLabels) || (keepsData(task) && dataKindOf(path) !== undefined);

/** Throws for invalid values of the `volumeLabels`. */
export function checkVolumeLabels(labels: Labels): void {
  const { policy, peers, anonymous } = volumeLabels;
  if (Object.hasOwn(labels, policy) && volumePolicyIn(labels) === undefined)
    throw invalid(`label ${policy} must be one of ${policies.join(', ')}`);
  if (!['keep', 'discard'].includes(wordOf(labels, anonymous) ?? 'keep'))
    throw invalid(`label ${anonymous} must be keep or discard`);
  if (volumePeersIn(labels).length > limits.volumePeersMax)
    throw invalid(`label ${peers} names more than ${limits.volumePeersMax} services`);
}

/** Reports whether the engine's local driver accepts this volume name. */
export const isVolumeName = (name: string): boolean => /^[a-zA-Z0-9][\w.-]{0,254}$/.test(name);

/** Reports whether the text is a valid ID of a volume's data (`Observation.dataId`). */
export const isDataId = (text: string): boolean => /^[a-z0-9]{1,32}$/.test(text);

/** Reports whether a volume with this driver and these options keeps its data on the node's own disks. */
export const isNodeLocal = (
  driver: string | undefined,
  options: Labels | null | undefined,
): boolean =>
  (driver || 'local') === 'local' &&
  !/^(nfs|cifs|smb|ceph|glusterfs|tmpfs)/.test(options?.['type'] ?? '');

/**
 * Returns the name of a replica's anonymous volume at `target`, such as `db.1-var-lib-mysql.k3x9a0bc`. It ends with the start of the
 * service's ID, so a new service of the same name starts empty, as in Compose.
 */
export function anonymousVolumeName(
  task: Pick<Task, 'serviceId' | 'serviceName' | 'slot'>,
  target: string,
): string {
  const path = target.replaceAll(/[^a-zA-Z0-9/]/g, (sign) => `_${sign.charCodeAt(0).toString(16)}`);
  return `${task.serviceName}.${task.slot}${path.replaceAll('/', '-')}.${task.serviceId.slice(0, 8)}`;
}

/** Returns the path in a name from `anonymousVolumeName`. Characters beyond Latin-1 come out wrong. */
export const anonymousPathOf = (name: string): string =>
  (/\.\d+(-[^.]*)\.[^.]*$/.exec(name)?.[1] ?? '')
    .replaceAll('-', '/')
    .replaceAll(/_([\da-f]{2})/g, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)));

/** Lists the bind-mounted directories that are tracked like volumes: tasks stay on their node, and recovery backs them up. */
export const directoriesLabel = 'natswarm.directories';
