import type { View } from '../../domain/store/view.ts';
import { builtVersion } from '../../domain/common/version.ts';
import type { LocalState } from '../ports.ts';
import { clusterView, type ReadTlsInfo } from './cluster.ts';
import { omitEmptyField } from './meta.ts';

const twoManagersWarning = `WARNING: Running Swarm in a two-manager configuration. This configuration provides
         no fault tolerance, and poses a high risk to lose control over the cluster.
         Refer to https://docs.docker.com/engine/swarm/admin_guide/ to configure the
         Swarm for fault-tolerance.`;

/** Returns the value of the `Swarm` header (swarm-compat §1.1). */
export function swarmHeader({ state, manager }: LocalState): string {
  if (state !== 'active') return state;
  return manager ? 'active/manager' : 'active/worker';
}

/** Returns the `Swarm` field of /info (swarm-compat §2.10). `view` is the state or why it is unavailable, on active managers only. */
export function swarmInfo(
  local: LocalState,
  view: View | { readonly error: string } | undefined,
  readTlsInfo: ReadTlsInfo,
) {
  const failed = view !== undefined && 'error' in view;
  return {
    NodeID: local.nodeId,
    NodeAddr: local.nodeAddr,
    LocalNodeState: local.state,
    ControlAvailable: local.manager,
    Error: local.error === '' && failed ? view.error : local.error,
    ...(local.networkError !== undefined && { NetworkError: local.networkError }),
    RemoteManagers:
      local.remoteManagers.length === 0
        ? null
        : local.remoteManagers.map(({ nodeId, addr }) => ({ NodeID: nodeId, Addr: addr })),
    ...(view !== undefined && !failed && clusterPart(view, readTlsInfo)),
  };
}

function clusterPart(view: View, readTlsInfo: ReadTlsInfo) {
  const cluster = view.cluster();
  let managers = 0;
  for (const node of view.list('node')) if (node.manager !== undefined) managers += 1;
  return {
    ...omitEmptyField('Nodes', view.count('node')),
    ...omitEmptyField('Managers', managers),
    ...(cluster === undefined ? {} : { Cluster: clusterView(cluster, readTlsInfo) }),
    ...(managers === 2 ? { Warnings: [twoManagersWarning] } : {}),
  };
}

/** What the CLI lists under "Security Options". */
const encryption = 'name=encrypted-networks,by=wireguard';

const openWarning = (
  address: string,
): string => `WARNING: API is accessible on http://${address} without encryption.
         Access to the remote API is equivalent to root access on the host: give the
         daemon --tls-dir instead of --insecure-tcp.`;

/** Returns one of the engine's /info lists with items appended, or `{}` if there are none, so that the engine's own field stays. */
function extended(
  info: Readonly<Record<string, unknown>>,
  key: string,
  items: readonly string[],
): object {
  const before: unknown = info[key];
  return items.length === 0 ? {} : { [key]: [...(Array.isArray(before) ? before : []), ...items] };
}

/**
 * Merges natswarm's swarm info, version label and warnings into the engine's /info.
 * @param open addresses where the API is served without certificates
 */
export function mergeInfo(
  engine: unknown,
  swarm: ReturnType<typeof swarmInfo>,
  { encryptsNetworks }: Pick<LocalState, 'encryptsNetworks'> = {},
  open: readonly string[] = [],
  version = builtVersion,
): object {
  const engineFields = engine as Readonly<Record<string, unknown>>;
  const ofSwarm = 'Warnings' in swarm ? [twoManagersWarning] : [];
  return {
    ...engineFields,
    // The version is added as a label, because labels and warnings are the only free text that `docker info` prints.
    ...extended(engineFields, 'Labels', version === '' ? [] : [`natswarm.version=${version}`]),
    ...extended(engineFields, 'SecurityOptions', encryptsNetworks === true ? [encryption] : []),
    Swarm: swarm,
    ...extended(engineFields, 'Warnings', [...open.map(openWarning), ...ofSwarm]),
  };
}

/** The fields of `GET /info` that natswarm's commands read. */
export interface ApiInfo {
  readonly Name: string;
  readonly ServerVersion?: string;
  readonly LiveRestoreEnabled?: boolean;
  readonly Plugins?: { readonly Authorization?: readonly string[] | null };
  readonly ContainersRunning?: number;
  readonly Swarm: ReturnType<typeof swarmInfo>;
}
