import type { Manager } from '../../../actors/manager/manager.ts';
import { isManager, type NodeIdentity } from '../../../actors/node/identity.ts';
import type { JoinHandler } from '../../../actors/node/manager/ports.ts';
import { allParts } from '../../../actors/node/node-parts.ts';
import { SwarmNode } from '../../../actors/node/swarm-node.ts';
import type { ManagerReport } from '../../../domain/model/objects.ts';
import type { NodeRole } from '../../../domain/model/spec.ts';
import { Supervisor } from '../../../supervisors/supervisor.ts';
import { jointRestarts, trees } from '../../../supervisors/trees.ts';
import type { Outcome } from '../check/acknowledged.ts';
import { command } from '../workload/outcome.ts';
import { SimulatedEngine } from '../../../simulation/container-engine.ts';
import type { SimBus } from '../../../simulation/network.ts';
import { SimProcess } from '../../../simulation/process.ts';
import { Random } from '../../../simulation/random.ts';
import { HostDisk, type Snapshot } from './disk.ts';
import { Machine } from './machine.ts';
import { tokenOf } from './new-cluster.ts';
import { nodePorts } from './node-ports.ts';
import type { HandoverWorld } from './world.ts';

/** Before a daemon that has ended is started again, and before a user tries again to bring its node into a swarm, ms. */
const againMs = { start: 300, wish: 1_000 } as const;

/** Its server, while that runs. */
interface Serving {
  readonly generation: number;
  /** It is told that the others go on without it. */
  readonly remove: () => void;
}

/** A machine with its disk and engine, which outlive the daemon, and the daemon's present incarnation, if it runs. */
export class HandoverHost {
  readonly id: string;
  readonly address: string;
  readonly disk: HostDisk;
  readonly engine: SimulatedEngine;
  agentBus: SimBus | undefined;
  /** Those that its agent may go to. */
  agentServers: readonly string[] = [];
  readonly #world: HandoverWorld;
  readonly #random: Random;
  #process: SimProcess | undefined;
  #node: SwarmNode | undefined;
  #isOff = false;
  #serving: Serving | undefined;
  #answers: JoinHandler | undefined;
  #manager: Manager | undefined;
  /** By which its user brings it into a swarm. */
  #wish: ((node: SwarmNode) => Promise<unknown>) | undefined;
  #isLeaving = false;

