import { join } from 'node:path';
import type { NodeVolumes } from '../../actors/agent/ports/volumes.ts';
import type { EngineClient } from '../../engine/engine-client.ts';
import { errorText } from '../../domain/common/errors.ts';
import { limits } from '../../domain/common/limits.ts';
import type { NodeCsiInfo } from '../../domain/model/csi.ts';
import type { Labels } from '../../domain/model/spec.ts';
import { within } from '../../lib/async.ts';
import { timeoutSignal } from '../../lib/clock.ts';
import type { Report } from '../../lib/report.ts';
import {
  type ManagedPlugin,
  managedPlugins,
  type PluginDirs,
} from '../../engine/plugins/engine-plugins.ts';
import { withCsi } from './csi.ts';

interface NodeInfo {
  readonly nodeId?: string;
  readonly maxVolumesPerNode?: number;
  readonly accessibleTopology?: { readonly segments?: Labels };
}

/** Returns a function that describes the node as its CSI plugins see it. */
export function pluginInfos(
  engine: Pick<EngineClient, 'json'>,
  report: Report,
  dirs: PluginDirs,
): NodeVolumes['plugins'] {
  /** Each plugin's last description of this node, by plugin ID. */
  const known = new Map<string, NodeCsiInfo>();
  /** Updates `known` for one plugin. It never rejects and waits only briefly, because the node's session needs the description. */
  const refresh = async (plugin: ManagedPlugin): Promise<void> => {
    const query = infoOf(plugin, dirs, timeoutSignal(limits.volumeStepMs)).then(
      (info) => {
        known.set(plugin.Id, info);
      },
      (error: unknown) =>
        report('csi_plugins_not_known', { plugin: plugin.Name, error: errorText(error) }),
    );
    await within(timeoutSignal(limits.csiInfoMs), query).catch(() => undefined);
  };
  return async (scope) => {
    try {
      const all = await managedPlugins(engine, scope);
      // the engine's filter leaves out plugins that are controllers, too
      const found = all.filter(
        ({ Enabled, Config }) =>
          Enabled && Config.Interface.Types?.includes('docker.csinode/1.0') === true,
      );
      await Promise.all(found.map((plugin) => refresh(plugin)));
      return found.flatMap(({ Id }) => known.get(Id) ?? []);
    } catch (error) {
      report('csi_plugins_not_known', { error: errorText(error) });
      return [];
    }
  };
}

export const pluginSocketOf = ({ Id, Config }: ManagedPlugin, dirs: PluginDirs): string =>
  join(dirs.sockets, Id, Config.Interface.Socket);

async function infoOf(
  plugin: ManagedPlugin,
  dirs: PluginDirs,
  scope: AbortSignal,
): Promise<NodeCsiInfo> {
  const info = await withCsi(pluginSocketOf(plugin, dirs), scope, (csi) =>
    csi.call<NodeInfo>('Node', 'NodeGetInfo', {}, scope),
  );
  const { nodeId = '', maxVolumesPerNode = 0, accessibleTopology } = info;
  return {
    PluginName: plugin.Name,
    NodeID: nodeId,
    ...(maxVolumesPerNode > 0 && { MaxVolumesPerNode: maxVolumesPerNode }),
    ...(accessibleTopology && {
      AccessibleTopology: { Segments: accessibleTopology.segments ?? {} },
    }),
  };
}
