import type { Abdication } from '../../../bus/bodies.ts';
import type { Unsubscribe } from '../../../bus/ports.ts';
import type { LeaderTerm } from '../../../bus/protocol.ts';
import { subjects } from '../../../bus/subjects.ts';
import type { RealUse } from '../../../domain/orchestration/scheduler/real-use.ts';
import { aborted } from '../../../lib/clock.ts';
import type { ActorSpec } from '../../../supervisors/child.ts';
import { asyncChild } from '../../../supervisors/run.ts';
import {
  type Restarts,
  Supervisor,
  type SupervisorPorts,
} from '../../../supervisors/supervisor.ts';
import { jointRestarts, objectRestarts, singleRestarts } from '../../../supervisors/trees.ts';
import { handOver } from '../leadership/handover.ts';
import { Lease, type LeaseChange, type LeasePorts } from '../leadership/lease.ts';
import type { ManagerOptions } from '../ports.ts';
import type { Replica } from '../replica/replica.ts';
import { LeaderCommands, type LeaderCommandsPorts } from './commands.ts';
import type { Committer } from './committer.ts';
import { Dispatcher, type DispatcherPorts } from './dispatch/dispatcher.ts';
import { networkFeedPart } from './network/network-feed.ts';
import { proxyFeedPart } from './network/proxy-feed.ts';
import type { TermPorts } from './ports.ts';
import { alertsOf } from './reconcile/alerts.ts';
import { allocatorOf } from './reconcile/allocator.ts';
import { Autoscaler } from './reconcile/autoscaler.ts';
import { CaReconciler } from './reconcile/ca.ts';
import { Certificates } from './reconcile/certificates.ts';
import { evidenceOf } from './reconcile/evidence.ts';
import { featureLevelOf } from './reconcile/feature-level.ts';
import { hostPathsOf } from './reconcile/host-paths.ts';
import { imageCleanupOf } from './reconcile/image-cleanup.ts';
import { jobBuildsOf } from './reconcile/job-builds.ts';
import { Leases } from './reconcile/leases.ts';
import { logReplicasOf } from './reconcile/log-replicas.ts';
import { type LogServersEvent, LogServersReconciler } from './reconcile/log-servers.ts';
import { nodeDisksOf } from './reconcile/node-disks.ts';
import { nodePlans } from './reconcile/nodes.ts';
import { PluginNetworks } from './reconcile/plugin-networks.ts';
import { predecessorsOf } from './reconcile/predecessors.ts';
import { type ClusterReconciler, Reconcilers } from './reconcile/reconciler.ts';
import { recoveryJobsOf } from './reconcile/recovery-jobs.ts';
import { RecoveryState, type RecoveryStatePorts } from './reconcile/recovery-state.ts';
import { ReleaseFetches } from './reconcile/release-fetches.ts';
import { schedulerOf } from './reconcile/scheduler.ts';
import { silentHostsOf } from './reconcile/silent-hosts.ts';
import { soleWritersOf } from './reconcile/sole-writers.ts';
import { StackCleanups } from './reconcile/stack-cleanups.ts';
import { stoppedHostsOf } from './reconcile/stopped-hosts.ts';
import { objectReconcilers } from './reconcile/table.ts';
import { UpdateChecks } from './reconcile/update-checks.ts';
import { volumeHomesOf, volumeSizesOf } from './reconcile/volume-homes.ts';
import { VolumeTransfers } from './reconcile/volume-transfers.ts';
import { VolumeVerifier } from './reconcile/volume-verifier.ts';
import { VolumeReconciler } from './reconcile/volumes.ts';

export interface LeaderPorts
  extends Omit<TermPorts, 'term' | 'mayServe' | 'diskSpace'>,
    Pick<
      LeaderCommandsPorts,
      'command' | 'newJoinToken' | 'newUnlockKey' | 'secretDrivers' | 'networkDrivers'
    >,
    Pick<LeasePorts, 'managers' | 'ownFrom' | 'freeSpaceLevel'>,
    Pick<
      ManagerOptions,
      | 'ca'
      | 'generation'
      | 'group'
      | 'probeHost'
      | 'volumeControllers'
      | 'siteCertificates'
      | 'recoveryStore'
      | 'sendAlert'
    > {
  readonly replica: Replica;
  readonly committer: Committer;
  readonly realUse: RealUse;
  readonly isFailover: DispatcherPorts['isFailover'];
  readonly emit: (event: LeaderEvent) => void;
}
export type LeaderEvent =
  Exclude<LeaseChange, { readonly type: 'heartbeat' | 'silent' }> | LogServersEvent;

