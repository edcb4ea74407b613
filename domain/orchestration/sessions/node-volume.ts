import { Fault } from '../../common/errors.ts';
import { dataText } from '../../model/dependency.ts';
import type { Labels } from '../../model/spec.ts';
import type { ClusterVolume, VolumeAccessMode } from '../../model/volume.ts';
import { volumeWait } from './volume-wait.ts';
import type { View } from '../../store/view.ts';

/** What the CSI plugin of a node needs to mount a volume there. */
export interface NodeVolume {
  readonly id: string;
  /** The plugin's ID of the volume. */
  readonly volumeId: string;
  readonly driver: string;
  readonly accessMode: VolumeAccessMode;
  readonly volumeContext?: Labels;
  readonly publishContext?: Labels;
  readonly secrets: Labels;
}

/** Returns what a node needs to mount a volume. Throws `Unavailable` until the CSI controller has attached it; the node retries. */
export function nodeVolumeOf(view: View, volume: ClusterVolume, nodeId: string): NodeVolume {
  const { id, spec, info, publications } = volume;
  const publication = publications.find((one) => one.nodeId === nodeId);
  if (info === undefined || publication?.state !== 'published')
    throw new Fault(
      'Unavailable',
      `volume ${spec.Name} ${volumeWait(view, volume) ?? 'is about to be attached'}`,
    );
  return {
    id,
    volumeId: info.VolumeID,
    driver: spec.Driver.Name,
    accessMode: spec.AccessMode,
    ...(info.VolumeContext && { volumeContext: info.VolumeContext }),
    ...(publication.context && { publishContext: publication.context }),
    secrets: volumeSecrets(view, volume),
  };
}

/** Returns a volume's secrets in plain text, by the plugin's names for them. Secrets with a driver are empty here, as in Swarm. */
export const volumeSecrets = (view: View, { spec }: Pick<ClusterVolume, 'spec'>): Labels =>
  Object.fromEntries(
    (spec.Secrets ?? []).map(({ Key, Secret }) => [
      Key,
      dataText(view.get('secret', Secret)?.spec.Data ?? ''),
    ]),
  );
