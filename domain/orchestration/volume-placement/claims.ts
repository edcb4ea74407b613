import { listIn } from '../../store/kinds/kind.ts';
import { limits } from '../../common/limits.ts';
import { isGlobal, isJob } from '../../model/mode.ts';
import type { Service, Task } from '../../model/objects.ts';
import type { Labels, Mount, TaskSpec } from '../../model/spec.ts';
import { isLiveOnNode, isWaiting } from '../../model/task-phase.ts';
import { type Template, templateFrom } from '../../model/template.ts';
import type { VolumeCopy } from '../../model/volume-home.ts';
import { backupPlanOf } from '../../spec/labels/backup.ts';
import { isDatabasePath } from '../../spec/data-paths.ts';
import { sharesVolumes, volumeSourcesIn } from '../../spec/labels/engine.ts';
import { templateDataOf } from '../../spec/template/data.ts';
import { expandTemplate, isTemplate } from '../../spec/template/template.ts';
import {
  anonymousPathOf,
  isNodeLocal,
  isVolumeName,
  keepsAnonymousAt,
  mayKeepAnonymous,
  type VolumePolicy,
  volumePolicyIn,
} from '../../spec/labels/volume.ts';
import type { Change } from '../../store/changes.ts';
import { type Home, homesOf } from '../../store/homes.ts';
import { jobTemplateNamed } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { isWanted } from '../../common/task-state.ts';
import { blankOf } from './blank.ts';
import { cleanPath, directoryNamesOf, holdsNoData } from './directories.ts';
import { asOriginal, isCopy } from '../../model/service-copy.ts';

/**
 * Determines which local volumes a slot (a replica of a service) claims, and whether each claim pins the slot to the node with the data. A
 * `Home` is a volume's record. It lists the volume's copies on the nodes, each with the slots that use it (its "users").
 *
 * The volume policy decides what a slot does when that node is unavailable: under `pinned` it waits, and under `prefer` it may start
 * elsewhere without its data. Under `any`, its volumes do not affect placement.
 *
 * Three kinds of storage can be claimed: named volumes, anonymous volumes, and "tracked directories", which are bind-mounted paths that the
 * label `natswarm.directories` lists. A "home" in lower case is a copy that tasks use (`homesOf`). A "sidecar" is a service whose replicas
 * run on the nodes of another service's replicas. A "source" is a service whose anonymous volumes others mount with `volumes_from`.
 *
 * The entry point is `claimsOf`, and `ownClaimsOf` has the rules for pinning. The file has four parts: slots and their names, the volume
 * policy, claims, and the reverse lookups from a volume to the slots and tasks that use it.
 */

/** A slot's need for a local volume. */
export interface VolumeClaim {
  readonly name: string;
  /** The slot, as `SERVICE_NAME.SLOT`. The name stays the same if the service is removed and created again, unlike its ID. */
  readonly user: string;
  readonly isPinned: boolean;
  /** Set if the claim is pinned by default rather than by a label. Messages then mention the policy `prefer`. */
  readonly isPinnedByDefault?: true;
  /** For an anonymous volume that several services mount: the slot that the volume belongs to. All its users share the same copy. */
  readonly owner?: string;
}

// ---- Slots and their names

/** A task, or a slot of a service that need not have a task. */
export type Claimant = Template & Pick<Task, 'slot'>;

/** Returns `SERVICE_NAME.SLOT`, such as `web.2`. */
export const slotNameOf = ({ serviceName, slot }: Claimant): string => `${serviceName}.${slot}`;

/**
 * Returns the name under which a copy's `users` list the slot. It equals `slotNameOf`, except that a dispatched job uses the name of its
 * job template. Otherwise every dispatch would add another user to the volume's record. A `natswarm run` uses the name of its original.
 */
export function userNameOf(view: View, task: Claimant): string {
  const template = view.service(task.serviceId)?.dispatch?.template;
  return template === undefined ? slotNameOf(asOriginal(task)) : `${template}.${task.slot}`;
}

/** Returns since when the service has relied on its volumes, ms. A dispatched job relies on the data of its template's earlier jobs. */
export function userSince(view: View, serviceId: string): number {
  const service = view.service(serviceId);
  const template = service?.dispatch && jobTemplateNamed(view, service.dispatch.template);
  return (template ?? service)?.meta.createdAt ?? 0;
}