const storageReconcilers = (ports: RecoveryStatePorts): readonly ClusterReconciler[] => [
  volumeHomesOf(ports),
  volumeSizesOf(ports),
  hostPathsOf(ports),
  nodeDisksOf(ports),
  predecessorsOf(ports),
  // "Evidence" is the failed task that a service keeps for its logs.
  evidenceOf(ports),
  jobBuildsOf(ports),
  new VolumeTransfers(ports),
  new VolumeVerifier(ports),
  new StackCleanups(ports),
  recoveryJobsOf(ports),
  new RecoveryState(ports),
];

/**
 * One manager's time as the leader (a "term"), from its election to its end. It wires up the commands, the reconcilers, the dispatcher
 * and the lease, which is held while a majority of the managers acknowledges this leader's heartbeats.
 */
export class Leader {
  readonly term: LeaderTerm;
  readonly commands: LeaderCommands;
  readonly committer: Committer;
  readonly lease: Lease;
  readonly #ports: LeaderPorts;
  readonly #logServers: LogServersReconciler;
  readonly #autoscaler: Autoscaler;
  readonly #reconcilers: Reconcilers;
  readonly #children: readonly ActorSpec[];
  readonly #parts: Supervisor;
  readonly #subscriptions: Unsubscribe[] = [];
  /** Aborted when the term ends. */
  readonly #scope = new AbortController();
  /** The running dispatcher. Undefined while it restarts. */
  #dispatcher: Dispatcher | undefined;
  #isServing = false;

