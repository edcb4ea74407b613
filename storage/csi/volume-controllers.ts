import type { EngineClient } from '../../engine/engine-client.ts';
import type { VolumeRequest, VolumeControllers } from '../../actors/manager/ports.ts';
import type { Labels } from '../../domain/model/spec.ts';
import type { Topology } from '../../domain/model/csi.ts';
import type { VolumeSpec } from '../../domain/model/volume.ts';
import type { StepResult } from '../../domain/orchestration/planners/volume-steps.ts';
import { findPlugin, type PluginDirs } from '../../engine/plugins/engine-plugins.ts';
import { capabilityOf, isCapable, withCsi } from './csi.ts';
import type { CsiPlugin } from './csi-client.ts';
import { hasController, publishesVolumes } from './csi-protocol.ts';

/** Returns the adapter that calls the controllers of the engine's CSI plugins (`docker.csicontroller/1.0`). */
export const volumeControllers = (
  engine: () => Pick<EngineClient, 'json'>,
  dirs?: PluginDirs,
): VolumeControllers => ({
  async run(step, volumeRequest, scope) {
    const driver = volumeRequest.volume.spec.Driver.Name;
    const { socketPath } = await findPlugin(engine(), driver, 'csicontroller', scope, dirs);
    if (typeof socketPath !== 'string') throw new Error(`plugin ${driver} has no socket`);
    return withCsi(socketPath, scope, (plugin) => steps[step](plugin, volumeRequest, scope));
  },
});

type Step = (
  plugin: CsiPlugin,
  volumeRequest: VolumeRequest,
  scope: AbortSignal,
) => Promise<StepResult>;

interface CsiVolume {
  readonly volumeId?: string;
  readonly capacityBytes?: number;
  readonly volumeContext?: Labels;
  readonly accessibleTopology?: readonly { readonly segments?: Labels }[];
}

const create: Step = async (plugin, { volume: { spec }, secrets }, scope) => {
  // A plugin without a controller serves only volumes that already exist.
  if (!(await isController(plugin, scope))) return { info: { VolumeID: spec.Name } };
  const request = { ...createRequest(spec), secrets };
  const { volume = {} } = await plugin.call<{ readonly volume?: CsiVolume }>(
    'Controller',
    'CreateVolume',
    request,
    scope,
  );
  const { volumeId = '', capacityBytes, volumeContext, accessibleTopology = [] } = volume;
  if (volumeId === '') throw new Error('the plugin gave the volume no ID');
  return {
    info: {
      VolumeID: volumeId,
      ...(capacityBytes !== undefined && { CapacityBytes: capacityBytes }),
      ...(volumeContext && { VolumeContext: volumeContext }),
      ...(accessibleTopology.length > 0 && {
        AccessibleTopology: accessibleTopology.map(({ segments = {} }) => ({ Segments: segments })),
      }),
    },
  };
};

const csiTopologiesOf = (places: readonly Topology[] = []) =>
  places.map(({ Segments = {} }) => ({ segments: Segments }));

function createRequest(spec: VolumeSpec): object {
  const { Name, Driver, AccessMode, CapacityRange: range, AccessibilityRequirements: needs } = spec;
  return {
    name: Name,
    parameters: Driver.Options ?? {},
    volumeCapabilities: [capabilityOf(AccessMode)],
    ...(range && {
      capacityRange: { requiredBytes: range.RequiredBytes, limitBytes: range.LimitBytes },
    }),
    ...(needs && {
      accessibilityRequirements: {
        requisite: csiTopologiesOf(needs.Requisite),
        preferred: csiTopologiesOf(needs.Preferred),
      },
    }),
  };
}

const isController = (plugin: CsiPlugin, scope: AbortSignal): Promise<boolean> =>
  isCapable(plugin, ['Identity', 'GetPluginCapabilities'], hasController, scope);

/**
 * Reports whether the plugin attaches volumes to nodes. An error rejects instead of yielding false, so that a volume that is still attached
 * never counts as detached.
 */
const isPublisher = async (plugin: CsiPlugin, scope: AbortSignal): Promise<boolean> =>
  (await isController(plugin, scope)) &&
  isCapable(plugin, ['Controller', 'ControllerGetCapabilities'], publishesVolumes, scope);

const idOf = ({ volume }: VolumeRequest): string => volume.info?.VolumeID ?? '';

/**
 * The controller calls by name. `publish` attaches a volume to a node, and `unpublish` detaches it. A request's `node` is the plugin's
 * own ID for that node, or '' if the node does not have the plugin.
 */
const steps: Readonly<Record<Parameters<VolumeControllers['run']>[0], Step>> = {
  create,
  async remove(plugin, volumeRequest, scope) {
    if (volumeRequest.volume.info === undefined || !(await isController(plugin, scope))) return {};
    const request = { volumeId: idOf(volumeRequest), secrets: volumeRequest.secrets };
    await plugin.call('Controller', 'DeleteVolume', request, scope);
    return {};
  },
  async publish(plugin, volumeRequest, scope) {
    if (!(await isPublisher(plugin, scope))) return {};
    const { volume, secrets, node } = volumeRequest;
    if (node === '') throw new Error('the node has no plugin of this driver');
    const { publishContext } = await plugin.call<{ readonly publishContext?: Labels }>(
      'Controller',
      'ControllerPublishVolume',
      {
        volumeId: idOf(volumeRequest),
        nodeId: node,
        volumeCapability: capabilityOf(volume.spec.AccessMode),
        volumeContext: volume.info?.VolumeContext ?? {},
        secrets,
      },
      scope,
    );
    return publishContext === undefined ? {} : { context: publishContext };
  },
  async unpublish(plugin, volumeRequest, scope) {
    if (!(await isPublisher(plugin, scope))) return {};
    // In CSI, an empty node ID detaches the volume from all nodes. That is safe only if it is attached to no other node.
    if (volumeRequest.node === '' && volumeRequest.volume.publications.length > 1)
      throw new Error('the node had no plugin of this driver');
    const request = {
      volumeId: idOf(volumeRequest),
      nodeId: volumeRequest.node,
      secrets: volumeRequest.secrets,
    };
    await plugin.call('Controller', 'ControllerUnpublishVolume', request, scope);
    return {};
  },
};
