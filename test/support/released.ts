// Rolling upgrades from released versions: their real programs (test/fixtures/programs), then today's, one host after the other.

import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { expect } from '@jest/globals';
import { askSteadily } from './clients.ts';
import type { Daemon } from './daemon.ts';
import { SLEEP, until, WEB_1 } from './engine.ts';
import { type Host, type Hosts, startHosts } from './hosts.ts';
import { daemonOf, releasedProgram } from './released-program.ts';
import { join, Load, logOf, nodeIdOf, serviceNames, untilManagers } from './swarm-hosts.ts';

/** The containers that run, as the engine itself tells. */
const containersOn = async ({ engine }: Host): Promise<readonly string[]> =>
  (await engine.mustDocker('ps', '--quiet', '--no-trunc')).split('\n').toSorted();

/**
 * A swarm of a released version, with clients that write and ask all the time, on five hosts: three managers and a worker, and a worker that
 * joins on the way.
 */
export class ReleasedSwarm {
  readonly #hosts: Hosts;
  readonly #managers: readonly [Host, Host, Host];
  readonly #workers: readonly [Host, Host];
  /** The released version's daemons, and what runs now. */
  readonly #old = new Map<Host, Daemon>();
  readonly #running = new Map<Host, Daemon>();
  /** The containers that nothing is to happen to. */
  readonly #kept = new Map<Host, readonly string[]>();
  /** The managers that clients use: those that are not away. */
  #through: readonly Host[];
  #load: Load | undefined;
  #stopAsking: (() => Promise<unknown>) | undefined;
  #checks = 0;

  private constructor(hosts: Hosts, version: string) {
    this.#hosts = hosts;
    const [one, two, three, four, five] = hosts.all as [Host, Host, Host, Host, Host];
    this.#managers = [one, two, three];
    this.#workers = [four, five];
    this.#through = [one];
    const entry = releasedProgram(version, hosts.dir);
    for (const host of hosts.all) this.#old.set(host, daemonOf(host, entry));
  }

  /**
   * The third manager is today's from the beginning: it joins the others, and gets their state.
   * @param publish how a port is published that nodes answer at
   */
  static async start(
    version: string,
    publish: string,
    initFlags: readonly string[],
  ): Promise<ReleasedSwarm> {
    const hosts = await startHosts(5);
    try {
      await hosts.connectMachine(`nst${randomBytes(4).toString('hex')}`);
      await hosts.loadImage();
      const swarm = new ReleasedSwarm(hosts, version);
      await swarm.#found(publish, initFlags);
      return swarm;
    } catch (error) {
      await hosts.down();
      throw error;
    }
  }

  async #found(publish: string, initFlags: readonly string[]): Promise<void> {
    const [one, two, three] = this.#managers;
    const [worker, later] = this.#workers;
    const begin = [one, two, worker, later].map((host) => this.#run(host, this.#oldOf(host)));
    await Promise.all([...begin, this.#run(three, three.daemon)]);
    await one.mustDocker('swarm', 'init', '--advertise-addr', one.ip, ...initFlags);
    for (const host of [two, three]) await join(host, one, 'manager');
    await join(worker, one, 'worker');
    await untilManagers(this.#managers);
    this.#through = this.#managers;
    await this.#create('front', WEB_1, '--mode', 'global', '--publish', publish);
    await this.#create('web', SLEEP, '--replicas', '6');
    await this.#untilRuns('front=4/4', 'web=6/6');
    for (const host of [...this.#managers, worker]) this.#kept.set(host, await containersOn(host));
  }

  #oldOf(host: Host): Daemon {
    return this.#old.get(host) as Daemon;
  }

  /** Ends the host's daemon, if one runs, and starts this one in its place. */
  async #run(host: Host, daemon: Daemon): Promise<void> {
    const before = this.#running.get(host);
    const server = before?.serverPid() ?? 0;
    await before?.signal('SIGTERM');
    if (server > 0) await until(() => !existsSync(`/proc/${server}`), 30_000, 'nats-server to end');
    this.#running.set(host, daemon);
    await daemon.start(60_000);
  }

  /** One after the other, so that all are asked. */
  get #manager(): Host {
    return this.#through[this.#checks % this.#through.length] as Host;
  }

  async #create(name: string, image: string, ...flags: readonly string[]): Promise<void> {
    const words = 'service create --quiet --detach --no-resolve-image --name'.split(' ');
    await this.#manager.mustDocker(...words, name, ...flags, image);
  }

  async #untilRuns(...wanted: readonly string[]): Promise<void> {
    const list = 'service ls --format {{.Name}}={{.Replicas}}'.split(' ');
    // the load creates services all the time, and a list of all is too expensive to poll
    const filters = wanted.map((line) => `--filter=name=${line.split('=')[0]}`);
    const runs = async (): Promise<boolean> => {
      const { stdout } = await this.#manager.docker(...list, ...filters);
      return wanted.every((line) => stdout.split('\n').includes(line));
    };
    await until(runs, 60_000, wanted.join(', '));
  }

