import type { NodeVolume } from '../../../domain/orchestration/sessions/node-volume.ts';
import type { NodeCsiInfo } from '../../../domain/model/csi.ts';

/** The fields that are needed to unmount a volume. */
export type MountedVolume = Pick<NodeVolume, 'id' | 'volumeId' | 'driver'>;

/** The CSI plugins of this node. Every method may be repeated. */
export interface NodeVolumes {
  /** Lists the node's CSI plugins. Never rejects. */
  plugins(scope: AbortSignal): Promise<readonly NodeCsiInfo[]>;
  /** Mounts a volume and resolves with its host path. Rejects with an `EngineError`. */
  mount(volume: NodeVolume, scope: AbortSignal): Promise<string>;
  unmount(volume: MountedVolume, scope: AbortSignal): Promise<void>;
  /** Unmounts all volumes when the node leaves the swarm. Resolves with the errors by volume ID. */
  unmountAll(scope: AbortSignal): Promise<Readonly<Record<string, string>>>;
}