/** Reports whether the service is a dispatched job that is only retained for its result, and will never mount anything again. */
export const isFinishedJob = ({ dispatch }: Service): boolean => dispatch?.stage === 'finished';

/** Returns the slot that the service always has: 0 for a job, and 1 otherwise. */
export const firstSlotOf = (service: Omit<Service, 'meta'>): Claimant => ({
  ...templateFrom(service),
  slot: isJob(service) ? 0 : 1,
});

/** Returns the service's slots, but no more than a volume's record can list. A service without replicas returns its first slot. */
export function claimantsOf(service: Omit<Service, 'meta'>): readonly Claimant[] {
  const first = firstSlotOf(service);
  const length = Math.min(service.spec.Mode.Replicated?.Replicas || 1, limits.volumeUsersMax);
  return Array.from({ length }, (_, i) => ({ ...first, slot: first.slot + i }));
}

/** Returns the service of a slot that is recorded as a volume's user, if it still exists. */
export const serviceOfUser = (view: View, user: string): Service | undefined =>
  view.serviceByName(user.slice(0, user.lastIndexOf('.')));

/** Returns the slot number in a user name: 2 for `web.2`. */
export const slotOfUser = (user: string): number => Number(user.split('.').at(-1));

/** Returns the services that run as sidecars of the named service. */
export const sidecarsOf = (view: View, serviceName: string): readonly Service[] => [
  ...view.where('service', 'owner', serviceName.toLowerCase()),
];

// ---- The volume policy

/**
 * A volume policy, or `default` if no label sets a policy. Under `default`, a replica is placed as under `prefer` at first. The replica
 * is pinned as soon as it is recorded as the user of a copy that it mounts writable.
 * `pinned` itself is no safe default: it puts all replicas on one copy, and delays a new service while any node is down.
 */
export type EffectivePolicy = VolumePolicy | 'default';

/** Returns the volume policy that the service's labels set, or else the policy that the swarm's labels set. */
export const chosenPolicyOf = (view: View, labels: Labels | undefined): VolumePolicy | undefined =>
  volumePolicyIn(labels) ?? volumePolicyIn(view.cluster()?.spec.Labels);

/** Returns the volume policy in force for a service. It applies to all of its tasks, so a new policy takes effect without a restart. */
export function volumePolicyOf(view: View, service: Pick<Service, 'spec'>): EffectivePolicy {
  if (isGlobal(service)) return 'any';
  const { Mode, TaskTemplate } = service.spec;
  if (backupPlanOf(TaskTemplate)) return 'pinned';
  const unlabelled = isJob(service) ? 'prefer' : 'default';
  const policy = chosenPolicyOf(view, service.spec.Labels) ?? unlabelled;
  const slots = Mode.Replicated?.Replicas ?? Mode.ReplicatedJob?.TotalCompletions ?? 1;
  // A record cannot list that many slots, so their volumes are tracked only if the policy is explicitly `pinned`.
  return policy !== 'pinned' && slots > limits.volumeUsersMax ? 'any' : policy;
}

/** Reports whether the service's policy makes its replicas wait for their data. */
export const waitsForData = (view: View, service: Pick<Service, 'spec'>): boolean =>
  ['default', 'pinned'].includes(volumePolicyOf(view, service));

// ---- Claims

/** Returns the slot, followed by the slots with the same number in its sidecar services. All of these run on the same node. */
export const withSidecars = (view: View, task: Claimant): readonly Claimant[] => [
  task,
  ...sidecarsOf(view, task.serviceName)
    .filter(({ spec }) => task.slot <= (spec.Mode.Replicated?.Replicas ?? 0))
    .map((sidecar) => ({ ...templateFrom(sidecar), slot: task.slot })),
];

/** Returns the claims that decide where a task runs: its own and those of its sidecars. */
export const claimsOf = (view: View, task: Claimant): readonly VolumeClaim[] =>
  withSidecars(view, task).flatMap((one) => ownClaimsOf(view, one));

/** Returns the claims of a task and its sidecars, without those on shared storage. */
export const localClaimsOf = (view: View, task: Claimant): readonly VolumeClaim[] =>
  claimsOf(view, task).filter(({ name }) => !view.get('home', name)?.isShared);

