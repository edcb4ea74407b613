import { fromCallback } from 'xstate';
import type { Unsubscribe } from '../../bus/ports.ts';
import type { Assign, LeaderTerm } from '../../bus/protocol.ts';
import type { EngineProblem } from '../../domain/orchestration/sessions/engine-status.ts';
import type { Membership } from '../../domain/managers/ca/membership.ts';
import { daemonFault } from '../../domain/common/errors.ts';
import { newestLevel } from '../../domain/store/format/levels.ts';
import type { Task } from '../../domain/model/objects.ts';
import type { AttachRequest } from '../../domain/orchestration/network/attachable.ts';
import type { TaskState } from '../../domain/common/task-state.ts';
import { pause, timeoutOn } from '../../lib/clock.ts';
import type { Registry } from '../../supervisors/registry.ts';
import { readings } from '../../lib/readings.ts';
import { asyncChild } from '../../supervisors/run.ts';
import type { Runtime } from '../../lib/runtime.ts';
import { inScope } from '../../lib/scopes.ts';
import { Supervisor } from '../../supervisors/supervisor.ts';
import { childSpecsOf, jointRestarts, type Part, trees } from '../../supervisors/trees.ts';
import { receive } from '../mailboxes.ts';
import { engineLogic } from './engine.machine.ts';
import { feedHandlerLogic } from './feed-handler.ts';
import { CredentialsHook } from './hooks/credentials.ts';
import { LocalNetworksHook } from './hooks/local-networks.ts';
import { ProxyHook } from './hooks/proxy.ts';
import { ForwardsHook } from './hooks/forwards.ts';
import { SocketsHook } from './hooks/sockets.ts';
import { type HookPorts, TaskHooks, taskHooks } from './hooks/task-hooks.ts';
import { logHandler } from './log-handler.ts';
import { NetworkTables } from './network-tables.ts';
import type { UplinkPorts } from './ports/agent.ts';
import type { Executor } from './ports/executor.ts';
import type { CredentialStore } from './ports/hooks.ts';
import type { ContainerPlace, ServiceClients } from './ports/networks.ts';
import type { PublishedTask } from './ports/forwards.ts';
import type { ProxyHost } from './ports/proxy.ts';
import { Reporter } from './reporter.ts';
import { sessionLogic } from './session.machine.ts';
import { shortErrorText } from './task-status.ts';
import { type LeaderTermStore, TermGate } from './term-gate.ts';
import { treeHandlerLogic } from './tree-handler.ts';
import type { Probe } from './probe-handler.ts';
import { type Connect, tunnelHandler } from './tunnel-handler.ts';
import { notifyLeave, notifyStop, requestAttachment } from './uplink.ts';
import { reportUsage } from './usage.ts';
import { Worker } from './worker.ts';

export interface AgentOptions
  extends UplinkPorts,
    Pick<Runtime, 'wallNow' | 'newId'>,
    Pick<HookPorts, 'fileStore' | 'images' | 'netplane' | 'volumes'> {
  readonly executor: Executor;
  /** Returns the node's description. Defaults to the engine's description. */
  readonly describe?: Executor['describe'];
  readonly epochStore: LeaderTermStore;
  /** How long this node's containers are assumed to keep running while the engine is unavailable, ms. */
  readonly engineGraceMs: number;
  /** Reports whether the machine is shutting down, which also stops its containers. */
  readonly isShuttingDown?: () => Promise<boolean>;
  /** The highest feature level that this node supports; by default the newest one. */
  readonly featureLevel?: number;
  /** Receives the ID of each session that a leader accepts, and undefined when it ends. */
  readonly onSession?: (session: string | undefined) => void;
  /** Identifies this machine until it reboots. */
  readonly boot?: string;
  /** Called when another machine runs with this node's identity. The caller must then stop the agent. */
  readonly onCloned?: (reason: string) => void;
  /** Receives every newer leader term that the node obeys. */
  readonly onLeaderTerm?: (epoch: LeaderTerm) => void;
  readonly registry: Registry;
  /** Connects to the engine or to a task's port. If absent, managers' clients cannot reach this node's containers. */
  readonly connect?: Connect;
  /** Sends an HTTP request to a task. If absent, this node reports no custom metrics for autoscaling. */
  readonly probe?: Probe;
  /** Counts the connections to services. If absent, this node reports none for autoscaling. */
  readonly clients?: ServiceClients;
  /** The actors that serve and watch this node's images. If absent, other nodes cannot fetch images from this one. */
  readonly imageParts?: Readonly<Record<'image-server' | 'image-watcher', Part>> | undefined;
  /** Loads the HTTPS proxy's adapter. Called when the node gets a proxy task or a task with routes. */
  readonly proxyHost?: (() => Promise<ProxyHost>) | undefined;
  readonly publishedTask?: (taskId: string) => PublishedTask;
  /** Stores the tasks' bus credentials. If absent, tasks get none. */
  readonly credentialStore?: CredentialStore | undefined;
  /** Called when the supervisor exceeds its restart limit. The agent's actors have exited, and the containers keep running. */
  readonly onEscalate?: (reason: unknown) => void;
}

