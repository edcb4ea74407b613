import { type Node, type Task, taskName } from '../../model/objects.ts';
import type { Mount } from '../../model/spec.ts';
import { limits } from '../../common/limits.ts';
import { didYouMean } from '../../common/nearest.ts';
import { csiPluginOf, type Topology, type VolumeAttachment } from '../../model/csi.ts';
import type { ClusterVolume } from '../../model/volume.ts';
import type { View } from '../../store/view.ts';
import { volumeWait } from '../sessions/volume-wait.ts';

/** A task that uses a volume. */
interface VolumeUser {
  readonly nodeId: string;
  readonly isReadOnly: boolean;
}

/** Returns the task's mounts of CSI volumes, which Docker calls cluster volumes. */
export const clusterMounts = ({ spec }: Pick<Task, 'spec'>): readonly Mount[] =>
  (spec.ContainerSpec.Mounts ?? []).filter(({ Type }) => Type === 'cluster');

/** Chooses CSI volumes for tasks during one scheduler pass. Volumes that the pass has already assigned with `take` count as used. */
export class Volumes {
  readonly #view: View;
  readonly #users = new Map<string, VolumeUser[]>();

  constructor(view: View) {
    this.#view = view;
  }

  /** Returns a volume for each mount of type cluster, or undefined if the node cannot get all of them. */
  choose(task: Pick<Task, 'spec'>, node: Node): readonly VolumeAttachment[] | undefined {
    const chosen: VolumeAttachment[] = [];
    for (const { Source = '', Target = '', ReadOnly = false } of clusterMounts(task)) {
      const user = { nodeId: node.id, isReadOnly: ReadOnly };
      const found = this.#volumesNamed(Source).find(
        (volume) =>
          !chosen.some(({ id }) => id === volume.id) &&
          isUsable(volume, node) &&
          allows(volume, user, this.#usersOf(volume.id)),
      );
      if (found === undefined) return undefined;
      chosen.push({ id: found.id, source: Source, target: Target });
    }
    return chosen;
  }

  /** Explains why `choose` has refused a node. Causes that apply to all nodes come first. */
  refusal(task: Pick<Task, 'spec'>, node: Node): string {
    for (const { Source = '', ReadOnly = false } of clusterMounts(task)) {
      const [volume, ...others] = this.#volumesNamed(Source);
      if (volume === undefined) return `there is no volume ${Source}${this.#similar(Source)}`;
      const found = [volume, ...others];
      const user = { nodeId: node.id, isReadOnly: ReadOnly };
      const isFree = (one: ClusterVolume): boolean => allows(one, user, this.#usersOf(one.id));
      if (found.some((one) => isUsable(one, node) && isFree(one))) continue;
      if (others.length > 0) return `no volume of ${Source} is free`;
      const inUse = isFree(volume) ? undefined : this.#usedBy(volume);
      const why = unavailabilityOf(this.#view, volume) ?? inUse ?? unreachableText(node, volume);
      return `volume ${volume.spec.Name} ${why}`;
    }
    return 'they need several volumes at once';
  }

  /** Returns a "did you mean" hint for a volume name that does not exist, or ''. */
  #similar(source: string): string {
    // the comparison of two long names takes a while
    if (source.length > limits.descriptionNameMax) return '';
    return didYouMean(
      source,
      [...this.#view.list('volume')].map(({ spec }) => spec.Name),
    );
  }

  #usedBy(volume: ClusterVolume): string {
    const wait = volumeWait(this.#view, volume);
    if (wait !== undefined) return wait;
    const [user] = this.#view.where('task', 'volume', volume.id);
    const { Scope, Sharing } = volume.spec.AccessMode;
    const mode = `it has scope ${Scope} and sharing ${Sharing}`;
    return user === undefined
      ? `does not allow this access: ${mode}`
      : `is used by ${taskName(user)}: ${mode}`;
  }

  /** Chooses the task's volumes, and marks them as used. Call it only for a node that `choose` accepts. */
  take(task: Pick<Task, 'spec'>, node: Node): readonly VolumeAttachment[] {
    const chosen = this.choose(task, node) ?? [];
    for (const { id, target } of chosen) {
      const mount = clusterMounts(task).find(({ Target }) => Target === target);
      this.#usersOf(id).push({ nodeId: node.id, isReadOnly: mount?.ReadOnly === true });
    }
    return chosen;
  }

  #volumesNamed(source: string): readonly ClusterVolume[] {
    const [index, key] = source.startsWith('group:')
      ? (['group', source.slice('group:'.length)] as const)
      : (['name', source] as const);
    return [...this.#view.where('volume', index, key)];
  }

  /** Returns the volume's users. The list is cached for this pass, and `take` appends to it. */
  #usersOf(id: string): VolumeUser[] {
    const known = this.#users.get(id);
    if (known !== undefined) return known;
    const users = [...this.#view.where('task', 'volume', id)].map((task): VolumeUser => {
      const target = task.volumes?.find((one) => one.id === id)?.target;
      const mount = clusterMounts(task).find(({ Target }) => Target === target);
      return { nodeId: task.nodeId, isReadOnly: mount?.ReadOnly === true };
    });
    this.#users.set(id, users);
    return users;
  }
}

/** Reports whether the volume exists and accepts tasks, and whether the node has its plugin and can reach it. */
function isUsable({ spec, info, isRemoved }: ClusterVolume, node: Node): boolean {
  const plugin = csiPluginOf(node.description?.csi, spec.Driver.Name);
  return (
    info !== undefined &&
    isRemoved !== true &&
    spec.Availability === 'active' &&
    plugin !== undefined &&
    isWithin(plugin.AccessibleTopology, info.AccessibleTopology)
  );
}

/** Returns why the volume accepts no tasks on any node, or undefined if it does accept them. */
function unavailabilityOf(view: View, volume: ClusterVolume): string | undefined {
  const { spec, info, isRemoved } = volume;
  if (info === undefined || isRemoved === true) return volumeWait(view, volume);
  return spec.Availability === 'active' ? undefined : `has availability ${spec.Availability}`;
}

function unreachableText({ id, description }: Node, { spec: { Driver } }: ClusterVolume): string {
  const name = description?.hostname ?? id;
  return csiPluginOf(description?.csi, Driver.Name) === undefined
    ? `needs the plugin ${Driver.Name}, which node ${name} does not have`
    : `cannot be reached from node ${name}`;
}

/** Reports whether a node's topology (`place`) has all segments of one of the volume's topologies. A missing topology matches all. */
const isWithin = (
  place: Topology | undefined,
  accessible: readonly Topology[] | undefined,
): boolean =>
  place === undefined ||
  accessible === undefined ||
  accessible.length === 0 ||
  accessible.some(({ Segments = {} }) =>
    Object.entries(Segments).every(([name, value]) => place.Segments?.[name] === value),
  );

/** Reports whether the volume's access mode, its `--scope` and `--sharing`, allows one more user beside the present ones. */
function allows({ spec }: ClusterVolume, user: VolumeUser, users: readonly VolumeUser[]): boolean {
  const { Scope, Sharing } = spec.AccessMode;
  if (Scope === 'single' && users.some(({ nodeId }) => nodeId !== user.nodeId)) return false;
  switch (Sharing) {
    case 'none':
      return users.length === 0;
    case 'readonly':
      return user.isReadOnly;
    case 'onewriter':
      return user.isReadOnly || users.every(({ isReadOnly }) => isReadOnly);
    case 'all':
      return true;
  }
}
