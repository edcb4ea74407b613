// Three managers with slow disks or links, and a client that writes without a break.

import { setTimeout as sleep } from 'node:timers/promises';
import Docker from 'dockerode';
import { Daemon } from './daemon.ts';
import { type Engine, signal, until } from './engine.ts';
import { type Host, type Hosts, startHosts } from './hosts.ts';
import { thaw } from './hosts/processes.ts';
import { withDelay } from './outages/disturbances.ts';
import { form } from './outages/site.ts';
import { endpointOf, startSystem, type System } from './outages/systems.ts';
import { delayFlushes } from './slow-disk.ts';
import { logLeaderOf, nodeIdOf, untilManagers } from './swarm-hosts.ts';

export interface Starvation {
  readonly flushMs?: number;
  /** The only manager with a slow disk, by its role in the log; by default, all have one. */
  readonly only?: 'leader' | 'follower';
  readonly roundTripMs?: number;
  /** What happens to the log's leader: its processes stop for 2 s, or it loses power. */
  readonly fault?: 'stall' | 'power';
}

export interface Writes {
  /** The longest time without an acknowledged write. */
  readonly gapMs: number;
  /** Acknowledged writes that the swarm lacks afterwards. */
  readonly lost: readonly string[];
  /** Elections that natswarm's managers forced. */
  readonly forced: number;
}

const stallMs = 2_000;
const beforeFaultMs = 6_000;
const steadyMs = 15_000;
/** A longer outage is not awaited. */
const outageMsMax = 60_000;
const writesAfter = 3;

export class StarvedSwarm {
  readonly hosts: Hosts;
  readonly #system: System;
  readonly #daemons = new Map<Host, Engine | Daemon>();
  #writes = 0;

  private constructor(system: System, hosts: Hosts) {
    this.#system = system;
    this.hosts = hosts;
  }

  /** The caller must call `hosts.down`. */
  static async start(system: System, daemonArgs: readonly string[] = []): Promise<StarvedSwarm> {
    const swarm = new StarvedSwarm(system, await startHosts(3, { daemonArgs }));
    try {
      await Promise.all(swarm.hosts.all.map((host) => swarm.#startDaemon(host)));
      await form(system, swarm.hosts);
      return swarm;
    } catch (error) {
      await swarm.hosts.down();
      throw error;
    }
  }

  /** Starts a host that has lost power, and waits until all managers are well. */
  async recover(): Promise<void> {
    for (const host of this.hosts.all.filter(({ powered }) => !powered)) {
      await host.boot();
      await this.#startDaemon(host);
    }
    await this.#logLeader();
  }

  /** Writes until the swarm has recovered from the fault, with disks and links that are still slow. */
  async measure({ flushMs, only, roundTripMs, fault }: Starvation): Promise<Writes> {
    const leader = await this.#logLeader();
    const [through, follower] = this.hosts.all.filter((host) => host !== leader) as [Host, Host];
    const client = new Docker({ socketPath: endpointOf(this.#system, through).socket });
    const slow = only === undefined ? this.hosts.all : [{ leader, follower }[only]];
    const restore =
      flushMs === undefined
        ? undefined
        : await delayFlushes(
            slow.flatMap((host) => this.#pidsOf(host)),
            flushMs,
          );
    const acknowledged: string[] = [];
    const forcedBefore = this.#forcedElections();
    const write = (): Promise<number> =>
      this.#writeDuring(this.#disturb(leader, fault), client, acknowledged);
    let gapMs: number;
    try {
      gapMs = await (roundTripMs === undefined
        ? write()
        : withDelay(this.hosts, roundTripMs, write));
    } finally {
      await restore?.();
    }
    let stored = new Set<string | undefined>();
    const list = async (): Promise<boolean> => {
      stored = new Set((await client.listConfigs()).map(({ Spec }) => Spec?.Name));
      return true;
    };
    await until(() => list().catch(() => false), outageMsMax, 'the list of writes');
    return {
      gapMs,
      lost: acknowledged.filter((name) => !stored.has(name)),
      forced: this.#forcedElections() - forcedBefore,
    };
  }

  #forcedElections(): number {
    const logs = Array.from(this.#daemons.values(), (daemon) =>
      daemon instanceof Daemon ? daemon.log() : '',
    );
    return logs.join().match(/"election_poked"/g)?.length ?? 0;
  }

  async #disturb(leader: Host, fault: Starvation['fault']): Promise<void> {
    await sleep(fault === undefined ? steadyMs : beforeFaultMs);
    if (fault === 'power') await leader.powerOff();
    if (fault !== 'stall') return;
    const pids = this.#pidsOf(leader);
    for (const pid of pids) signal(pid, 'SIGSTOP');
    await sleep(stallMs);
    for (const pid of pids) thaw(pid);
  }

  /** Returns the longest gap, ms. */
  async #writeDuring(
    disturbance: Promise<void>,
    client: Docker,
    acknowledged: string[],
  ): Promise<number> {
    let enough = Number.POSITIVE_INFINITY;
    let lastAt = performance.now();
    let gapMs = 0;
    const write = async (): Promise<void> => {
      while (acknowledged.length < enough && gapMs < outageMsMax) {
        const Name = `write-${this.#writes++}`;
        const isAcknowledged = await client.createConfig({ Name, Data: 'eA==' }).then(
          () => true,
          () => false,
        );
        gapMs = Math.max(gapMs, performance.now() - lastAt);
        if (isAcknowledged) {
          acknowledged.push(Name);
          lastAt = performance.now();
        }
        await sleep(100);
      }
    };
    await Promise.all([
      write(),
      disturbance.finally(() => {
        enough = acknowledged.length + writesAfter;
      }),
    ]);
    return gapMs;
  }

  async #startDaemon(host: Host): Promise<void> {
    this.#daemons.set(host, await startSystem(this.#system, host));
  }

  #pidsOf(host: Host): readonly number[] {
    const daemon = this.#daemons.get(host);
    return daemon instanceof Daemon ? [daemon.pid, daemon.serverPid()] : [host.engine.pid];
  }

  /** Waits until all managers are well, and natswarm's two leaders are on different hosts. */
  async #logLeader(): Promise<Host> {
    const { all } = this.hosts;
    let leader: Host | undefined;
    const isFound = async (): Promise<boolean> => {
      if (this.#system === 'swarm') {
        const { stdout } = await this.hosts
          .host(1)
          .engine.docker('node', 'ls', '--format={{.Hostname}} {{.ManagerStatus}}');
        leader = all.find(({ name }) => stdout.includes(`${name} Leader`));
        return leader !== undefined && !stdout.includes('Unreachable');
      }
      const swarmLeader = await untilManagers(all);
      const ids = await Promise.all(all.map(nodeIdOf));
      leader = all[ids.indexOf(await logLeaderOf(swarmLeader))];
      return leader !== undefined && leader !== swarmLeader;
    };
    await until(isFound, outageMsMax, 'the log’s leader');
    return leader as Host;
  }
}
