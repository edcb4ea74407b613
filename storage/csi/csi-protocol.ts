/** The part of the Container Storage Interface (package `csi.v1`) that natswarm uses, in protobuf.js' form of a protocol. */

interface Field {
  readonly type: string;
  readonly rule?: 'repeated';
  readonly keyType?: 'string';
}
const one = (type: string): Field => ({ type });
const many = (type: string): Field => ({ type, rule: 'repeated' });
const text = one('string');
const texts: Field = { type: 'string', keyType: 'string' };
const enumerated = one('int32');

/** Builds a message definition from its fields, keyed by field number. */
const message = (fields: Readonly<Record<number, readonly [name: string, field: Field]>> = {}) => ({
  fields: Object.fromEntries(
    Object.entries(fields).map(([id, [name, field]]) => [name, { ...field, id: Number(id) }]),
  ),
});
const service = (...methods: readonly string[]) => ({
  methods: Object.fromEntries(
    methods.map((name) => [
      name,
      { requestType: `${name}Request`, responseType: `${name}Response` },
    ]),
  ),
});

const v1 = {
  Identity: service('GetPluginCapabilities', 'Probe'),
  Controller: service(
    'CreateVolume',
    'DeleteVolume',
    'ControllerPublishVolume',
    'ControllerUnpublishVolume',
    'ControllerGetCapabilities',
  ),
  Node: service(
    'NodeStageVolume',
    'NodeUnstageVolume',
    'NodePublishVolume',
    'NodeUnpublishVolume',
    'NodeGetCapabilities',
    'NodeGetInfo',
  ),

  Flag: message({ 1: ['value', one('bool')] }),
  Kind: message({ 1: ['type', enumerated] }),
  /** A capability of a plugin, its controller or its node service. All three have the same wire format. */
  Capability: message({ 1: ['kind', one('Kind')] }),
  Empty: message(),
  ProbeRequest: message(),
  ProbeResponse: message({ 1: ['ready', one('Flag')] }),
  GetPluginCapabilitiesRequest: message(),
  GetPluginCapabilitiesResponse: message({ 1: ['capabilities', many('Capability')] }),
  ControllerGetCapabilitiesRequest: message(),
  ControllerGetCapabilitiesResponse: message({ 1: ['capabilities', many('Capability')] }),
  NodeGetCapabilitiesRequest: message(),
  NodeGetCapabilitiesResponse: message({ 1: ['capabilities', many('Capability')] }),

  Topology: message({ 1: ['segments', texts] }),
  TopologyRequirement: message({
    1: ['requisite', many('Topology')],
    2: ['preferred', many('Topology')],
  }),
  CapacityRange: message({ 1: ['requiredBytes', one('int64')], 2: ['limitBytes', one('int64')] }),
  MountVolume: message({ 1: ['fsType', text], 2: ['mountFlags', many('string')] }),
  AccessMode: message({ 1: ['mode', enumerated] }),
  VolumeCapability: message({
    1: ['block', one('Empty')],
    2: ['mount', one('MountVolume')],
    3: ['accessMode', one('AccessMode')],
  }),
  Volume: message({
    1: ['capacityBytes', one('int64')],
    2: ['volumeId', text],
    3: ['volumeContext', texts],
    5: ['accessibleTopology', many('Topology')],
  }),

  CreateVolumeRequest: message({
    1: ['name', text],
    2: ['capacityRange', one('CapacityRange')],
    3: ['volumeCapabilities', many('VolumeCapability')],
    4: ['parameters', texts],
    5: ['secrets', texts],
    7: ['accessibilityRequirements', one('TopologyRequirement')],
  }),
  CreateVolumeResponse: message({ 1: ['volume', one('Volume')] }),
  DeleteVolumeRequest: message({ 1: ['volumeId', text], 2: ['secrets', texts] }),
  DeleteVolumeResponse: message(),
  ControllerPublishVolumeRequest: message({
    1: ['volumeId', text],
    2: ['nodeId', text],
    3: ['volumeCapability', one('VolumeCapability')],
    5: ['secrets', texts],
    6: ['volumeContext', texts],
  }),
  ControllerPublishVolumeResponse: message({ 1: ['publishContext', texts] }),
  ControllerUnpublishVolumeRequest: message({
    1: ['volumeId', text],
    2: ['nodeId', text],
    3: ['secrets', texts],
  }),
  ControllerUnpublishVolumeResponse: message(),

  NodeStageVolumeRequest: message({
    1: ['volumeId', text],
    2: ['publishContext', texts],
    3: ['stagingTargetPath', text],
    4: ['volumeCapability', one('VolumeCapability')],
    5: ['secrets', texts],
    6: ['volumeContext', texts],
  }),
  NodeStageVolumeResponse: message(),
  NodeUnstageVolumeRequest: message({ 1: ['volumeId', text], 2: ['stagingTargetPath', text] }),
  NodeUnstageVolumeResponse: message(),
  NodePublishVolumeRequest: message({
    1: ['volumeId', text],
    2: ['publishContext', texts],
    3: ['stagingTargetPath', text],
    4: ['targetPath', text],
    5: ['volumeCapability', one('VolumeCapability')],
    7: ['secrets', texts],
    8: ['volumeContext', texts],
  }),
  NodePublishVolumeResponse: message(),
  NodeUnpublishVolumeRequest: message({ 1: ['volumeId', text], 2: ['targetPath', text] }),
  NodeUnpublishVolumeResponse: message(),
  NodeGetInfoRequest: message(),
  NodeGetInfoResponse: message({
    1: ['nodeId', text],
    2: ['maxVolumesPerNode', one('int64')],
    3: ['accessibleTopology', one('Topology')],
  }),
};
export type CsiService = 'Identity' | 'Controller' | 'Node';

export const csiProtocol = { nested: { csi: { nested: { v1: { nested: v1 } } } } };

/** The enum values of the CSI capabilities CONTROLLER_SERVICE, PUBLISH_UNPUBLISH_VOLUME and STAGE_UNSTAGE_VOLUME. */
export const hasController = 1;
export const publishesVolumes = 2;
export const stagesVolumes = 1;
