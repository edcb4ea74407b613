import type { NodeVolume } from '../../../domain/assign/node-volume.ts';
import type { NodeCsiInfo } from '../../../domain/model/csi.ts';

/** What unmounts a volume. */
export type MountedVolume = Pick<NodeVolume, 'id' | 'volumeId' | 'driver'>;

/** The CSI plugins of this node. Every method may be repeated. */
export interface NodeVolumes {
  /** Never rejects. */
  plugins(scope: AbortSignal): Promise<readonly NodeCsiInfo[]>;
  /** Mounts a volume. Resolves with its place on this machine. Rejects with an `EngineError`. */
  mount(volume: NodeVolume, scope: AbortSignal): Promise<string>;
  unmount(volume: MountedVolume, scope: AbortSignal): Promise<void>;
  /** For a node that leaves. Resolves with the errors, by the volumes' IDs. */
  unmountAll(scope: AbortSignal): Promise<Readonly<Record<string, string>>>;
}