/** Returns the spec's mount at this path, unless it is an anonymous volume. */
export const mountOver = (spec: TaskSpec, path: string): Mount | undefined =>
  listIn<Mount>(spec.ContainerSpec?.Mounts).find(
    ({ Type, Source, Target = '' }) => (Type !== 'volume' || Source) && cleanPath(Target) === path,
  );

/** Reports whether the spec mounts anything other than an anonymous volume at this path. */
export const isMountedOver = (spec: TaskSpec, path: string): boolean =>
  mountOver(spec, path) !== undefined;

/** Returns the records of the anonymous volumes that a slot keeps across its tasks. */
export function anonymousHomesOf(view: View, slot: Claimant): readonly Home[] {
  const homes = [...view.where('home', 'anonymousOf', `${slot.serviceId}.${slot.slot}`)];
  if (homes.length === 0 || policyOfSlot(view, slot) === 'any') return [];
  const { serviceLabels } = slot;
  const currentLabels = view.service(slot.serviceId)?.spec.Labels ?? serviceLabels;
  // The slot's own labels select the paths, but the service's current labels can turn off the keeping of anonymous volumes.
  const retentionSettings = {
    serviceLabels,
    ...(!mayKeepAnonymous(currentLabels) && { discardsData: true as const }),
  };
  return homes.filter(({ id }) => {
    const path = anonymousPathOf(id);
    return keepsAnonymousAt(retentionSettings, path) && !isMountedOver(slot.spec, path);
  });
}

/** Reports whether the mount is writable, persistent storage at a database path. */
export function isDatabaseMount(mount: Mount): boolean {
  const { Type, Source, Target = '', ReadOnly, VolumeOptions } = mount;
  const isDataBind = Type === 'bind' && !holdsNoData(Source ?? '');
  const isNamedVolume = Type === 'volume' && Boolean(Source);
  if (!isDataBind && !isNamedVolume) return false;
  const isInMemory = VolumeOptions?.DriverConfig?.Options?.['type'] === 'tmpfs';
  return !ReadOnly && !isInMemory && isDatabasePath(cleanPath(Target));
}

/**
 * Reports whether an anonymous volume pins its slot as a database's data. The service's current labels decide, so that a label change can
 * free a waiting task.
 */
function pinsAsDatabase(view: View, slot: Claimant, home: Home): boolean {
  const service = view.service(slot.serviceId);
  if (service === undefined || isJob(service) || !waitsForData(view, service)) return false;
  if (!mayKeepAnonymous(service.spec.Labels) || !isDatabasePath(anonymousPathOf(home.id)))
    return false;
  const blank = blankOf(home);
  // `blank` tells whether the volume was seen without files:
  // - `so-far`: the volume has no files, but its container still runs. The volume pins, unless the service mounts other storage at a
  //   database path, which shows that the data is in that other storage.
  // - `proven`: the volume had no files after its container exited, so the volume never pins.
  if (blank === 'so-far')
    return !listIn<Mount>(slot.spec.ContainerSpec?.Mounts).some(isDatabaseMount);
  return blank !== 'proven';
}

function policyOfSlot(view: View, { serviceId }: Claimant): EffectivePolicy {
  const service = view.service(serviceId);
  return service === undefined ? 'prefer' : volumePolicyOf(view, service);
}

const mountsFromSource = ({ volumesFrom = [] }: Task, name: string): boolean =>
  volumesFrom.some(({ Source }) => Source === name);

/** Returns the claims on the anonymous volumes of `volumes_from`. They are pinned under any policy, because the task cannot create them. */
function sourceClaimsOf(view: View, task: Claimant | Task): readonly VolumeClaim[] {
  const sources = volumeSourcesIn(task.spec.ContainerSpec?.Labels);
  const service = sources.length > 0 ? view.service(task.serviceId) : undefined;
  if (service === undefined || isGlobal(service)) return [];
  // A task that is already placed claims only the volumes that it mounts, because a source may have gained another volume since then.
  const isMounted = ({ id }: Home): boolean =>
    !('status' in task) || isWaiting(task) || mountsFromSource(task, id);
  const user = userNameOf(view, task);
  return sources
    .flatMap(({ name }) => view.serviceByName(name) ?? [])
    .map(firstSlotOf)
    .flatMap((source) =>
      anonymousHomesOf(view, source)
        .filter(isMounted)
        .map(({ id }) => ({ name: id, user, isPinned: true, owner: slotNameOf(source) })),
    );
}

