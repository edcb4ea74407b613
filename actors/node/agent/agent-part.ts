import { imagesNotice, prefetchRequestFrom } from '../../../bus/image-bodies.ts';
import type { Bus } from '../../../bus/ports.ts';
import {
  isNewer,
  type MembershipNotice,
  membershipFrom,
  type NodeLoad,
} from '../../../bus/protocol.ts';
import { subjects } from '../../../bus/subjects.ts';
import type { ManagerAddress } from '../../../domain/managers/ca/membership.ts';
import { errorText } from '../../../domain/common/errors.ts';
import type { NodeDescription, NodeTls } from '../../../domain/model/objects.ts';
import type { NodeRole } from '../../../domain/model/spec.ts';
import { sumsByService } from '../../../domain/monitoring/usage/node-sums.ts';
import { aborted, tick } from '../../../lib/clock.ts';
import { readings } from '../../../lib/readings.ts';
import { background, type Report } from '../../../lib/report.ts';
import { asyncChild } from '../../../supervisors/run.ts';
import { Agent, type AgentOptions } from '../../agent/agent.ts';
import { ImageHandler } from '../../agent/image-handler.ts';
import type { Executor } from '../../agent/ports/executor.ts';
import type { FileStore } from '../../agent/ports/hooks.ts';
import type { NodeImages } from '../../agent/ports/images.ts';
import type { NodeNetplane } from '../../agent/ports/networks.ts';
import type { VolumeStorage } from '../../agent/ports/storage.ts';
import type { NodeVolumes } from '../../agent/ports/volumes.ts';
import { Prefetcher } from '../../agent/prefetcher.ts';
import { type Probe, ProbeHandler } from '../../agent/probe-handler.ts';
import { StorageHandler } from '../../agent/storage-handler.ts';
import { UsageMeter } from '../../agent/usage-meter.ts';
import { unmountVolume } from '../../agent/volume-handler.ts';
import { isManager, type NodeIdentity, type OwnAddresses } from '../identity.ts';
import { renewalAddress } from '../membership/certificate/renewal.machine.ts';
import type { MembershipEvent } from '../membership/membership.machine.ts';

// Runs the agent as a child of the daemon. `runAgent` connects to the bus, builds the `Agent` from the host's adapters, and subscribes to
// managers' requests. Beside the agent, it watches the machine's addresses and publishes the machine's load.

/** Interval between checks of the machine's addresses, ms: there is no event for their changes. */
const addressEveryMs = 5_000;

/** Interval between reports of the node's load, ms. */
const loadEveryMs = 10_000;

export interface AgentFiles {
  /** Stores the newest leader term that this node has seen, so that it can ignore deposed leaders. */
  readonly terms: AgentOptions['epochStore'];
  managers(): readonly ManagerAddress[];
  writeManagers(managers: readonly ManagerAddress[]): void;
  writeRoots(pem: string): void;
  certifiedRole(): NodeRole | undefined;
  tls(): NodeTls;
  /** Calls `listener` after each change of the certificate or the roots. Returns the function that unsubscribes. */
  onCertificates(listener: () => void): () => void;
}

/** A bus connection that fails over to another server when it is lost. */
export interface AgentBus extends Bus {
  /** Sets the servers (`host:port`) to choose from for the next connection. */
  setServers(servers: readonly string[]): void;
  close(): Promise<void>;
}

export interface AgentPorts {
  readonly files: AgentFiles;
  readonly executor: Executor;
  /** Returns the network data plane for a node ID. If absent, tasks can use only the engine's own networks. */
  readonly netplane?: (nodeId: string) => NodeNetplane;
  readonly fileStore?: FileStore;
  /** Creates the client of the CSI plugins. If absent, the node mounts no cluster volumes. */
  readonly volumes?: (report: Report) => NodeVolumes;
  readonly storage?: VolumeStorage;
  /** Creates the image exchange with other nodes. If absent, images come from registries only. */
  readonly images?: (identity: NodeIdentity, report: Report, scope: AbortSignal) => NodeImages;
  readonly connectTo?: AgentOptions['connect'];
  /** Sends HTTP requests from a task's network. If absent, updates cannot check URLs from this node. */
  readonly probe?: Probe;
  /** Connects to the bus, and resolves when one of these servers has accepted the node. Gives up when the scope is aborted. */
  connect(
    identity: NodeIdentity,
    servers: readonly string[],
    report: Report,
    scope: AbortSignal,
  ): Promise<AgentBus>;
  readonly ownServer: (identity: NodeIdentity) => string;
  /** Returns the node's new addresses if the present ones have become invalid, and otherwise undefined. */
  readonly movedAddresses: (before: OwnAddresses) => Promise<OwnAddresses | undefined>;
  /** Returns this machine's load. Absent where it is unknown. */
  readonly load?: () => Promise<NodeLoad>;
  /** Whether the node's metrics have the usage of its services. */
  readonly hasServiceMetrics?: boolean;
  readonly settings: Pick<
    AgentOptions,
    | 'engineGraceMs'
    | 'featureLevel'
    | 'isShuttingDown'
    | 'boot'
    | 'proxyHost'
    | 'publishedTask'
    | 'credentialStore'
  >;
}

