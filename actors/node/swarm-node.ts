import { waitFor } from 'xstate';
import type { NodeLoad } from '../../bus/protocol.ts';
import type { SnapshotsRequest } from '../../bus/storage-bodies.ts';
import type { TunnelTarget } from '../../bus/tunnel-bodies.ts';
import { daemonFault } from '../../domain/common/errors.ts';
import type { PinnedImage } from '../../domain/orchestration/images/offer.ts';
import type { LocalState } from '../../domain/managers/membership/local-state.ts';
import type { LogStatus } from '../../domain/managers/membership/log-status.ts';
import type { InitRequest, JoinRequest } from '../../domain/managers/membership/requests.ts';
import type { AttachRequest } from '../../domain/orchestration/network/attachable.ts';
import { type RealUse, unknownUse } from '../../domain/orchestration/scheduler/real-use.ts';
import type { Applied } from '../../domain/store/changes.ts';
import type { NodePath } from '../../domain/volumes/discovery/directory-checks.ts';
import type { View } from '../../domain/store/view.ts';
import { ActorChild } from '../../supervisors/child.ts';
import { timeoutOn } from '../../lib/clock.ts';
import { reasonOf } from '../../supervisors/restart-policy.ts';
import type { Supervisor } from '../../supervisors/supervisor.ts';
import type { ContainerPlace } from '../agent/ports/networks.ts';
import { treeOf } from '../agent/tree-handler.ts';
import type { ByteStream } from '../byte-stream.ts';
import type { Reach } from '../mailboxes.ts';
import { isNoLeader, noLeader } from '../manager/faults.ts';
import { watchLoads } from '../manager/loads.ts';
import type { Manager } from '../manager/manager.ts';
import { ImageNames, type ResolvedImages } from '../manager/remote/image-names.ts';
import { findImage, nodesWithImages } from '../manager/remote/image-search.ts';
import {
  type ImagesOfNode,
  imagesOf,
  type PushOfNode,
  pruneImages,
  pushImage,
} from '../manager/remote/images.ts';
import { StackNode } from '../manager/remote/stacks.ts';
import {
  disksOf,
  inventoriesOf,
  locatePaths,
  snapshotsOn,
  volumeDevicesOf,
} from '../manager/remote/storage.ts';
import type { LogItem } from '../manager/remote/log-items.ts';
import { type LogReading, TaskLogs } from '../manager/remote/task-logs.ts';
import { type NodeTree, treesOf, treesOfClients } from '../manager/remote/trees.ts';
import { openTunnel } from '../manager/remote/tunnel.ts';
import { authorizeKeysOn } from '../manager/remote/keys.ts';
import { usageOn } from '../manager/remote/usage.ts';
import { packBackup } from '../manager/replica/backup.ts';
import { isManager } from './identity.ts';
import { renewalAddress } from './membership/certificate/renewal.machine.ts';
import type { MembershipChange } from './membership/changes.ts';
import {
  joinTimeoutMs,
  type MembershipEvent,
  type membershipMachine,
  provideMembership,
} from './membership/membership.machine.ts';
import { OwnIdentity } from './membership/own-identity.ts';
import {
  arrivalWarning,
  hasArrived,
  hasManagerFailed,
  type NodeStatus,
} from './membership/status.ts';
import { firstSessionMs, NodeSteps, startTimeoutMs } from './membership/steps.ts';
import { dockerTexts, leaveWarning } from './membership/swarm-texts.ts';
import { NodeParts } from './node-parts.ts';
import type { NodePorts } from './ports.ts';
import { reachOf } from './reach.ts';
import { probeTunnelOn, trafficModeOn } from '../manager/remote/encryption.ts';

// A node's "parts" are its agent and, on a manager, the manager and its nats-server. Membership changes (init, join, leave, unlock) go
// through a state machine, one at a time. The "session" is the agent's registration with the leader.

/** How long a request waits for a manager that does not run, ms: normally, and while the manager is restarting for a membership change. */
const managerTimeoutMs = { request: 5_000, changing: 30_000 } as const;
/** How long to wait for the node's session, ms. A node without a working engine gets none, but can still be a manager. */
const sessionTimeoutMs = 10_000;