/** Timeouts when the node leaves the swarm, ms: to stop all containers, to remove them by force, and to unmount volumes. */
const leaveStopLimitMs = 15_000;
const leaveForceLimitMs = 15_000;
const leaveUnmountLimitMs = 15_000;

/** The agent's part `tasks`: applies assignments in order. */
const workerLogic = fromCallback<{ readonly type: 'assign'; readonly assign: Assign }, Worker>(
  ({ input: worker, receive }) => receive(({ assign }) => worker.apply(assign)),
);

/**
 * A node's agent. It runs the containers of assigned tasks, with or without a leader. This class builds the agent's "parts", which are
 * supervised child actors, and connects them. The main ones are:
 * - `session` registers with the leader, and passes its assignments to `tasks`.
 * - `tasks` is the `Worker`, which runs the containers. Their statuses go back to the leader through the `Reporter`.
 * - `engine` pings the Docker Engine, and tells `session` about outages.
 * - `netplane` receives the network tables, from which the host's networking is configured.
 *
 * A "hook" adds a feature to the steps of a task, such as bus credentials. The hooks are fields here, so they survive restarts of parts.
 * The agent ends in one of two ways: `stop` leaves the containers running, and `removeAll` removes them.
 */
export class Agent {
  readonly #options: AgentOptions;
  readonly #gate: TermGate;
  /** Outlives sessions and the worker, so that no status is lost when an actor restarts. */
  readonly #reporter: Reporter;
  readonly #supervisor: Supervisor;
  readonly #mailboxes: Unsubscribe[] = [];
  /** The worker of the part `tasks`. Each restart of that part replaces it. */
  #worker: Worker | undefined;
  /** Set by the first `announceStop`, so that the leader is notified only once. */
  #stopAnnounced: Promise<void> | undefined;
  /** Why the engine is unavailable, or undefined while it responds. */
  #engineError: string | undefined;
  #hasSession = false;
  #tables: NetworkTables | undefined;
  readonly #localNetworks: LocalNetworksHook | undefined;
  readonly #proxy: ProxyHook | undefined;
  readonly #forwards: ForwardsHook | undefined;
  readonly #sockets: SocketsHook | undefined;
  readonly #credentials: CredentialsHook | undefined;
  /** IDs of the networks whose tables (their nodes and tasks) have been passed to the netplane, which configures the host's networking. */
  readonly #appliedNetworkIds: Set<string>;