  constructor(world: HandoverWorld, index: number) {
    this.#world = world;
    this.#random = new Random(world.options.seed, `passage host ${index}`);
    this.id = this.#random.id();
    this.address = `10.0.0.${index + 1}`;
    this.disk = new HostDisk(this.#random);
    const random = new Random(world.options.seed, `passage engine ${index}`);
    this.engine = new SimulatedEngine({ clock: world.clock, random: () => random.next() });
  }

  /** What a manager is; undefined for a worker, and outside of the swarm. */
  get place(): NodeIdentity | undefined {
    const { identity } = this.disk.files;
    return identity !== undefined && isManager(identity) ? identity : undefined;
  }
  /** Undefined while no daemon runs. */
  get process(): SimProcess | undefined {
    return this.#process;
  }
  get isUp(): boolean {
    return this.#process !== undefined;
  }
  /** The manager that runs. */
  get manager(): Manager | undefined {
    return this.#manager;
  }
  /** Of its join listener. */
  get joinAddr(): string {
    return `${this.address}:2377`;
  }
  get told(): ManagerReport {
    const { address } = this;
    return { addr: this.joinAddr, bus: `${address}:7946`, route: `${address}:7947` };
  }

  start(): void {
    if (this.isUp || this.#isOff) return;
    const process = new SimProcess(this.#world.clock);
    this.#process = process;
    const ports = nodePorts(new Machine(this.#world, this, process, this.#random));
    const { clock, random, registry } = ports;
    const report = ports.reportOf('daemon');
    const restarts = jointRestarts(trees.daemon.flags, random, (reason) => {
      report('escalated', { reason: String(reason) });
      this.restart();
    });
    const supervisor = new Supervisor({ clock, registry, report, restarts });
    // Node keeps some signals with all that hangs on them until they are aborted
    process.onDeath(() => {
      for (const id of allParts) void supervisor.stop(id);
    });
    this.#node = new SwarmNode(ports, supervisor);
    this.#node.start();
    this.#ask(process);
  }

  /** kill -9. */
  kill(): void {
    const process = this.#process;
    this.#process = undefined;
    this.#node = undefined;
    this.agentBus = undefined;
    this.#serving = undefined;
    this.listen(undefined);
    this.manage(undefined);
    process?.kill();
    this.#world.changed();
  }
  restart(): void {
    this.kill();
    this.#world.clock.setTimeout(() => this.start(), againMs.start);
  }

  /** The machine loses its power, for good without a time: with the daemon goes what was not synced. */
  powerOff(offMs?: number): void {
    this.#world.powerCuts++;
    this.#world.say(this.id, 'power off', {});
    this.#isOff = true;
    this.kill();
    this.disk.loseUnsynced();
    if (offMs !== undefined) this.#world.clock.setTimeout(() => this.powerOn(), offMs);
  }
  powerOn(): void {
    if (!this.#isOff) return;
    this.#isOff = false;
    this.start();
  }

  /** What is on the disk of a machine that is off. */
  snapshot(): Snapshot {
    return this.disk.snapshot();
  }
  /** All of it is as it was, or only the server's store. */
  rollBack(to: Snapshot, part: 'all' | 'store'): void {
    this.#world.say(this.id, 'rolled back', { part });
    this.disk.rollBack(to, part);
  }

  /** `docker swarm init`, again until the node is in a swarm. */
  found(): void {
    this.#want((node) =>
      node.init({
        ...anyAddress,
        dataPathPort: 0,
        forceNewCluster: false,
        autoLockManagers: false,
        availability: 'active',
        defaultAddrPool: [],
        subnetSize: 0,
        spec: {},
      }),
    );
  }
  /** `docker swarm join`, again until the node is in. */
  join(role: NodeRole = 'manager'): void {
    const joinToken = tokenOf(role);
    this.#want((node) => {
      const others = this.#world.hosts.filter((host) => host !== this && host.place !== undefined);
      const remoteAddrs = others.map(({ joinAddr }) => joinAddr);
      return node.join({ ...anyAddress, remoteAddrs, joinToken, availability: 'active' });
    });
  }
  #want(wish: (node: SwarmNode) => Promise<unknown>): void {
    this.#wish = wish;
    if (this.#process === undefined) this.start();
    else this.#ask(this.#process);
  }
  #ask(process: SimProcess): void {
    if (this.#wish === undefined || !process.alive) return;
    if (this.disk.files.identity !== undefined) {
      this.#wish = undefined;
      return;
    }
    this.#wish(this.#mustNode()).catch((error: unknown) => {
      if (process.alive) this.#world.say(this.id, 'not in a swarm', { error: String(error) });
      process.clock.setTimeout(() => this.#ask(process), againMs.wish);
    });
  }
  /** A manager, which its user does not just take out of the swarm. */
  get isStaying(): boolean {
    return this.place !== undefined && !this.#isLeaving;
  }
  /** `docker swarm leave --force`. */
  leave(): void {
    this.#wish = undefined;
    this.#isLeaving = true;
    void this.#mustNode().leave(true);
  }
  #mustNode(): SwarmNode {
    if (this.#node === undefined) throw new Error('no daemon runs');
    return this.#node;
  }

  /** The generation that its server runs in; 0 for none. */
  get generation(): number {
    return this.#serving?.generation ?? 0;
  }
  /** The name of its server. */
  serverOf(generation: number): string {
    return `${this.id}#${this.disk.stores.get(generation)?.incarnation ?? 0}`;
  }
  /** Its server runs from now on. Resolves when the others go on without it. */
  serve(generation: number): Promise<void> {
    this.disk.serve(generation);
    return new Promise((resolve) => {
      this.#serving = { generation, remove: resolve };
      this.#world.changed();
    });
  }
  stopServing(): void {
    this.#serving = undefined;
    this.#world.changed();
  }
  remove(): void {
    this.#serving?.remove();
  }

  /** The join listener has begun to listen, or has ended. */
  listen(answers: JoinHandler | undefined): void {
    this.#answers = answers;
  }
  /** The manager has begun to serve, or has ended. */
  manage(manager: Manager | undefined): void {
    this.#manager = manager;
  }
  /** What its join listener is asked. The connection breaks when this daemon dies. */
  answer<T>(act: (answers: JoinHandler) => T | Promise<T>): Promise<T> {
    const [process, answers] = [this.#process, this.#answers];
    if (process === undefined || answers === undefined)
      return Promise.reject(new Error('nobody answers'));
    return new Promise((resolve, reject) => {
      const live = process.onDeath(() => reject(new Error('the connection broke')));
      const asked = async (): Promise<T> => act(answers);
      process.guard(asked()).then(resolve, reject).finally(live);
    });
  }

  command(name: string, body: unknown): Promise<Outcome> {
    return this.manager === undefined || this.#process === undefined
      ? Promise.resolve({ kind: 'unknown', message: 'no manager' })
      : command(this.manager, this.#process, name, body);
  }
}

const anyAddress = { listenAddr: '0.0.0.0:2377', advertiseAddr: '', dataPathAddr: '' } as const;