export interface AgentPartOptions {
  readonly ports: AgentPorts;
  /** Returns the node's current identity. */
  readonly identity: () => NodeIdentity;
  readonly emit: (event: MembershipEvent) => void;
  /** Receives the agent that runs, and undefined when it has ended. */
  readonly onAgent: (agent: Agent | undefined) => void;
  readonly runtime: Required<
    Pick<AgentOptions, 'clock' | 'wallNow' | 'random' | 'newId' | 'registry'>
  >;
  readonly report: Report;
}

/** Another machine runs with this node's identity. */
export class ClonedNode extends Error {}

/** Runs the node's agent until `scope` ends. Rejects if the agent exceeds its restart limit, and with `ClonedNode` on a clone. */
export async function runAgent(options: AgentPartOptions, scope: AbortSignal): Promise<void> {
  const { ports, identity, emit, onAgent, runtime, report } = options;
  const { files, settings } = ports;
  const { nodeId } = identity();
  const netplane = ports.netplane?.(nodeId);
  const { clock, wallNow, random, newId, registry } = runtime;
  background(watchAddress(options, scope), report, 'address_not_known');
  // This starts before the connect, because containers and their networks must keep working without a manager.
  if (netplane !== undefined)
    background(netplane.maintain(clock, scope), report, 'networks_not_checked');
  const bus = await ports.connect(identity(), serversOf(ports, identity()), report, scope);
  const { promise: gaveUp, reject: giveUp } = Promise.withResolvers<never>();
  const images = ports.images?.(identity(), report, scope);
  const prefetcher = new Prefetcher({ executor: ports.executor, images, clock, scope });
  const { imageHandler, imageParts } = images
    ? shareImages(images, prefetcher, { bus, nodeId }, scope)
    : {};
  const volumes = ports.volumes?.(report);
  const storage = storageHandlerOf(options, scope);
  const agent = new Agent({
    clock,
    wallNow,
    random,
    newId,
    registry,
    ...settings,
    nodeId,
    bus,
    executor: ports.executor,
    describe: (signal) => describeNode(options, volumes, signal),
    epochStore: files.terms,
    ...(netplane !== undefined && { netplane, clients: netplane }),
    ...(ports.fileStore !== undefined && { fileStore: ports.fileStore }),
    ...(images !== undefined && { images, imageParts }),
    ...(volumes !== undefined && { volumes }),
    ...(ports.connectTo !== undefined && { connect: ports.connectTo }),
    ...(ports.probe !== undefined && { probe: ports.probe }),
    log: report,
    onSession: (session) =>
      emit({ type: 'part.status', status: { hasSession: session !== undefined } }),
    onEscalate: (reason) => giveUp(reason),
    onCloned: (reason) => giveUp(new ClonedNode(reason)),
  });
  onAgent(agent);
  const prober =
    ports.probe && new ProbeHandler(ports.probe, netplane, meterOf(options, agent, scope));
  background(publishLoad(ports, { bus, nodeId, clock }, scope), report, 'load_not_known');
  const handlers = { bus, nodeId, report, imageHandler, prober, volumes, storage, agent };
  const unsubscribes = [
    followMembership(options, { bus, nodeId }, agent),
    ...serveManagers(handlers, scope),
    // A CA rotation waits until the node's description shows the new certificate and roots.
    files.onCertificates(() => agent.refresh()),
  ];
  agent.start();
  try {
    await Promise.race([aborted(scope), gaveUp]);
  } finally {
    onAgent(undefined);
    emit({ type: 'part.status', status: { hasSession: false } });
    for (const end of unsubscribes) end?.();
    await agent.stop();
    await Promise.all([bus.close(), images?.close()]);
  }
}

