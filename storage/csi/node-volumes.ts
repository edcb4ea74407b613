import { join, relative } from 'node:path';
import type { StoredList } from '../../actors/agent/ports/agent.ts';
import { abortedError, EngineError } from '../../actors/agent/ports/executor.ts';
import type { MountedVolume, NodeVolumes } from '../../actors/agent/ports/volumes.ts';
import type { NodeVolume } from '../../domain/orchestration/sessions/node-volume.ts';
import { errorText } from '../../domain/common/errors.ts';
import { limits } from '../../domain/common/limits.ts';
import { driverErrorText } from '../../domain/monitoring/redaction/errors.ts';
import type { EngineClient } from '../../engine/engine-client.ts';
import { listContainers } from '../../engine/engine-containers.ts';
import { engineRootDir } from '../../engine/engine-facts.ts';
import {
  type ManagedPlugin,
  managedPlugin,
  type PluginDirs,
  pluginDirs,
} from '../../engine/plugins/engine-plugins.ts';
import { KeyedQueue, within } from '../../lib/async.ts';
import { timeoutSignal } from '../../lib/clock.ts';
import type { Report } from '../../lib/report.ts';
import { firstToEnd } from '../../lib/scopes.ts';
import { capabilityOf, isCapable, withCsi } from './csi.ts';
import type { CsiPlugin } from './csi-client.ts';
import { stagesVolumes } from './csi-protocol.ts';
import { pluginInfos, pluginSocketOf } from './plugin-infos.ts';

/** The directories in a plugin's root file system where Docker stages and publishes volumes. */
const places = { staged: '/data/staged', published: '/data/published' } as const;

/** What mounting needs: the engine, the persisted list of mounted volumes, and the directories in which plugin sockets are found. */
interface Mounting {
  readonly engine: Pick<EngineClient, 'json' | 'send'>;
  readonly mounted: StoredList<MountedVolume>;
  readonly dirs: PluginDirs;
}

/** Returns functions that mount and unmount volumes. The caller must serialize the calls for each volume. */
function mounts({ engine, mounted, dirs }: Mounting) {
  // Runs `work` on a connection to the volume's plugin. Errors are reworded so that they reveal no options or secrets.
  const call = async <T>(
    { driver, volumeContext, secrets }: MountedVolume & Partial<NodeVolume>,
    scope: AbortSignal,
    work: (csi: CsiPlugin, plugin: ManagedPlugin) => Promise<T>,
  ): Promise<T> => {
    try {
      const plugin = await managedPlugin(engine, driver, scope);
      if (plugin?.Enabled !== true) throw new Error('it is not installed and enabled');
      return await withCsi(pluginSocketOf(plugin, dirs), scope, (csi) => work(csi, plugin));
    } catch (error) {
      // The context is redacted like driver options, because plugins copy the volume's options into the context.
      const cause = driverErrorText(error, { driver_opts: volumeContext, secrets });
      throw new EngineError(`volume plugin ${driver}: ${cause}`, false);
    }
  };
  const supportsStaging = (csi: CsiPlugin, scope: AbortSignal): Promise<boolean> =>
    isCapable(csi, ['Node', 'NodeGetCapabilities'], stagesVolumes, scope);
  // Stages the volume if the plugin supports staging, publishes it, and resolves with the host path for the container's bind mount.
  const mount = (volume: NodeVolume, scope: AbortSignal): Promise<string> =>
    call(volume, scope, async (csi, plugin) => {
      const { id, volumeId, driver, secrets, volumeContext = {}, publishContext = {} } = volume;
      // The mount is recorded first, because the call may take effect although its response is lost.
      const others = mounted.read().filter((one) => one.id !== id);
      mounted.write([...others, { id, volumeId, driver }]);
      const volumeCapability = capabilityOf(volume.accessMode);
      const shared = { volumeId, volumeCapability, volumeContext, publishContext, secrets };
      const stagingTargetPath = (await supportsStaging(csi, scope)) ? join(places.staged, id) : '';
      if (stagingTargetPath !== '')
        await csi.call('Node', 'NodeStageVolume', { ...shared, stagingTargetPath }, scope);
      const targetPath = join(places.published, id);
      const request = { ...shared, stagingTargetPath, targetPath };
      await csi.call('Node', 'NodePublishVolume', request, scope);
      return hostPathOf(plugin, targetPath, await engineRootDir(engine, scope));
    });
  const unmount = (volume: MountedVolume, scope: AbortSignal): Promise<void> =>
    call(volume, scope, async (csi, plugin) => {
      const { id, volumeId } = volume;
      const targetPath = join(places.published, id);
      const path = hostPathOf(plugin, targetPath, await engineRootDir(engine, scope));
      // After an outage of this node, the container of a task that the managers have given up may still be running.
      if (await isMounted(engine, path, scope)) throw new Error('a container still uses it');
      await csi.call('Node', 'NodeUnpublishVolume', { volumeId, targetPath }, scope);
      if (await supportsStaging(csi, scope)) {
        const stagingTargetPath = join(places.staged, id);
        await csi.call('Node', 'NodeUnstageVolume', { volumeId, stagingTargetPath }, scope);
      }
      mounted.write(mounted.read().filter((one) => one.id !== id));
    });
  return { mount, unmount };
}

