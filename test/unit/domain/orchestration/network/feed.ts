// The leader's network feed and the tables of some nodes, on a bus that may lose messages.

import { NetworksHook } from '../../../../../actors/agent/hooks/networks.ts';
import { NetworkTables } from '../../../../../actors/agent/network-tables.ts';
import { Committer } from '../../../../../actors/manager/leader/committer.ts';
import { networkFeedPart } from '../../../../../actors/manager/leader/network/network-feed.ts';
import { Replica } from '../../../../../actors/manager/replica/replica.ts';
import { subjects } from '../../../../../bus/subjects.ts';
import type { FreeSpaceLevel } from '../../../../../domain/common/disk-space.ts';
import { tablesOfNode, tableOf } from '../../../../../domain/orchestration/network/table.ts';
import type { Change } from '../../../../../domain/store/changes.ts';
import type { View } from '../../../../../domain/store/view.ts';
import { Registry } from '../../../../../supervisors/registry.ts';
import { Supervisor } from '../../../../../supervisors/supervisor.ts';
import { jointRestarts, singleRestarts } from '../../../../../supervisors/trees.ts';
import { runUntil } from '../../../../../simulation/drive.ts';
import { JournalDisk } from '../../../../../simulation/journal.ts';
import { noFaults, SimLog } from '../../../../../simulation/log.ts';
import { SimNetplane } from '../../../../sim/world/netplane.ts';
import { SimNetwork } from '../../../../../simulation/network.ts';
import { SimProcess } from '../../../../../simulation/process.ts';
import { Random } from '../../../../../simulation/random.ts';
import { VirtualClock } from '../../../../../simulation/virtual-clock.ts';

export class FeedWorld {
  readonly clock = new VirtualClock();
  readonly random: Random;
  readonly network: SimNetwork;
  readonly log: SimLog;
  readonly #disk = new JournalDisk(new Random(1));
  readonly nodes = new Map<string, FedNode>();
  readonly events: string[] = [];
  leader!: Leader;
  epoch = 0;
  room: FreeSpaceLevel = 'enough';

  private constructor(seed: number) {
    this.random = new Random(seed);
    const link = { latencyMinMs: 1, latencyMaxMs: 3 };
    this.network = new SimNetwork(this.clock, this.random, link);
    this.log = new SimLog(this.clock, () => 0.5, { ...noFaults, delayMs: [2, 2] });
  }

  static async begin(changes: readonly Change[], seed = 1): Promise<FeedWorld> {
    const world = new FeedWorld(seed);
    await world.lead();
    await world.commit(...changes);
    return world;
  }

  /** A leader begins, with what is in the log. */
  async lead(): Promise<void> {
    this.leader?.process.kill();
    const process = new SimProcess(this.clock);
    const log = this.log.client();
    const opened = Replica.open(this.#disk.open(process));
    await this.go(1);
    const replica = await opened;
    const caughtUp = replica.catchUp(log);
    await this.go(10);
    await caughtUp;
    this.epoch += 1;
    this.leader = new Leader(this, process, replica);
    await this.go(10);
  }

  get store(): View {
    return this.leader.replica.store;
  }

  async commit(...changes: readonly Change[]): Promise<void> {
    const done = this.leader.committer.propose(() => ({ changes, result: undefined }));
    await this.go(10);
    await done;
  }

  join(id: string): FedNode {
    const node = new FedNode(this, id);
    this.nodes.set(id, node);
    return node;
  }

  go(ms: number, stop?: () => boolean): Promise<void> {
    return runUntil(this.clock, this.clock.now() + ms, stop);
  }

  /** What nodes have and should not, or the other way round; empty when all do as the state says. */
  differences(): readonly string[] {
    return [...this.nodes].flatMap(([id, { netplane }]) => {
      const networks = tablesOfNode(this.store, id);
      const strange = [...netplane.tables.keys()].filter((networkId) => !networks.has(networkId));
      const other = [...networks].filter((networkId) => {
        const rows = tableOf(this.store, networkId).map((row) => JSON.stringify(row));
        const held = [...(netplane.tables.get(networkId)?.values() ?? [])].map((row) =>
          JSON.stringify(row),
        );
        return rows.toSorted().join('\n') !== held.toSorted().join('\n');
      });
      return [
        ...strange.map((networkId) => `${id} still has ${networkId}`),
        ...other.map((networkId) => `${id} has another ${networkId}`),
      ];
    });
  }
}

class Leader {
  readonly process: SimProcess;
  readonly replica: Replica;
  readonly committer: Committer;
  readonly #supervisor: Supervisor;
  mayServe = true;

