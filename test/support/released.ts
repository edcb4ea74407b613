// A rolling upgrade from the last release: its real program (test/fixtures/programs), then today's, one host after the other.

import { randomBytes } from 'node:crypto';
import { expect } from '@jest/globals';
import { askSteadily } from './clients.ts';
import { SLEEP, until, WEB_1 } from './engine.ts';
import { containersOn, HostVersions } from './host-versions.ts';
import { type Host, type Hosts, startHosts } from './hosts.ts';
import { latestRelease } from './releases.ts';
import { join, Load, logOf, nodeIdOf, serviceNames, untilManagers } from './swarm-hosts.ts';

/**
 * A swarm of the last release, with clients that write and ask all the time, on five hosts: three managers and a worker, and a worker that
 * joins on the way.
 */
export class ReleasedSwarm {
  readonly #hosts: Hosts;
  readonly #managers: readonly [Host, Host, Host];
  readonly #workers: readonly [Host, Host];
  readonly #versions: HostVersions;
  /** The containers that nothing is to happen to. */
  readonly #kept = new Map<Host, readonly string[]>();
  /** The managers that clients use: those that are not away. */
  #through: readonly Host[];
  #load: Load | undefined;
  #stopAsking: (() => Promise<unknown>) | undefined;
  #checks = 0;

  private constructor(hosts: Hosts) {
    this.#hosts = hosts;
    const [one, two, three, four, five] = hosts.all as [Host, Host, Host, Host, Host];
    this.#managers = [one, two, three];
    this.#workers = [four, five];
    this.#through = [one];
    this.#versions = new HostVersions(latestRelease, hosts.dir);
  }

  /** The third manager is today's from the beginning: it joins the others, and gets their state. */
  static async start(): Promise<ReleasedSwarm> {
    const hosts = await startHosts(5);
    try {
      await hosts.connectMachine(`nst${randomBytes(4).toString('hex')}`);
      await hosts.loadImage();
      const swarm = new ReleasedSwarm(hosts);
      await swarm.#found();
      return swarm;
    } catch (error) {
      await hosts.down();
      throw error;
    }
  }

  async #found(): Promise<void> {
    const [one, two, three] = this.#managers;
    const [worker, later] = this.#workers;
    const begin = [one, two, worker, later].map((host) => this.#versions.startReleased(host));
    await Promise.all([...begin, this.#versions.upgrade(three)]);
    await one.mustDocker('swarm', 'init', '--advertise-addr', one.ip);
    for (const host of [two, three]) await join(host, one, 'manager');
    await join(worker, one, 'worker');
    await untilManagers(this.#managers);
    this.#through = this.#managers;
    await this.#create('front', WEB_1, '--mode', 'global', '--publish', '8080:80');
    await this.#create('web', SLEEP, '--replicas', '6');
    await this.#untilRuns('front=4/4', 'web=6/6');
    for (const host of [...this.#managers, worker]) this.#kept.set(host, await containersOn(host));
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

  async #restart(host: Host, as: 'startReleased' | 'upgrade'): Promise<void> {
    this.#through = this.#managers.filter((manager) => manager !== host);
    // the write that is under way may go through it
    const acked = this.#load?.acked.length ?? 0;
    await until(() => this.#load?.acked.length !== acked, 10_000, 'the next write');
    await this.#versions[as](host);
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
    for (const host of [worker, one]) await this.#restart(host, 'upgrade');
    await this.#restart(two, 'startReleased');
    expect((await untilManagers(this.#managers)).name).not.toBe(two.name);
    await this.#joinLater();
    // A released manager forgets the commands on their way when a new certificate makes it connect again.
    this.#through = [one, three];
    await one.mustDocker('swarm', 'ca', '--rotate', '--quiet');
    for (const host of [two, later]) await this.#restart(host, 'upgrade');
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