interface Reply {
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: unknown) => void;
}

/** The facade through which the daemon's API uses the swarm: membership changes, commands, reads, and requests to other nodes. */
export class SwarmNode {
  readonly #ports: NodePorts;
  readonly #identity: OwnIdentity;
  readonly #parts: NodeParts;
  readonly #steps: NodeSteps;
  readonly #membership: ActorChild<typeof membershipMachine>;
  /** What is needed to send requests to actors on any node: the local actor registry, the bus and the clock. */
  readonly #reach: Reach;
  readonly #imageNames: ImageNames;
  readonly #logs: TaskLogs;
  readonly #listeners = new Set<(changes: readonly Applied[]) => void>();
  /** The callers that wait for a membership change, by the change's number. */
  readonly #replies = new Map<number, Reply>();
  #lastChangeId = 0;
  #startedAt = 0;

  /** `supervisor` is the daemon's own. The node's parts are its children while the node is in a swarm. */
  constructor(ports: NodePorts, supervisor: Supervisor) {
    this.#ports = ports;
    this.#identity = new OwnIdentity(ports.disk);
    const emit: (event: MembershipEvent) => void = (event) => this.#membership.actor.send(event);
    this.#parts = new NodeParts({
      ports,
      supervisor,
      own: this.#identity,
      emit,
      onChanges: (applied) => {
        for (const listener of this.#listeners) listener(applied);
      },
      untilSession: () => this.#untilSession(),
    });
    this.#steps = new NodeSteps({
      ports,
      own: this.#identity,
      parts: this.#parts,
      awaitManager: () => this.#awaitManager(),
      emit,
    });
    this.#membership = this.#newMembership();
    const { running } = this.#parts;
    this.#reach = reachOf(ports, running);
    this.#imageNames = new ImageNames(ports.clock);
    const { random, newId } = ports;
    const view = () => running.current?.view();
    this.#logs = new TaskLogs({ ...this.#reach, view, random, newId });
    this.watch((applied) => this.#logs.noteChanges(applied));
  }

  #newMembership(): ActorChild<typeof membershipMachine> {
    const { clock, registry, reportOf, fail } = this.#ports;
    const parts = this.#parts;
    const logic = provideMembership({
      steps: this.#steps,
      facts: () => ({
        identity: this.#identity.current,
        isLocked: this.#identity.isLocked,
        isConnected: parts.agent?.isConnected() === true,
        leaveWarning: leaveWarning(parts.running.current?.view(), this.#identity.current?.nodeId),
      }),
      report: ({ id = 0, result, error }) => {
        const reply = this.#replies.get(id);
        this.#replies.delete(id);
        if (error === undefined) reply?.resolve(result);
        else if (reply !== undefined) reply.reject(error);
        // No caller waits, so the node requested this change itself. The failure has left parts stopped, so the daemon must exit.
        else fail(error);
      },
    });
    return new ActorChild<typeof membershipMachine>(
      { id: 'membership', logic, input: () => undefined },
      { clock, report: reportOf('membership'), registry },
      // The machine exits only if an invariant is violated.
      (exit) => fail(reasonOf(exit)),
    );
  }

  /** Begins with the identity on the disk. Removes what an interrupted init has left. */
  start(): void {
    const { clock, disk, reportOf } = this.#ports;
    this.#startedAt = clock.now();
    disk.recover();
    this.#identity.load();
    this.#membership.start();
    this.#membership.actor.send({ type: 'begin' });
    const { current, isLocked } = this.#identity;
    if (current === undefined) disk.wipe();
    else if (isLocked) reportOf('membership')('locked', {}, 'warn');
    else this.#steps.resume(current);
  }

  get #status(): NodeStatus {
    return this.#membership.actor.getSnapshot().context.status;
  }
  #isInState(tag: 'joining' | 'replacing'): boolean {
    return this.#membership.actor.getSnapshot().hasTag(tag);
  }
  /** Waits until the node's status meets a condition. Rejects after the timeout. */
  async #untilStatus(isMet: (status: NodeStatus) => boolean, timeoutMs: number): Promise<void> {
    const signal = timeoutOn(this.#ports.clock, timeoutMs);
    await waitFor(this.#membership.actor, ({ context }) => isMet(context.status), { signal });
  }

  /** Returns this node's swarm status, as `docker info` shows it. */
  local(): LocalState {
    const { current, isLocked } = this.#identity;
    const { joining } = this.#steps;
    const status = this.#status;
    // This is called for every ping, so the fields that read files are lazy.
    const error = (): string =>
      isLocked ? dockerTexts.locked : (joining?.error ?? this.#warning(status));
    const remoteManagers = (): LocalState['remoteManagers'] =>
      joining?.request.remoteAddrs.map((addr) => ({ nodeId: '', addr })) ??
      this.#identity.managers();
    return {
      state: this.#state(status),
      encryptsNetworks: status.encryptsNetworks,
      ...(status.networkError !== '' && { networkError: status.networkError }),
      nodeId: current?.nodeId ?? '',
      nodeAddr: (current ?? joining?.addresses)?.advertiseHost ?? '',
      manager: !isLocked && current !== undefined && isManager(current),
      get error() {
        return error();
      },
      get remoteManagers() {
        return remoteManagers();
      },
    };
  }

  #state({ isArriving }: NodeStatus): LocalState['state'] {
    if (this.#identity.isLocked) return 'locked';
    if (this.#identity.current !== undefined) return isArriving ? 'pending' : 'active';
    return this.#isInState('joining') ? 'pending' : 'inactive';
  }

  /** Returns the most important warning for the user, or '' for none. */
  #warning(status: NodeStatus): string {
    const buses = () => this.#ports.disk.managers().map(({ bus }) => bus);
    return (
      this.#parts.blockedReason(status) ||
      status.joinError ||
      Object.values(status.failures)[0] ||
      this.#parts.certificateWarning() ||
      arrivalWarning(status, this.#parts.agent?.isConnected() === true, buses) ||
      this.#ports.hostWarning()
    );
  }

  /** Queues a membership change, and resolves when it is done. Changes are made one at a time. */
  #requestChange(change: MembershipChange): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const id = ++this.#lastChangeId;
      this.#replies.set(id, { resolve, reject });
      this.#membership.actor.send({ type: 'change', change, id });
    });
  }

  // Membership changes.

  async init(request: InitRequest): Promise<string> {
    const nodeId = String(await this.#requestChange({ kind: 'init', request }));
    // Wait for the session, as a script's next command may query this node's ports and images. A timeout is no failure: the swarm exists.
    await this.#untilStatus(({ hasSession }) => hasSession, firstSessionMs).catch(() => undefined);
    return nodeId;
  }
  async join(request: JoinRequest): Promise<void> {
    const deadline = this.#ports.clock.now() + joinTimeoutMs;
    await this.#requestChange({ kind: 'join', request });
    if (this.#identity.current === undefined) return;
    await this.#untilStatus(hasArrived, deadline - this.#ports.clock.now()).catch(() => {
      throw daemonFault('Unavailable', dockerTexts.joinTimeout, 'join-continues');
    });
  }
  /** Hands over leadership before the daemon exits. Resolves when another manager may lead. Never rejects. */
  async handOver(): Promise<void> {
    await this.#parts.running.current?.handOver(this.#parts.agent);
  }
  /** Closes the node's session before the machine stops its containers, so that they lose their traffic and are replaced. */
  readonly endSession = async (): Promise<void> => this.#parts.agent?.announceStop();
  async leave(force: boolean): Promise<void> {
    await this.#requestChange({ kind: 'leave', force });
  }
  async unlock(key: string): Promise<void> {
    await this.#requestChange({ kind: 'unlock', key });
  }
  async follow(): Promise<void> {
    await this.#requestChange({ kind: 'follow' });
  }

  // Commands and reads, which need this node's manager.

  async command(name: string, body: unknown): Promise<unknown> {
    return (await this.#withManager((manager) => manager.command(name, body))).result;
  }
  readonly read: Manager['read'] = (options) =>
    this.#withManager((manager) => manager.read(options));

  /** Returns this manager's own copy of the state without asking the leader, so it may be stale. */
  async lastState(): Promise<View> {
    const manager = await this.#awaitManager();
    // A manager that has just started may have a very stale state.
    if (!manager.hasHadQuorum()) throw noLeader();
    return manager.view();
  }

  /** Runs an operation on the running manager. If that manager stops before it has done anything, retries on the restarted manager. */
  async #withManager<T>(operation: (manager: Manager) => Promise<T>): Promise<T> {
    for (;;) {
      const manager = await this.#awaitManager();
      try {
        return await operation(manager);
      } catch (error) {
        const isSameManager = manager === this.#parts.running.current;
        const hasLeftSwarm = this.#identity.current === undefined;
        // Only a "no leader" error shows that nothing was done, so that a retry is safe.
        if (isSameManager || hasLeftSwarm || !isNoLeader(error)) throw error;
      }
    }
  }
  /** Attaches a standalone container to swarm networks, and returns the addresses and DNS settings assigned to it. */
  async attach(request: AttachRequest): Promise<ContainerPlace> {
    const shouldHaveAgent = this.#identity.current !== undefined && !this.#identity.isLocked;
    // After a restart, the API is served before the agent has connected.
    if (shouldHaveAgent && this.#parts.agent === undefined) await this.#untilSession();
    const { agent } = this.#parts;
    if (agent === undefined) throw daemonFault('Unavailable', dockerTexts.notInSwarm);
    return agent.attach(request);
  }
  leaderId(): string {
    return this.#parts.running.current?.leaderId() ?? '';
  }
  leaderClockOffsetMs(): number {
    return this.#parts.running.current?.leaderClockOffsetMs() ?? 0;
  }
  async logStatus(): Promise<LogStatus> {
    return (await this.#awaitManager()).logStatus();
  }
  backup(): Promise<Uint8Array> {
    return this.#withManager(async (manager) => {
      const cluster = (await manager.read()).cluster();
      if (cluster === undefined) throw daemonFault('Unavailable', dockerTexts.notInSwarm);
      const { generation } = manager;
      const at = this.#ports.wallNow();
      return packBackup({ clusterId: cluster.id, generation, at, ...manager.snapshot() });
    });
  }
  async leadLogFrom(nodeId: string): Promise<void> {
    await (await this.#awaitManager()).leadLogFrom(nodeId);
  }

  // Queries of actors, images, volumes and networks. Most are sent to other nodes over the manager's bus.

  readonly tree = (): NodeTree => {
    const { registry, clock } = this.#ports;
    return { nodeId: this.#identity.current?.nodeId ?? '', ...treeOf(registry, clock.now()) };
  };
  readonly trees = async (ids: readonly string[], clients: readonly string[] = []) => {
    await this.#awaitManager();
    const ofNodes = treesOf(this.#reach, ids, this.#ports.wallNow);
    return (await Promise.all([ofNodes, treesOfClients(this.#reach, clients)])).flat();
  };
  readonly images = async (nodeIds: readonly string[], only?: readonly string[]) => {
    await this.#awaitManager();
    return imagesOf(this.#reach.bus, nodeIds, only);
  };
  async pruneImages(nodeIds: readonly string[], isDry: boolean): Promise<readonly ImagesOfNode[]> {
    const manager = await this.#awaitManager();
    return pruneImages(this.#reach.bus, manager.view(), nodeIds, isDry);
  }
  async resolveLocalImages(image: string): Promise<ResolvedImages> {
    const manager = await this.#awaitManager();
    return this.#imageNames.resolve(manager.bus, nodesWithImages(manager.view()), image);
  }
  async pushImage(
    image: string,
    nodeIds: readonly string[],
    pins: readonly PinnedImage[],
  ): Promise<readonly PushOfNode[]> {
    const view = (await this.#awaitManager()).view();
    const found = await findImage(this.#reach, nodesWithImages(view), image, { pins });
    return pushImage(this.#reach.bus, view, image, found, nodeIds, pins);
  }
  readonly stackNode = (nodeId: string) => new StackNode(this.#reach.bus, nodeId);
  readonly volumeDevices = (view: View) => volumeDevicesOf(this.#reach.bus, view);
  readonly inventories = async (wanted?: readonly string[]) =>
    inventoriesOf(this.#reach.bus, await this.read(), wanted);
  readonly locate = (view: View, paths: readonly NodePath[]) =>
    locatePaths(this.#reach.bus, view, paths);
  readonly trafficMode = (nodeId: string) => trafficModeOn(this.#reach.bus, nodeId);
  readonly probeTunnel = (nodeId: string, peerIds: readonly string[]) =>
    probeTunnelOn(this.#reach.bus, nodeId, peerIds);
  readonly usageOn = (nodeId: string) => usageOn(this.#reach.bus, nodeId);
  readonly authorizeKeys = (nodeId: string, isDry: boolean) =>
    authorizeKeysOn(this.#reach.bus, nodeId, isDry);
  readonly disks = async () => disksOf(this.#reach.bus, await this.read());
  readonly snapshots = (id: string, request: SnapshotsRequest) =>
    snapshotsOn(this.#reach.bus, id, request);

  watch(listener: (changes: readonly Applied[]) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  watchLoad(listener: (nodeId: string, load: NodeLoad) => void): () => void {
    const { current } = this.#parts.running;
    return current === undefined
      ? () => undefined
      : watchLoads({ ...this.#ports, bus: current.bus }, listener);
  }
  /** Returns the IDs of this node's failed tasks whose containers are kept beyond the task history, for their logs. */
  keptTaskIds(): readonly string[] {
    return this.#parts.agent?.keptTaskIds() ?? [];
  }

  /** Returns the measured load of nodes and tasks. */
  realUse(): RealUse {
    return this.#parts.running.current?.realUse ?? unknownUse;
  }

  taskLogs(reading: LogReading): AsyncIterable<LogItem> {
    return this.#logs.read(reading);
  }

  tunnel(nodeId: string, to?: TunnelTarget): Promise<ByteStream> {
    return openTunnel({ ...this.#reach, newId: this.#ports.newId }, nodeId, to);
  }

  /** Renews the certificate now, if this node is in a swarm. */
  renew(): void {
    this.#ports.registry.send(renewalAddress, { type: 'renew' });
  }

  async #untilSession(): Promise<void> {
    await this.#untilStatus(({ hasSession }) => hasSession, sessionTimeoutMs).catch(
      () => undefined,
    );
  }

  /** Resolves with the manager as soon as it runs. Rejects with Docker's 503 texts outside a swarm, or if it does not come up. */
  #awaitManager(): Promise<Manager> {
    const { current, isLocked } = this.#identity;
    if (current === undefined)
      return Promise.reject(daemonFault('Unavailable', dockerTexts.notManager));
    if (isLocked) return Promise.reject(daemonFault('Unavailable', dockerTexts.locked));
    if (!isManager(current)) return Promise.reject(daemonFault('Unavailable', dockerTexts.worker));
    const blockedReason = this.#parts.blockedReason(this.#status);
    if (blockedReason !== '') return Promise.reject(daemonFault('Unavailable', blockedReason));
    const startLeftMs = this.#startedAt + startTimeoutMs - this.#ports.clock.now();
    return this.#parts.running.waitUntilSet(() => this.#managerWaitMs(startLeftMs));
  }

  /**
   * Returns how long a request waits for the manager.
   * @param startLeftMs how much longer the manager may take for its first start; negative once the daemon has run for a while
   */
  #managerWaitMs(startLeftMs: number): number {
    if (this.#isChanging()) return managerTimeoutMs.changing;
    if (hasManagerFailed(this.#status)) return managerTimeoutMs.request;
    return Math.max(managerTimeoutMs.request, startLeftMs);
  }

  /** Reports whether the manager's log membership is changing, or the node's parts are being replaced. */
  #isChanging(): boolean {
    const { founding, joining } = this.#identity.current ?? {};
    return (
      this.#isInState('replacing') ||
      this.#status.isMoving ||
      founding !== undefined ||
      joining !== undefined
    );
  }
}