  constructor(world: FeedWorld, process: SimProcess, replica: Replica) {
    const { clock } = process;
    this.process = process;
    this.replica = replica;
    this.committer = new Committer({
      stateLog: world.log.client(),
      replica,
      clock,
      wallNow: () => clock.now(),
      newId: () => world.random.id(),
      nodeId: 'm',
      generation: 1,
      isNewest: () => true,
      commitTimeoutMs: () => 15_000,
      onDeposed: () => undefined,
      onCrash: (error) => {
        throw error;
      },
    });
    void this.committer.claim(() => ({ changes: [], result: undefined }));
    const report = (event: string): void => void world.events.push(event);
    const part = networkFeedPart({
      bus: world.network.connect(process),
      replica,
      committer: this.committer,
      clock,
      mayServe: () => this.mayServe,
      diskSpace: () => world.room,
      registry: new Registry(),
      term: { generation: 1, epoch: world.epoch },
      report,
    });
    const onEscalate = (error: unknown): never => {
      throw error;
    };
    const restarts = jointRestarts(singleRestarts, () => 0.5, onEscalate);
    this.#supervisor = new Supervisor({ clock, report, restarts });
    this.#supervisor.startAll([part]);
  }

  /** The feed breaks, and begins anew. */
  crash(): void {
    this.#supervisor.get('network-feed')?.send({
      get type(): string {
        throw new Error('made to crash');
      },
    });
  }
}

/** A node's tables; its netplane outlives them. */
export class FedNode {
  readonly id: string;
  readonly netplane: SimNetplane;
  readonly #world: FeedWorld;
  readonly #given = new Set<string>();
  #scope = new AbortController();
  process!: SimProcess;
  tables!: NetworkTables;
  bus!: ReturnType<SimNetwork['connect']>;
  /** Bytes of the tables that came. */
  bytes = 0;
  largest = 0;
  messages = 0;

  constructor(world: FeedWorld, id: string) {
    this.id = id;
    this.#world = world;
    this.netplane = new SimNetplane(world.clock, world.random);
    this.start();
  }

  start(): void {
    const { network, clock, random, events } = this.#world;
    this.process = new SimProcess(clock);
    this.bus = network.connect(this.process);
    this.bus.subscribe(subjects.node(this.id, 'network'), () => undefined, {
      admits: (_, bytes) => {
        this.bytes += bytes;
        this.messages += 1;
        this.largest = Math.max(this.largest, bytes);
        return 'drop';
      },
    });
    this.begin(
      () => random.next(),
      (event) => void events.push(event),
    );
  }

  begin(random: () => number, log: (event: string) => void): void {
    this.#scope = new AbortController();
    const { clock } = this.process;
    this.tables = new NetworkTables({
      nodeId: this.id,
      bus: this.bus,
      clock,
      random,
      gate: { isStale: ({ epoch }) => epoch < this.#world.epoch },
      netplane: this.netplane.guarded(this.process),
      appliedNetworkIds: this.#given,
      log,
    });
    void this.tables.run(this.#scope.signal);
    this.tables.setSession(true);
  }

  /** Its tables break, and begin anew. */
  crash(): void {
    this.#scope.abort();
    this.begin(
      () => 0.5,
      () => undefined,
    );
  }

  /** kill -9 of its daemon. */
  kill(): void {
    this.process.kill();
  }

  /** A task of this node, as its hook sees it. */
  place(taskId: string) {
    const task = this.#world.store.task(taskId);
    if (task === undefined) throw new Error(`no task ${taskId}`);
    const { id: nodeId, bus, netplane } = this;
    const { clock } = this.process;
    const hook = new NetworksHook({ nodeId, bus, clock, hasSession: () => true }, netplane);
    void hook.assigned(task, new AbortController().signal);
    return {
      serve: (isServing: boolean, scope: AbortSignal): Promise<void> =>
        isServing ? hook.started(task, scope) : hook.stopping(task, scope),
    };
  }
}
