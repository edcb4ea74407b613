import { spawn } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { SLEEP, until } from './engine.ts';
import { type Host, type Hosts, startHosts } from './hosts.ts';
import { patient } from './patience.ts';
import { join, labelCluster, nodeIdOf } from './swarm-hosts.ts';

const workers = 5;
const replicas = 8;

export interface Reboot {
  /** How long the manager's host is without power. */
  readonly offMs: number;
  /** Whether other programs want all CPUs of this machine meanwhile. */
  readonly isBusy: boolean;
  /** How long after that its network still carries nothing, as at a switch that looks for loops, ms. */
  readonly networkLateMs?: number;
}

/** What one reboot did to containers that had nothing to do with it; all empty where all is well. */
export interface Damage {
  /** IDs of containers that have ended, and of such as are new. */
  readonly ended: readonly string[];
  readonly made: readonly string[];
  /** Nodes that were shown down. */
  readonly down: readonly string[];
}

/** One manager without tasks and five workers with eight containers, each on its own host. */
export class LoneManager {
  readonly hosts: Hosts;
  readonly #ids: readonly string[];

  private constructor(hosts: Hosts, ids: readonly string[]) {
    this.hosts = hosts;
    this.#ids = ids;
  }

  static async start(): Promise<LoneManager> {
    const hosts = await startHosts(1 + workers);
    try {
      await hosts.loadImage();
      await hosts.startDaemons();
      const [manager, ...others] = hosts.all as readonly [Host, ...Host[]];
      await manager.mustDocker('swarm', 'init', '--availability=drain');
      // a grace period would hide a worker that is wrongly declared down
      await labelCluster(manager.daemon, { 'natswarm.outage.grace': '0s' });
      for (const host of others) await join(host, manager, 'worker');
      const swarm = new LoneManager(hosts, await Promise.all(others.map(nodeIdOf)));
      const how = ['--detach', '--no-resolve-image', `--replicas=${replicas}`, '--name=web'];
      await manager.mustDocker('service', 'create', ...how, SLEEP);
      const run = async (): Promise<boolean> => (await swarm.containers()).size === replicas;
      await until(run, patient(20_000), 'all containers');
      return swarm;
    } catch (error) {
      await hosts.down();
      throw error;
    }
  }

  /** The manager's host loses its power and comes back. Resolves when the new leader has heard each worker, or declared it down. */
  async reboot({ offMs, isBusy, networkLateMs = 0 }: Reboot): Promise<Damage> {
    const { manager } = this;
    const before = await this.containers();
    const loops = isBusy ? startLoops() : [];
    const down = new Set<string>();
    try {
      await manager.powerOff();
      await sleep(offMs);
      if (networkLateMs > 0) await this.hosts.cut(manager);
      await manager.boot();
      await manager.startDaemon(patient(60_000));
      await sleep(networkLateMs);
      await this.hosts.heal(manager);
      const haveSessions = async (): Promise<boolean> => {
        const states = await this.#states();
        for (const [id, state] of states) if (state === 'down') down.add(id);
        return [...states.values()].every((state) => state === 'active');
      };
      await until(haveSessions, patient(60_000), 'all workers to have a session');
    } finally {
      for (const loop of loops) loop.kill('SIGKILL');
    }
    const after = await this.containers();
    return {
      ended: [...before].filter((id) => !after.has(id)),
      made: [...after].filter((id) => !before.has(id)),
      down: [...down],
    };
  }

  get manager(): Host {
    return this.hosts.host(1);
  }

  /** IDs of all containers that run on workers, as their engines tell. */
  async containers(): Promise<ReadonlySet<string>> {
    const lists = await Promise.all(
      this.hosts.all.slice(1).map(({ engine }) => engine.mustDocker('ps', '--quiet', '--no-trunc')),
    );
    return new Set(lists.flatMap((ids) => ids.split('\n').filter((id) => id !== '')));
  }

  /** What the leader's actor for each worker is in. */
  async #states(): Promise<ReadonlyMap<string, string>> {
    const { status, body } = await this.manager.daemon.api('GET', '/natswarm/tree');
    const [tree] = status === 200 ? (body as readonly Tree[]) : [];
    return new Map(
      this.#ids.map((id) => {
        const isOf = ({ Address }: Actor): boolean => Address === `manager/leader/nodes/${id}`;
        return [id, tree?.Actors.find(isOf)?.State ?? 'unknown'];
      }),
    );
  }
}

interface Actor {
  readonly Address: string;
  readonly State: string;
}
interface Tree {
  readonly Actors: readonly Actor[];
}

/** Programs that take all the CPU that they get. They end with this process. */
const startLoops = () =>
  Array.from({ length: 4 }, () =>
    spawn('setpriv', ['--pdeathsig', 'KILL', process.execPath, '-e', 'for (;;);'], {
      stdio: 'ignore',
    }),
  );