  constructor(ports: LeaderPorts) {
    const { replica, committer, generation, emit } = ports;
    this.#ports = ports;
    this.committer = committer;
    this.term = { generation, epoch: committer.epoch };
    const lease = new Lease({ ...ports, term: this.term, emit: (event) => this.#onLease(event) });
    this.lease = lease;
    const shared = {
      ...ports,
      term: this.term,
      mayServe: () => lease.isHeld(),
      diskSpace: () => lease.diskSpace(),
      acknowledgedAt: (manager: string) => lease.acknowledgedAt(manager),
      isAbsent: (manager: string) => lease.isAbsent(manager),
      probeHost: ports.probeHost ?? (() => Promise.resolve('nothing' as const)),
      view: replica.store,
      propose: committer.propose.bind(committer),
      now: committer.now,
      wake: (name: string) => this.#reconcilers.wake(name),
    };
    const ca = ports.ca && new CaReconciler({ ...shared, ...ports.ca });
    const leases = new Leases(shared);
    this.#logServers = new LogServersReconciler(shared);
    this.#autoscaler = new Autoscaler(shared);
    this.commands = new LeaderCommands({ ...shared, ca, leases, autoscaler: this.#autoscaler });
    this.#reconcilers = new Reconcilers({
      ...shared,
      objects: [...objectReconcilers, nodePlans((id) => this.#dispatcher?.mayBeBack(id) ?? true)],
      cluster: [
        allocatorOf(shared),
        schedulerOf(shared),
        ...(ca === undefined ? [] : [ca]),
        this.#logServers,
        logReplicasOf(shared),
        featureLevelOf(shared),
        this.#autoscaler,
        new UpdateChecks(shared),
        new VolumeReconciler(shared),
        new PluginNetworks(shared),
        ...storageReconcilers({ ...shared, scope: this.#scope.signal }),
        new Certificates(shared),
        imageCleanupOf(shared),
        new ReleaseFetches({ ...shared, run: this.commands.run }),
        alertsOf(shared),
        ...[stoppedHostsOf, silentHostsOf, soleWritersOf].map((probesOf) => probesOf(shared)),
        leases,
      ],
      supervision: (name) => this.#supervision(name, 'transient'),
      actor: (name) => this.#parts.get(name),
    });
    const dispatch: DispatcherPorts = {
      ...shared,
      since: ports.clock.now(),
      children: this.#supervision('nodes', 'permanent'),
      onHello: (nodeId) => ca?.onHello(nodeId),
    };
    this.#children = [
      ...this.#reconcilers.children(),
      this.#dispatcherPart(dispatch),
      networkFeedPart(shared),
      proxyFeedPart(shared),
    ];
    const onEscalate = (error: unknown): void => emit({ type: 'crashed', error });
    this.#parts = new Supervisor({
      ...ports,
      address: 'manager/leader',
      restarts: jointRestarts(singleRestarts, ports.random, onEscalate),
    });
  }

  /** Starts leading, with no other state than the store. The reconcilers' first runs ("plans") find what the last leader left undone. */
  start(): void {
    this.#ports.report('leading', { epoch: this.term.epoch, index: this.index() });
    this.#subscriptions.push(
      this.#ports.replica.watch(this.#reconcilers.observe),
      this.commands.subscribe(),
      this.#autoscaler.subscribe(),
    );
    // The lease starts first, because clients wait for it and the first plans of a large cluster take a while.
    this.lease.start();
    this.#isServing = this.mayServe();
    this.#reconcilers.start();
    this.#parts.startAll(this.#children);
  }

  /** Ends the term, after which this manager serves no requests as the leader. */
  async end(): Promise<void> {
    const leaseEnded = this.lease.stop();
    this.#scope.abort();
    this.#ports.committer.retire();
    for (const unsubscribe of this.#subscriptions.splice(0)) unsubscribe();
    await Promise.all([leaseEnded, this.#reconcilers.stop(), this.#parts.stopAll()]);
  }

  /**
   * Notifies the other managers that they may elect a leader at once. Called after `end`.
   * @param successor the manager that should claim the lead at once; the other managers wait to give the successor time
   */
  abdicate(successor?: string): void {
    const { bus, nodeId, managers } = this.#ports;
    const named = successor === undefined ? {} : { successor, index: this.index() };
    const body: Abdication = { ...this.term, nodeId, ...named };
    for (const id of managers())
      if (id !== nodeId) bus.publish(subjects.manager(id, 'abdicate'), body);
  }

  /** Reports whether a majority of the managers supports this leader at this moment. */
  mayServe(): boolean {
    return this.lease.isHeld();
  }

  /** Returns the store's index, which covers all acknowledged writes. */
  index(): number {
    return this.#ports.replica.store.index;
  }

  /** Prepares the end of this term while requests go on. Resolves with the manager that should lead next. Never rejects. */
  handOver(): Promise<string | undefined> {
    const { committer } = this.#ports;
    const acknowledgedAt = (id: string): number | undefined => this.lease.acknowledgedAt(id);
    return handOver({ ...this.#ports, acknowledgedAt, finish: () => committer.finish() });
  }

  /** Gives all nodes but `except` more time to return, because a manager has closed connections. */
  excuseNodes(except: string): void {
    this.#dispatcher?.excuseNodes(except);
  }

  /** Handles the lease's events. If a manager falls silent, the nodes on its server must reconnect, so they get more time. */
  #onLease(event: LeaseChange): void {
    if (event.type === 'silent') return this.#dispatcher?.excuseNodes(event.manager);
    if (event.type === 'heartbeat') {
      if (this.#logServers.isPlanDue()) this.#reconcilers.wake(this.#logServers.name);
      return;
    }
    if (event.type === 'lease') {
      this.#isServing = event.held;
      this.#dispatcher?.serve(event.held);
    }
    this.#ports.emit(event);
  }

  #dispatcherPart(ports: DispatcherPorts): ActorSpec {
    return {
      id: 'dispatcher',
      waiting: () => this.#dispatcher?.waiting ?? 0,
      ...asyncChild((scope) => this.#dispatch(ports, scope)),
    };
  }

  /** Runs a new dispatcher until the scope is aborted. Every dispatcher starts from the store, so a restart misses no change. */
  async #dispatch(ports: DispatcherPorts, scope: AbortSignal): Promise<void> {
    const dispatcher = new Dispatcher(ports);
    this.#dispatcher = dispatcher;
    try {
      dispatcher.start(this.#isServing);
      await aborted(scope);
    } finally {
      this.#dispatcher = undefined;
      await dispatcher.stop();
    }
  }

  /** Returns the supervisor options for the actors of one kind of object, which always restart from the store. */
  #supervision(
    kind: string,
    restart: Restarts['restart'],
  ): SupervisorPorts & { restarts: Restarts } {
    const { clock, registry, report, random, emit } = this.#ports;
    const onEscalate = (error: unknown): void => emit({ type: 'crashed', error });
    const restarts = { restart, flags: objectRestarts, random, onEscalate };
    return { clock, registry, report, address: `manager/leader/${kind}`, restarts };
  }
}