  /** Checks that every node runs a new task and reports it. */
  async #obeys(): Promise<void> {
    this.#checks += 1;
    const [name, nodes] = [`check-${this.#checks}`, this.#kept.size];
    await this.#create(name, SLEEP, '--mode', 'global');
    await this.#untilRuns(`${name}=${nodes}/${nodes}`);
    await this.#manager.mustDocker('service', 'rm', name);
  }

  async #restart(host: Host, as: Daemon): Promise<void> {
    this.#through = this.#managers.filter((manager) => manager !== host);
    // the write that is under way may go through it
    const acked = this.#load?.acked.length ?? 0;
    await until(() => this.#load?.acked.length !== acked, 10_000, 'the next write');
    await this.#run(host, as);
    const id = await nodeIdOf(host);
    const look = ['node', 'inspect', '--format', '{{.Status.State}}', id];
    const isReady = async (): Promise<boolean> =>
      (await this.#manager.docker(...look)).stdout.trim() === 'ready';
    await until(isReady, 30_000, `${host.name} to be ready`);
    if (this.#managers.includes(host)) await untilManagers(this.#managers);
    this.#through = this.#managers;
    await this.#obeys();
  }

  /** A worker of the released version joins managers of which one of today's leads. */
  async #joinLater(): Promise<void> {
    const [, later] = this.#workers;
    await join(later, this.#managers[0], 'worker');
    await this.#untilRuns('front=5/5');
    this.#kept.set(later, await containersOn(later));
  }

  /**
   * A worker, a manager, the other manager, then the last worker. Before its turn the last manager follows one of today's, and every
   * node's certificate is renewed.
   */
  async upgrade(): Promise<void> {
    const [one, two, three] = this.#managers;
    const [worker, later] = this.#workers;
    const urls = [one, two, three, worker].map(({ ip }) => `http://${ip}:8080/`);
    const stopAsking = askSteadily(urls, 20);
    const load = new Load(() => this.#through, 50);
    [this.#load, this.#stopAsking] = [load, stopAsking];
    for (const host of [worker, one]) await this.#restart(host, host.daemon);
    await this.#restart(two, this.#oldOf(two));
    expect((await untilManagers(this.#managers)).name).not.toBe(two.name);
    await this.#joinLater();
    // A released manager forgets the commands on their way when a new certificate makes it connect again.
    this.#through = [one, three];
    await one.mustDocker('swarm', 'ca', '--rotate', '--quiet');
    for (const host of [two, later]) await this.#restart(host, host.daemon);
    await load.stop();
    const { count, failures } = await stopAsking();

    expect(load.failures).toEqual([]);
    expect(failures).toEqual([]);
    expect(count).toBeGreaterThan(0);
    for (const host of this.#managers)
      expect(await serviceNames(host)).toEqual(expect.arrayContaining(load.acked));
    for (const [host, containers] of this.#kept) {
      const isOver = async (): Promise<boolean> =>
        (await containersOn(host)).length <= containers.length;
      await until(isOver, 30_000, 'the containers of removed services to go');
      expect(await containersOn(host)).toEqual(containers);
    }
  }

  /** The cluster's feature level, as a manager tells. */
  async level(): Promise<number | undefined> {
    return (await logOf(this.#managers[0].daemon)).FeatureLevel;
  }

  /** After a failure, the loads still run. */
  async down(): Promise<void> {
    await Promise.all([this.#load?.stop(), this.#stopAsking?.()]);
    await this.#hosts.down();
  }
}
