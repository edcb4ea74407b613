import type { VolumeAccessMode } from '../../domain/model/volume.ts';
import type { CsiPlugin } from './csi-client.ts';
import type { CsiService } from './csi-protocol.ts';

/** Connects to a CSI plugin, checks that it is ready, and runs `work` with it. gRPC is loaded only on first use. */
export async function withCsi<T>(
  socketPath: string,
  scope: AbortSignal,
  work: (plugin: CsiPlugin) => Promise<T>,
): Promise<T> {
  const { connectCsi } = await import('./csi-client.ts');
  const plugin = connectCsi(socketPath);
  try {
    const { ready } = await plugin.call<{ readonly ready?: { readonly value?: boolean } }>(
      'Identity',
      'Probe',
      {},
      scope,
    );
    if (ready !== undefined && ready.value !== true) throw new Error('plugin not ready');
    return await work(plugin);
  } finally {
    plugin.close();
  }
}

interface Capabilities {
  readonly capabilities?: readonly { readonly kind?: { readonly type?: number } }[];
}

/** Reports whether a service of the plugin has a capability, given by its enum value. */
export async function isCapable(
  plugin: CsiPlugin,
  [service, method]: readonly [CsiService, string],
  wanted: number,
  scope: AbortSignal,
): Promise<boolean> {
  const { capabilities = [] } = await plugin.call<Capabilities>(service, method, {}, scope);
  return capabilities.some(({ kind }) => kind?.type === wanted);
}

/** Swarm's access modes as CSI's numbers: by scope, then by sharing. */
const modes = {
  single: { none: 1, readonly: 2, onewriter: 1, all: 1 },
  multi: { none: 0, readonly: 3, onewriter: 4, all: 5 },
} as const;

export const capabilityOf = ({ Scope, Sharing, MountVolume }: VolumeAccessMode) => ({
  accessMode: { mode: modes[Scope][Sharing] },
  ...(MountVolume === undefined
    ? { block: {} }
    : { mount: { fsType: MountVolume.FsType ?? '', mountFlags: MountVolume.MountFlags ?? [] } }),
});
