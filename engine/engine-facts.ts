import { readFile, statfs } from 'node:fs/promises';
import type { IncomingHttpHeaders } from 'node:http';
import { networkInterfaces } from 'node:os';
import { type ApiContainer, filtered, type ApiNetwork } from '../domain/model/docker-api.ts';
import { timeoutSignal } from '../lib/clock.ts';
import { EngineClient } from './engine-client.ts';
import type { InspectedContainer } from './engine-containers.ts';

/** Resolves with the engine's swarm state and the subnets of its networks. Rejects if the engine does not respond. */
export async function engineFacts(socketPath: string, signal: AbortSignal) {
  const [info, networks] = await Promise.all([
    get<{ Swarm?: { LocalNodeState?: string } }>(socketPath, '/info', signal),
    get<readonly ApiNetwork[]>(socketPath, '/networks', signal),
  ]);
  return {
    /** `LocalNodeState` of the engine's own swarm mode. */
    swarmState: info.Swarm?.LocalNodeState ?? 'inactive',
    subnets: networks.flatMap((n) => (n.IPAM?.Config ?? []).flatMap((c) => c.Subnet ?? [])),
  };
}
export type EngineFacts = Awaited<ReturnType<typeof engineFacts>>;

/** Resolves with the engine's data directory. */
export const engineRootDir = async (
  engine: Pick<EngineClient, 'json'>,
  scope?: AbortSignal,
): Promise<string> =>
  ((await engine.json('/info', scope)) as { readonly DockerRootDir: string }).DockerRootDir;

/** Resolves with the headers of the engine's response to a ping. */
export const pingHeaders = async (
  engine: EngineClient,
  signal: AbortSignal,
): Promise<IncomingHttpHeaders> =>
  (await engine.fetch({ method: 'HEAD', path: '/_ping', signal })).resume().headers;

/** Resolves with the oldest API version that the engine supports. Like a ping, the request itself has no version. */
export const oldestApiVersion = async (
  engine: EngineClient,
  signal: AbortSignal,
): Promise<unknown> =>
  ((await engine.forward('/version', signal)) as { readonly MinAPIVersion?: unknown })
    .MinAPIVersion;

/** Where this machine connects to a task: the container's address, and the source address, which is its network's gateway. */
export interface TaskPlace {
  readonly host: string;
  readonly localAddress?: string;
}

/** Resolves with the addresses for a connection to a local task. The source address is omitted unless this machine has the gateway. */
export async function taskPlace(socketPath: string, taskId: string): Promise<TaskPlace> {
  const signal = timeoutSignal(addressLimitMs);
  const container = await containerOf(socketPath, taskId, signal);
  const networks = Object.values(container?.NetworkSettings.Networks ?? {});
  const place = networks.find(({ IPAddress }) => IPAddress !== '');
  if (place === undefined) throw new Error(`the container of task ${taskId} has no address`);
  const { IPAM } = await get<ApiNetwork>(socketPath, `/networks/${place.NetworkID}`, signal);
  const gateway = IPAM?.Config?.[0]?.Gateway ?? '';
  const isGatewayLocal = Object.values(networkInterfaces())
    .flat()
    .some((one) => one?.address === gateway);
  return { host: place.IPAddress, ...(isGatewayLocal && { localAddress: gateway }) };
}
const addressLimitMs = 5_000;

async function containerOf(
  socketPath: string,
  taskId: string,
  signal: AbortSignal,
): Promise<ApiContainer | undefined> {
  const path = filtered('/containers/json', { label: [`com.docker.swarm.task.id=${taskId}`] });
  return (await get<readonly ApiContainer[]>(socketPath, path, signal))[0];
}

/** The network environment of a running container. */
export interface Sandbox {
  /** The network namespace and `resolv.conf`, as files of this machine. */
  readonly namespace: string;
  readonly resolvConf: string;
  /** The TCP ports that its image or its spec names. */
  readonly exposed: readonly number[];
}

/** Resolves with the network sandbox of one of this machine's tasks, or undefined if its container is not running. */
export async function taskSandbox(
  socketPath: string,
  taskId: string,
): Promise<Sandbox | undefined> {
  const signal = timeoutSignal(addressLimitMs);
  const container = await containerOf(socketPath, taskId, signal);
  if (container === undefined) return undefined;
  const path = `/containers/${container.Id}/json`;
  const found = await get<InspectedContainer>(socketPath, path, signal);
  const mount = found.Mounts.find(({ Destination }) => Destination === '/etc/resolv.conf');
  const exposed = Object.keys(found.Config.ExposedPorts ?? {}).flatMap(
    (port) => Number(/^(\d+)(\/tcp)?$/.exec(port)?.[1]) || [],
  );
  const resolvConf = mount?.Source ?? found.ResolvConfPath;
  if (found.NetworkSettings.SandboxKey === '') return undefined;
  return { namespace: await namespaceOf(found), resolvConf, exposed };
}

/** The type that `statfs` reports for a mounted namespace ("nsfs" in ASCII). */
const namespaceFileSystem = 0x6e_73_66_73;

/**
 * Returns the path of a container's network namespace. It falls back to /proc, because the engine's mounts do not reach the daemon's unit
 * if the root is not a shared mount, as in system containers.
 */
async function namespaceOf({ Id, State, NetworkSettings }: InspectedContainer): Promise<string> {
  const { SandboxKey: file } = NetworkSettings;
  const mounted = await statfs(file).catch(() => undefined);
  if (mounted?.type === namespaceFileSystem) return file;
  // the daemon may see other process IDs than the engine
  const groups = await readFile(`/proc/${State.Pid}/cgroup`, 'utf8').catch(() => '');
  return groups.includes(Id) ? `/proc/${State.Pid}/ns/net` : file;
}

function get<T>(socketPath: string, path: string, signal: AbortSignal): Promise<T> {
  const engine = new EngineClient(socketPath);
  return engine.json(path, signal).finally(() => engine.close()) as Promise<T>;
}