/** Reports whether other services mount this slot's anonymous volumes. Those services wait for the data, so this slot is pinned too. */
function isSourceSlot(view: View, { spec, serviceId, slot }: Claimant): boolean {
  const service = view.service(serviceId);
  const isFirst = service !== undefined && slot === (isJob(service) ? 0 : 1);
  return isFirst && sharesVolumes(spec.ContainerSpec?.Labels);
}

/** Returns the names of the slot's tracked directories. The service's current label applies to all of its tasks, like its policy. */
const directoriesOf = (view: View, { serviceId, spec }: Claimant): readonly string[] =>
  directoryNamesOf(view.service(serviceId)?.spec.Labels, listIn<Mount>(spec.ContainerSpec?.Mounts));

/**
 * Reports whether the volume's existing data belongs to this slot, so that the default policy may pin the slot.
 * - If any home has recorded users, the slot must be among them. The slot does not count if it was scaled away when the home's node was
 *   being removed (`scaledAway`), or if the copy is on a network file system.
 * - Data that a user has adopted, restored or released has no recorded users yet, and belongs to the first slot that mounts the volume.
 */
function belongsTo(home: Home | undefined, task: Claimant, user: string): boolean {
  const homes = homesOf(home);
  const isTied = ({ users, scaledAway, isOnNetwork }: VolumeCopy): boolean =>
    users.includes(user) && !scaledAway?.includes(user) && !isOnNetwork;
  if (homes.some(({ users }) => users.length > 0)) return homes.some(isTied);
  // No slot is recorded. Unless the volume is new, it belongs to slot 1, or to this slot if slot 1 does not mount it.
  if (home === undefined || (homes.length === 0 && !home.isReleased)) return false;
  return task.slot === 1 || !volumeNamesOf({ ...task, slot: 1 }).includes(home.id);
}

/**
 * Returns the slot's claims, without the claims of its sidecars. Under the policy `any`, only the claims of `volumes_from` remain.
 * - A named volume pins under `pinned`. Under `default`, it pins if the slot mounts it writable and the data belongs to the slot.
 * - A tracked directory always pins.
 * - An anonymous volume pins if other services mount it, or if it holds database files that belong to the slot.
 * - A volume of `volumes_from` always pins.
 * - A `natswarm run` has the claims of its original, and all of them pin, because a command must never start without the data.
 */
export function ownClaimsOf(view: View, task: Claimant): readonly VolumeClaim[] {
  const named = volumeNamesOf(task);
  const directories = directoriesOf(view, asOriginal(task));
  const anonymous = anonymousHomesOf(view, task);
  const fromSources = sourceClaimsOf(view, task);
  if (named.length + directories.length + anonymous.length === 0) return fromSources;
  const policy = policyOfSlot(view, asOriginal(task));
  if (policy === 'any') return fromSources;
  const user = userNameOf(view, task);
  if (isCopy(task))
    return [
      ...[...named, ...directories].map((name) => ({ name, user, isPinned: true })),
      ...fromSources,
    ];
  const written = policy === 'default' ? writtenVolumesOf(task) : [];
  const claimOn = (name: string): VolumeClaim =>
    written.includes(name) && belongsTo(view.get('home', name), task, user)
      ? { name, user, isPinned: true, isPinnedByDefault: true }
      : { name, user, isPinned: policy === 'pinned' };
  const anonymousClaimOn = (home: Home): VolumeClaim => {
    const { id: name } = home;
    if (isSourceSlot(view, task)) return { name, user, isPinned: true, owner: user };
    return pinsAsDatabase(view, task, home) && belongsTo(home, task, user)
      ? { name, user, isPinned: true, isPinnedByDefault: true }
      : { name, user, isPinned: false };
  };
  return [
    ...named.map(claimOn),
    ...directories.map((name) => ({ name, user, isPinned: true })),
    ...anonymous.map(anonymousClaimOn),
    ...fromSources,
  ];
}

/** Returns the spec's mounts of named, node-local volumes. It tolerates the malformed specs that earlier versions may have stored. */
export const localMountsOf = (spec: TaskSpec | undefined): readonly Mount[] =>
  listIn<Mount>(spec?.ContainerSpec?.Mounts).filter(
    ({ Type, Source, VolumeOptions }) =>
      Type === 'volume' &&
      Source &&
      isNodeLocal(VolumeOptions?.DriverConfig?.Name, VolumeOptions?.DriverConfig?.Options),
  );