/** Applies the leader's notices about the managers, the root certificates and this node's role. Returns the function that unsubscribes. */
function followMembership(
  options: AgentPartOptions,
  { bus, nodeId }: { readonly bus: AgentBus; readonly nodeId: string },
  agent: Agent,
): () => void {
  return bus.subscribe(subjects.node(nodeId, 'membership'), ({ body }) => {
    const notice = membershipFrom(body);
    if (notice === undefined) return;
    const isFromFormerLeader = isNewer(options.ports.files.terms.load(), notice);
    if (isFromFormerLeader) return;
    applyNotice(options, notice, bus);
    agent.setMembership(notice);
  });
}

interface RequestHandlers {
  readonly bus: Bus;
  readonly nodeId: string;
  readonly report: Report;
  readonly imageHandler: Pick<ImageHandler, 'handle'> | undefined;
  readonly prober: ProbeHandler | undefined;
  readonly volumes: NodeVolumes | undefined;
  readonly storage: StorageHandler;
  readonly agent: Pick<Agent, 'mayUseVolume'>;
}

/** Subscribes to the managers' requests that concern neither tasks nor the session. Returns the functions that unsubscribe. */
const serveManagers = (
  { bus, nodeId, report, imageHandler, prober, volumes, storage, agent }: RequestHandlers,
  scope: AbortSignal,
): readonly ((() => void) | undefined)[] => [
  // Without a subscriber, the manager's request fails at once.
  imageHandler &&
    bus.subscribe(subjects.node(nodeId, 'image'), (message) =>
      background(imageHandler.handle(message), report, 'image_not_offered'),
    ),
  prober &&
    bus.subscribe(subjects.node(nodeId, 'probe'), (message) =>
      background(prober.handle(message), report, 'address_not_checked'),
    ),
  bus.subscribe(subjects.node(nodeId, 'storage'), (message) =>
    background(storage.handle(message), report, 'storage_not_answered'),
  ),
  bus.subscribe(subjects.node(nodeId, 'volume'), (message) =>
    background(unmountVolume({ volumes, agent }, message, scope), report, 'volume_not_unmounted'),
  ),
];

/** Returns the request handler and the actors that serve this node's images to others while the agent runs. */
function shareImages(
  images: NodeImages,
  prefetcher: Prefetcher,
  { bus, nodeId }: Pick<RequestHandlers, 'bus' | 'nodeId'>,
  scope: AbortSignal,
): Pick<RequestHandlers, 'imageHandler'> & Pick<AgentOptions, 'imageParts'> {
  const notify = (): boolean => {
    bus.publish(subjects.agent(nodeId, 'image'), imagesNotice);
    return bus.isConnected();
  };
  const handler = new ImageHandler(images, scope, notify);
  const changed = (): void => handler.changed();
  bus.onConnection(changed);
  const imageParts = {
    'image-server': asyncChild((childScope) => images.serve(childScope)),
    'image-watcher': asyncChild((childScope) => images.watch(changed, childScope)),
  };
  const handle: ImageHandler['handle'] = (message) =>
    (prefetchRequestFrom(message.body) ? prefetcher : handler).handle(message);
  return { imageHandler: { handle }, imageParts };
}

function storageHandlerOf(
  { ports, identity, runtime: { clock } }: AgentPartOptions,
  scope: AbortSignal,
): StorageHandler {
  const control = ports.executor.predecessors;
  const predecessors = control && { nodeId: identity().nodeId, control };
  const { storage, files } = ports;
  return new StorageHandler({ storage, predecessors, clock, terms: files.terms, scope });
}

/** Returns the meter of the agent's tasks. It is idle between requests, unless the node's metrics need it. */
function meterOf(
  { ports, runtime: { clock }, report }: AgentPartOptions,
  agent: Agent,
  scope: AbortSignal,
): UsageMeter | undefined {
  const usage = ports.executor.usage?.bind(ports.executor);
  if (usage === undefined) return undefined;
  const meter = new UsageMeter({ clock, usage, tasks: () => agent.startedTasks(), scope });
  if (ports.hasServiceMetrics === true) {
    readings.serviceUsage.from(() => (scope.aborted ? [] : sumsByService(meter.latest())));
    background(meter.measureContinuously(), report, 'load_not_known');
  }
  return meter;
}

