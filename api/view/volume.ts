import type { ClusterVolume, VolumePublication } from '../../domain/model/volume.ts';
import { volumeWait } from '../../domain/orchestration/sessions/volume-wait.ts';
import { clusterVolumeType } from '../../domain/spec/volume.ts';
import type { View } from '../../domain/store/view.ts';
import { listIn } from '../../domain/store/kinds/kind.ts';
import { readerOf } from '../../domain/model/decode.ts';
import { omitEmptyField, metaOf, sorted } from './meta.ts';
import { fieldsOrNone, textOf } from './readable.ts';
import type { Labels } from '../../domain/model/spec.ts';

const readSpec = readerOf(clusterVolumeType);

/** Returns a cluster (CSI) volume as Docker's Volume object. `Status`, a field meant for drivers, reports what the volume waits for. */
export function volumeView(volume: ClusterVolume, view: View) {
  const waits = volumeWait(view, volume);
  const { Name, Labels, Driver } = fieldsOrNone(volume.spec);
  const { Name: driver, Options } = fieldsOrNone(Driver);
  const meta = metaOf(volume);
  return {
    ClusterVolume: {
      ...meta,
      Spec: readSpec(volume.spec),
      ...omitEmptyField(
        'PublishStatus',
        listIn<VolumePublication>(volume.publications).map(statusView),
      ),
      ...(volume.info !== undefined && { Info: volume.info }),
    },
    // as Go prints a time that is not converted for JSON
    CreatedAt: meta.CreatedAt.replace('T', ' ').replace('Z', ' +0000 UTC'),
    Driver: textOf(driver),
    Labels: sorted(fieldsOrNone(Labels) as Labels),
    Mountpoint: '',
    Name: textOf(Name),
    Options: Options === undefined ? null : sorted(fieldsOrNone(Options) as Labels),
    Scope: 'global',
    Status: waits === undefined ? undefined : { Waiting: waits },
  };
}

const statusView = ({ nodeId, state, context }: VolumePublication) => ({
  NodeID: nodeId,
  State: state,
  ...(context && { PublishContext: context }),
});

/**
 * Returns `volumeView` with what the volume waits for appended to `Availability`. `docker volume ls --cluster` has no other column for it.
 */
export function listedForCli(volume: ClusterVolume, view: View) {
  const shown = volumeView(volume, view);
  if (shown.Status === undefined) return shown;
  const { Spec } = shown.ClusterVolume;
  const Availability = `${Spec.Availability}, ${shown.Status.Waiting}`;
  return { ...shown, ClusterVolume: { ...shown.ClusterVolume, Spec: { ...Spec, Availability } } };
}
