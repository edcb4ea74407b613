/** Cluster volumes as clients send them, with the checks and texts of Swarm's manager. */
import { isId } from '../common/ids.ts';
import type { ClusterVolume, VolumeAccessMode, VolumeSpec } from '../model/volume.ts';
import { compact } from '../common/compact.ts';
import {
  always,
  decode,
  int64,
  listType,
  omitEmpty,
  pointer,
  stringMap,
  struct,
  textType,
  type TypeOf,
} from '../model/decode.ts';
import { invalid } from './faults.ts';

const topologies = listType(struct('volume.Topology', { Segments: omitEmpty(stringMap) }));
const accessModeType = struct('volume.AccessMode', {
  Scope: omitEmpty(textType('volume.Scope')),
  Sharing: omitEmpty(textType('volume.SharingMode')),
  MountVolume: pointer(
    struct('volume.TypeMount', {
      FsType: omitEmpty(textType()),
      MountFlags: omitEmpty(listType(textType())),
    }),
  ),
  BlockVolume: pointer(struct('volume.TypeBlock', {})),
});
export const clusterVolumeType = struct('volume.ClusterVolumeSpec', {
  Group: omitEmpty(textType()),
  AccessMode: pointer(accessModeType),
  AccessibilityRequirements: pointer(
    struct('volume.TopologyRequirement', {
      Requisite: omitEmpty(topologies),
      Preferred: omitEmpty(topologies),
    }),
  ),
  CapacityRange: pointer(
    struct('volume.CapacityRange', { RequiredBytes: always(int64()), LimitBytes: always(int64()) }),
  ),
  Secrets: omitEmpty(
    listType(struct('volume.Secret', { Key: always(textType()), Secret: always(textType()) })),
  ),
  Availability: omitEmpty(textType('volume.Availability')),
});
const createType = struct('volume.CreateOptions', {
  ClusterVolumeSpec: pointer(clusterVolumeType),
  Driver: omitEmpty(textType()),
  DriverOpts: omitEmpty(stringMap),
  Labels: omitEmpty(stringMap),
  Name: omitEmpty(textType()),
});
const adoptionType = struct('volume.CreateOptions', {
  ClusterVolume: pointer(
    struct('volume.ClusterVolume', {
      ID: omitEmpty(textType()),
      Info: pointer(
        struct('volume.Info', {
          VolumeID: omitEmpty(textType()),
          CapacityBytes: omitEmpty(int64()),
          VolumeContext: omitEmpty(stringMap),
          AccessibleTopology: omitEmpty(topologies),
        }),
      ),
      PublishStatus: omitEmpty(
        listType(
          struct('volume.PublishStatus', {
            NodeID: omitEmpty(textType()),
            State: omitEmpty(textType()),
            PublishContext: omitEmpty(stringMap),
          }),
        ),
      ),
    }),
  ),
});
const updateType = struct('volume.UpdateOptions', { Spec: pointer(clusterVolumeType) });

const scopes = ['single', 'multi'] as const;
const sharings = ['none', 'readonly', 'onewriter', 'all'] as const;
const availabilities = ['active', 'pause', 'drain'] as const;

/** Converts the body of Docker's `POST /volumes/create`, with a `ClusterVolumeSpec`, to the stored spec. */
export function volumeSpecFrom(input: unknown, apiVersion: string): VolumeSpec {
  const { ClusterVolumeSpec = {}, ...wire } = decode(createType, input, apiVersion);
  const { AccessMode, Availability, ...others } = ClusterVolumeSpec;
  if (wire.Name === undefined) throw invalid('meta: name must be provided');
  if (AccessMode === undefined) throw invalid('AccessMode must not be nil');
  return compact({
    Name: wire.Name,
    Labels: wire.Labels ?? {},
    Driver: compact({ Name: wire.Driver ?? '', Options: wire.DriverOpts }),
    ...others,
    AccessMode: accessModeFrom(AccessMode),
    Availability: availabilities.find((one) => one === Availability) ?? 'active',
  });
}

/**
 * Returns the state of a volume that is taken over from another swarm: the ID under which nodes have mounted it, and those nodes. The
 * request has them in `ClusterVolume`, as Docker shows it. Returns undefined for a new volume.
 */
export function adoptedVolumeFrom(
  input: unknown,
  apiVersion: string,
): Pick<ClusterVolume, 'id' | 'info' | 'publications'> | undefined {
  const { ClusterVolume } = decode(adoptionType, input, apiVersion);
  if (ClusterVolume === undefined) return undefined;
  const { ID: id = '', Info: { VolumeID = '', ...info } = {}, PublishStatus = [] } = ClusterVolume;
  if (!isId(id)) throw invalid('a volume that is taken over needs its ID of 25 characters');
  if (VolumeID === '')
    throw invalid('a volume that is taken over needs the VolumeID of its plugin');
  // In any state but `published`, the CSI plugin may or may not have attached the volume. It is published again, which is harmless.
  const publications = PublishStatus.map(
    ({ NodeID = '', State = 'published', PublishContext: context }) =>
      compact({
        nodeId: NodeID,
        state: State === 'published' ? ('published' as const) : ('pending-publish' as const),
        context,
      }),
  );
  return { id, info: compact({ VolumeID, ...info }), publications };
}

/** Converts an access mode to its stored form. As in Docker, an unknown scope becomes `single`, and an unknown sharing `none`. */
function accessModeFrom(wire: TypeOf<typeof accessModeType>): VolumeAccessMode {
  const { Scope, Sharing, MountVolume, BlockVolume } = wire;
  if (MountVolume === undefined && BlockVolume === undefined)
    throw invalid('Volume AccessMode must specify either Mount or Block access type');
  return compact({
    Scope: scopes.find((one) => one === Scope) ?? 'single',
    Sharing: sharings.find((one) => one === Sharing) ?? 'none',
    MountVolume,
    // If both access types are given, Docker stores only `MountVolume`.
    BlockVolume: MountVolume === undefined ? {} : undefined,
  });
}

/** Returns the availability in the body of Docker's `PUT /volumes/{name}`, or undefined to keep it. Other fields are ignored. */
export function volumeAvailabilityFrom(
  input: unknown,
  apiVersion: string,
): VolumeSpec['Availability'] | undefined {
  const { Spec } = decode(updateType, input, apiVersion);
  return availabilities.find((one) => one === Spec?.Availability);
}