/** Returns the adapter that mounts volumes through the engine's CSI node plugins (`docker.csinode/1.0`). */
export function nodeVolumes(
  engine: Pick<EngineClient, 'json' | 'send'>,
  report: Report,
  mounted: StoredList<MountedVolume>,
  dirs: PluginDirs = pluginDirs,
): NodeVolumes {
  const { mount, unmount } = mounts({ engine, mounted, dirs });
  // CSI allows one call at a time for each volume
  const calls = new KeyedQueue();
  const unmounts = new Map<string, Promise<void>>();
  return {
    plugins: pluginInfos(engine, report, dirs),
    mount(volume, task) {
      // A mount that has begun runs to its end even if its task is aborted, so that no later call for the volume overtakes it.
      const mountPath = calls.run(volume.id, async () => {
        if (task.aborted) throw abortedError();
        return mount(volume, timeoutSignal(limits.volumeMountMs));
      });
      return within(task, mountPath, abortedError);
    },
    async unmountAll(scope) {
      const failed: Record<string, string> = {};
      const one = (volume: MountedVolume): Promise<void> =>
        within(
          scope,
          calls.run(volume.id, () => unmount(volume, scope)),
        ).catch((error: unknown) => {
          failed[volume.id] = errorText(error);
        });
      await Promise.all(mounted.read().map(one));
      return failed;
    },
    unmount(volume, scope) {
      // The leader repeats its request while a slow plugin is still working. A repeated request joins the running unmount.
      const begun = unmounts.get(volume.id);
      if (begun !== undefined) return begun;
      const limit = firstToEnd([scope, timeoutSignal(limits.volumeMountMs)]);
      const ended = calls
        .run(volume.id, () => unmount(volume, limit))
        .finally(() => unmounts.delete(volume.id));
      unmounts.set(volume.id, ended);
      return ended;
    },
  };
}

async function isMounted(
  engine: Pick<EngineClient, 'json' | 'send'>,
  path: string,
  scope: AbortSignal,
): Promise<boolean> {
  const running = await listContainers(engine, {}, scope);
  return running.some(({ Mounts }) => Mounts?.some(({ Source }) => Source === path));
}

/** Translates a path in the plugin's root file system to a host path, through the propagated mount if that contains it. */
function hostPathOf({ Id, Config }: ManagedPlugin, path: string, root: string): string {
  const { PropagatedMount: shared = '' } = Config;
  const pluginDir = join(root, 'plugins', Id);
  return shared !== '' && path.startsWith(shared)
    ? join(pluginDir, 'propagated-mount', relative(shared, path))
    : join(pluginDir, 'rootfs', path);
}