  constructor(options: AgentOptions) {
    const { nodeId, clock, random, log, epochStore, registry, credentialStore } = options;
    const { localNetworks } = options.executor;
    this.#options = options;
    this.#localNetworks = localNetworks && new LocalNetworksHook(options, localNetworks);
    this.#proxy = options.proxyHost && new ProxyHook(options, options.proxyHost);
    this.#sockets = this.#proxy && new SocketsHook(options, this.#proxy.host.bind(this.#proxy));
    this.#forwards = options.publishedTask && new ForwardsHook(options, options.publishedTask);
    this.#credentials =
      credentialStore && new CredentialsHook({ ...options, note: this.#note }, credentialStore);
    this.#appliedNetworkIds = new Set(options.netplane?.networks());
    this.#gate = new TermGate(epochStore, log, (epoch) => options.onLeaderTerm?.(epoch));
    this.#reporter = new Reporter(options);
    readings.statusesQueued.from(() => this.#reporter.pending);
    const onEscalate = (reason: unknown): void => options.onEscalate?.(reason);
    this.#supervisor = new Supervisor({
      clock,
      report: log,
      address: `agent/${nodeId}`,
      registry,
      restarts: jointRestarts(trees.agent.flags, random, onEscalate),
    });
  }

  start(): void {
    const parts = childSpecsOf(trees.agent, {
      ...this.#options.imageParts,
      session: scopedPart((scope) => this.#sessionLogic(scope)),
      engine: scopedPart((scope) => this.#engineLogic(scope)),
      'subnet-watcher': this.#subnetsPart(),
      netplane: this.#netplanePart(),
      tasks: this.#tasksPart(),
      logs: { logic: feedHandlerLogic, input: (scope) => logHandler({ ...this.#options, scope }) },
      tunnels: this.#tunnelsPart(),
      tree: { logic: treeHandlerLogic, input: () => this.#options },
      usage: this.#usagePart(),
      proxy: this.#proxy && asyncChild(this.#proxy.run.bind(this.#proxy)),
    });
    this.#supervisor.startAll(parts);
    for (const part of ['logs', 'tunnels', 'tree'])
      this.#mailboxes.push(receive(this.#options, `agent/${this.#options.nodeId}/${part}`, part));
  }

  /** Stops the agent and notifies the leader. Containers keep running, and this node's next agent adopts them. */
  async stop(): Promise<void> {
    await this.announceStop();
    await this.#stopParts();
  }

  /** Closes the session and notifies the leader, at most once. The tasks are not affected. The caller must call `stop` afterwards. */
  announceStop(): Promise<void> {
    this.#stopAnnounced ??= this.#announceStop();
    return this.#stopAnnounced;
  }

  async #announceStop(): Promise<void> {
    await this.#supervisor.stop('session'); // no heartbeat or hello follows
    if (this.#options.bus.isConnected() && (await this.#isExpectedBack()))
      await notifyStop(this.#options);
  }

  /** Reports whether the leader should expect this node back. Returns false during a machine shutdown, which stops the containers. */
  async #isExpectedBack(): Promise<boolean> {
    const { isShuttingDown, log } = this.#options;
    try {
      return (await isShuttingDown?.()) !== true;
    } catch (error) {
      log('shutdown_not_known', { error: shortErrorText(error) });
      return true;
    }
  }

  async #stopParts(): Promise<void> {
    for (const close of this.#mailboxes.splice(0)) close();
    this.#forwards?.close();
    for (const part of [this.#reporter, this.#proxy, this.#sockets, this.#credentials])
      part?.close();
    await this.#supervisor.stopAll();
  }

  /**
   * Cleans up a node that leaves the swarm. The leader replaces its tasks at once. All their containers are removed, by force if
   * necessary, and their volumes are unmounted.
   */
  async removeAll(): Promise<void> {
    const { clock } = this.#options;
    await this.#supervisor.stop('session'); // no assignment or heartbeat follows
    const leaveNotice = notifyLeave(this.#options);
    const stopped = new AbortController();
    await Promise.race([this.#worker?.dropAll(), pause(clock, leaveStopLimitMs, stopped.signal)]);
    stopped.abort();
    await leaveNotice;
    await this.#stopParts();
    await removeContainers(this.#options);
    await this.#unmountVolumes();
  }

  /** Unmounts all cluster volumes, so that their storage is not detached while it still has data to write. */
  async #unmountVolumes(): Promise<void> {
    const { clock, log, volumes } = this.#options;
    const failed = (await volumes?.unmountAll(timeoutOn(clock, leaveUnmountLimitMs))) ?? {};
    for (const [volume, error] of Object.entries(failed))
      log('volume_not_unmounted', { volume, error }, 'warn');
  }

  tasks(): readonly { readonly id: string; readonly state: TaskState }[] {
    return this.#worker?.tasks() ?? [];
  }

  startedTasks(): readonly Task[] {
    return this.#worker?.started() ?? [];
  }

  /** Returns the IDs of the failed tasks whose containers are kept only for their logs. */
  keptTaskIds(): readonly string[] {
    return this.#worker?.keptTaskIds() ?? [];
  }

  mayUseVolume(id: string): boolean {
    return this.#worker?.mayUseVolume(id) ?? true;
  }

  /** Attaches a container that is not a task to the cluster's networks. Rejects with a `Fault`. */
  async attach(request: AttachRequest): Promise<ContainerPlace> {
    const { netplane } = this.#options;
    if (netplane === undefined)
      throw daemonFault('FailedPrecondition', 'swarm networking is not available on this node');
    const makeLocal = async (task: Task, scope: AbortSignal): Promise<readonly string[]> =>
      (await this.#localNetworks?.make(task, scope)) ?? [];
    return requestAttachment(this.#options, netplane, makeLocal, request);
  }

  isConnected(): boolean {
    return this.#options.bus.isConnected();
  }

  /**
   * Opens a new session if the node's description has changed, because only a session's first request, the "hello", carries the
   * description. Tasks keep running.
   */
  refresh(): void {
    this.#supervisor.send('session', { type: 'refresh' });
  }

  /** Passes on the root CA certificates and the managers' addresses. A change renews the tasks' bus credentials. */
  setMembership(membership: Membership): void {
    this.#credentials?.setMembership(membership);
  }

  /** Reports what a task is waiting for. The text goes into `err`, the only field that the docker CLI lists, even without a failure. */
  readonly #note = (taskId: string, err: string, reason?: 'build-missing'): void => {
    const at = this.#options.wallNow();
    this.#reporter.note(taskId, {
      state: 'preparing',
      at,
      message: 'preparing',
      err,
      ...(reason && { reason }),
    });
  };

  #sessionLogic(scope: () => AbortSignal): Part['logic'] {
    const { executor, onSession, describe = (signal) => executor.describe(signal) } = this.#options;
    return sessionLogic({
      ...this.#options,
      scope,
      onCloned: (reason) => {
        // A clone sends no stop notice, because the leader would attribute it to the original node.
        this.#stopAnnounced = Promise.resolve();
        this.#options.onCloned?.(reason);
      },
      gate: this.#gate,
      featureLevel: this.#options.featureLevel ?? newestLevel,
      templates: (generation) => this.#worker?.templates(generation) ?? [],
      describe,
      engine: () => this.#engineProblem(),
      onAssign: (assign) => this.#supervisor.send('tasks', { type: 'assign', assign }),
      onSession: (session, heartbeatMs) => {
        this.#hasSession = session !== undefined;
        this.#reporter.setSession(this.#hasSession, heartbeatMs);
        this.#tables?.setSession(this.#hasSession);
        onSession?.(session);
      },
    });
  }

  #engineProblem(): EngineProblem | undefined {
    const error = this.#engineError;
    return error === undefined ? undefined : { error, graceMs: this.#options.engineGraceMs };
  }

  #engineLogic(scope: () => AbortSignal): Part['logic'] {
    const { executor, log } = this.#options;
    return engineLogic({
      check: (signal) => inScope([signal, scope()], (own) => executor.check(own)),
      onState: (error) => {
        if (error === this.#engineError) return;
        this.#engineError = error;
        if (error === undefined) log('engine_back', {});
        else log('engine_lost', { error }, 'warn');
        this.#supervisor.send('session', { type: 'engine' });
      },
    });
  }

  #subnetsPart(): Part | undefined {
    const { executor } = this.#options;
    const watch = executor.watchNetworks?.bind(executor);
    return watch && asyncChild((scope) => watch(() => this.refresh(), scope));
  }

  #netplanePart(): Part | undefined {
    const { netplane } = this.#options;
    if (netplane === undefined) return undefined;
    const ports = {
      ...this.#options,
      netplane,
      gate: this.#gate,
      appliedNetworkIds: this.#appliedNetworkIds,
    };
    return asyncChild((scope) => {
      const tables = new NetworkTables(ports);
      this.#tables = tables;
      const ended = tables.run(scope);
      tables.setSession(this.#hasSession);
      return ended;
    });
  }

  #tasksPart(): Part {
    const hasSession = (): boolean => this.#hasSession;
    const ports = {
      ...this.#options,
      localNetworks: this.#localNetworks,
      proxy: this.#proxy,
      sockets: this.#sockets,
      forwards: this.#forwards,
      credentials: this.#credentials,
      hasSession,
      note: this.#note,
    };
    const hooks = new TaskHooks(taskHooks(ports), this.#options.log);
    return {
      logic: workerLogic,
      input: (scope) => {
        const isFirst = this.#worker === undefined;
        const worker = new Worker({ ...this.#options, scope, reporter: this.#reporter, hooks });
        this.#worker = worker;
        // After a worker's failure, the full set of assignments restores its state.
        if (!isFirst) this.#supervisor.send('session', { type: 'resync' });
        return worker;
      },
    };
  }

  #usagePart(): Part | undefined {
    const { executor } = this.#options;
    const usage = executor.usage?.bind(executor);
    if (usage === undefined) return undefined;
    const running = (): readonly Task[] => this.#worker?.running() ?? [];
    return asyncChild((scope) => reportUsage({ ...this.#options, usage, running }, scope));
  }

  #tunnelsPart(): Part | undefined {
    const { connect } = this.#options;
    if (connect === undefined) return undefined;
    return {
      logic: feedHandlerLogic,
      input: (scope) => tunnelHandler({ ...this.#options, connect, scope }),
    };
  }
}

/** Removes all task containers of a node by force. Never rejects. */
export async function removeContainers({
  clock,
  executor,
  nodeId,
  log,
}: Pick<AgentOptions, 'clock' | 'executor' | 'nodeId' | 'log'>): Promise<void> {
  const scope = new AbortController();
  const timer = clock.setTimeout(() => scope.abort(), leaveForceLimitMs);
  try {
    for (const id of await executor.taskIds(nodeId, scope.signal))
      await executor.removeOrphan(id, scope.signal);
  } catch (error) {
    log('containers_left', { error: shortErrorText(error) }, 'warn');
  } finally {
    clock.clearTimeout(timer);
  }
}

/**
 * Wraps a state machine as a part of the agent. Each restart of a part has a new scope (an abort signal), but the machine's logic is
 * built only once. So `logicOf` receives a getter for the current scope.
 */
function scopedPart(logicOf: (scope: () => AbortSignal) => Part['logic']): Part {
  let current = new AbortController().signal;
  const input = (scope: AbortSignal): void => {
    current = scope;
  };
  return { logic: logicOf(() => current), input };
}