/** Publishes the machine's load periodically. It stops at the first failure to read the load, because that is permanent. */
async function publishLoad(
  { load }: Pick<AgentPorts, 'load'>,
  { bus, nodeId, clock }: Pick<AgentPartOptions['runtime'], 'clock'> & { bus: Bus; nodeId: string },
  scope: AbortSignal,
): Promise<void> {
  if (load === undefined) return;
  for (; !scope.aborted; await tick(clock, loadEveryMs, scope))
    bus.publish(subjects.agent(nodeId, 'load'), await load());
}

/** Checks the machine's addresses periodically. If they have changed, it requests a restart of the node's parts with the new ones. */
async function watchAddress(
  { ports, identity, emit, runtime, report }: AgentPartOptions,
  scope: AbortSignal,
): Promise<void> {
  for (; !scope.aborted; await tick(runtime.clock, addressEveryMs, scope)) {
    const addresses = await ports
      .movedAddresses(identity())
      .catch(reportTo(report, 'address_not_known'));
    if (addresses !== undefined && !scope.aborted)
      return emit({ type: 'change', change: { kind: 'move', addresses } });
  }
}

/** Returns an error handler that only logs a warning, because another check follows. */
const reportTo =
  (report: Report, event: string) =>
  (error: unknown): undefined => {
    report(event, { error: errorText(error) }, 'warn');
    return undefined;
  };

/** Stores the managers and root certificates from the leader's membership notice, and triggers a certificate renewal if one is needed. */
export function applyNotice(
  {
    ports,
    identity,
    runtime,
  }: {
    readonly ports: Pick<AgentPorts, 'files' | 'ownServer'>;
    readonly identity: () => NodeIdentity;
    readonly runtime: Pick<AgentPartOptions['runtime'], 'registry'>;
  },
  notice: MembershipNotice,
  bus: Pick<AgentBus, 'setServers'>,
): void {
  const { files } = ports;
  if (notice.managers.length > 0) {
    files.writeManagers(notice.managers);
    bus.setServers(serversOf(ports, identity()));
  }
  files.writeRoots(notice.roots);
  // The certificate is renewed after a promotion or demotion. It is also renewed on the leader's request, unless the issuer that the
  // leader names has already signed the certificate.
  const hasOtherRole = notice.role !== files.certifiedRole();
  if (hasOtherRole || (notice.renew && !isIssuerOf(notice.issuer, files.tls())))
    runtime.registry.send(renewalAddress, { type: 'renew' });
}

/** Returns the NATS servers for the agent. A manager that has joined the state log uses only its own server. Other nodes use all. */
function serversOf(
  { files, ownServer }: Pick<AgentPorts, 'files' | 'ownServer'>,
  identity: NodeIdentity,
): readonly string[] {
  const usesOwnServer = isManager(identity) && identity.joining === undefined;
  return usesOwnServer ? [ownServer(identity)] : files.managers().map(({ bus }) => bus);
}

const isIssuerOf = (issuer: MembershipNotice['issuer'], held: NodeTls): boolean =>
  issuer?.subject === held.issuerSubject && issuer.publicKey === held.issuerPublicKey;

/**
 * Returns the engine's description, extended by what only the node knows, such as its address and its certificate. Also emits the status
 * of the engine and of the networks.
 */
async function describeNode(
  { ports: { executor, files, netplane }, identity, emit }: AgentPartOptions,
  volumes: NodeVolumes | undefined,
  scope: AbortSignal,
): Promise<NodeDescription> {
  const description = await executor.describe(scope).catch((error: unknown) => {
    const engine = `this node's engine is not responding: ${String(error)}`;
    emit({ type: 'part.status', status: { engine } });
    throw error;
  });
  emit({ type: 'part.status', status: { engine: '' } });
  const { advertiseHost: addr, dataAddr, nodeId } = identity();
  const wireguardKey = await netplane?.(nodeId).encryptionKey();
  const faults = netplane?.(nodeId).faults();
  const networkError = faults?.networkError ?? '';
  emit({
    type: 'part.status',
    status: { encryptsNetworks: wireguardKey !== undefined, networkError },
  });
  const ranges = await netplane?.(nodeId).ranges();
  const sparedPorts = netplane?.(nodeId).sparedPorts() ?? [];
  const csi = (await volumes?.plugins(scope)) ?? [];
  return {
    ...description,
    addr,
    tls: files.tls(),
    ...(csi.length > 0 && { csi }),
    ...(dataAddr !== undefined && { dataAddr }),
    ...(wireguardKey !== undefined && { wireguardKey }),
    ...(ranges !== undefined && ranges.length > 0 && { ranges }),
    ...(sparedPorts.length > 0 && { sparedPorts }),
    ...faults,
  };
}