const namesIn = (mounts: readonly Mount[], task: Claimant): readonly string[] =>
  [...new Set(mounts.map(({ Source = '' }) => stableName(Source, task)))].filter(isVolumeName);

/** Returns the names of the named local volumes that the slot mounts, with templates expanded. */
export const volumeNamesOf = (task: Claimant): readonly string[] =>
  namesIn(localMountsOf(task.spec), task);

/** Returns the names of the local volumes that the slot mounts writable. */
export const writtenVolumesOf = (task: Claimant): readonly string[] =>
  namesIn(
    localMountsOf(task.spec).filter(({ ReadOnly }) => !ReadOnly),
    task,
  );

/** Expands a mount source for a slot. Returns '' for a template that depends on the task or node, or that the node will reject. */
export function stableName(source: string, task: Claimant): string {
  if (!isTemplate(source)) return source;
  try {
    // Expands the template for two made-up tasks and nodes. If the results are equal, it depends on neither.
    const [one = '', other] = ['a', 'b'].map((id) =>
      expandTemplate(
        source,
        templateDataOf(
          { ...task, id, nodeId: id },
          { Hostname: id, Platform: { Architecture: id, OS: 'linux' } },
        ),
      ),
    );
    return one === other ? one : '';
  } catch {
    return '';
  }
}

// ---- The slots and tasks that use a volume

/** Returns the tasks on a node that have, or may soon have, the volume open. */
export const tasksUsing = (view: View, name: string, nodeId: string): readonly Task[] =>
  [...view.tasksOfNode(nodeId)].filter(
    (task) =>
      isLiveOnNode(task) &&
      (mountsFromSource(task, name) || claimsOf(view, task).some((claim) => claim.name === name)),
  );

/** Returns the changes that stop these tasks, by marking them as `displaced`. Their replacements wait until the volume is available. */
export const evictions = (tasks: readonly Task[]): readonly Change[] =>
  [...new Set(tasks)]
    .filter(({ desired, displaced }) => isWanted(desired) && !displaced)
    .map(({ id }) => ({ op: 'patch', kind: 'task', id, fields: { displaced: true } }));

/** Returns the recorded users of a copy whose service still mounts the volume, though perhaps in fewer slots. */
export const presentUsers = (
  view: View,
  name: string,
  { users }: VolumeCopy,
): readonly Claimant[] =>
  users.flatMap((user) => {
    const service = serviceOfUser(view, user);
    const slot = service && { ...templateFrom(service), slot: slotOfUser(user) };
    return slot && ownClaimsOf(view, slot).some((claim) => claim.name === name) ? slot : [];
  });

/** Returns the slots that mount the volume, whatever their policy. The first slot stands for its service, unless a name is templated. */
export const slotsMounting = (view: View, name: string): readonly Claimant[] =>
  [...view.list('service')].flatMap((service) => slotsOfServiceMounting(view, service, name));

function slotsOfServiceMounting(view: View, service: Service, name: string): readonly Claimant[] {
  if (isFinishedJob(service) || service.attendance) return [];
  const firstSlot = firstSlotOf(service);
  if (directoriesOf(view, firstSlot).includes(name)) return [firstSlot];
  const sources = localMountsOf(service.spec.TaskTemplate).map(({ Source = '' }) => Source);
  const isTemplated = sources.some(isTemplate);
  const mayMount = isTemplated || sources.includes(name);
  if (!mayMount || backupPlanOf(service.spec.TaskTemplate)) return [];
  const slots = isTemplated ? claimantsOf(service) : [firstSlot];
  return slots.filter((slot) => volumeNamesOf(slot).includes(name));
}

/** Reports whether the volume is anonymous, its service was removed, and no other service mounts it. */
export const isOrphanedVolume = (view: View, { id, anonymousOf, copies }: Home): boolean =>
  anonymousOf !== undefined &&
  view.service(anonymousOf.replace(/\.\d+$/, '')) === undefined &&
  slotsMounting(view, id).length === 0 &&
  copies.every(({ nodeId }) => tasksUsing(view, id, nodeId).length === 0);
