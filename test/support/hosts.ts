// Many hosts on one machine: namespaces, dockerds and natswarm daemons, joined by a network that can be cut, whose
// power can be cut. For tests, benchmarks and soaks. Needs root, `deploy/install` and, for the daemons,
// `npm run build`.

import { randomBytes } from 'node:crypto';
import { mkdir, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type CommandResult, imageArchive, type RunOptions } from './engine.ts';
import { cutPowerOf } from './hosts/disk.ts';
import { Fabric, type Shape } from './hosts/fabric.ts';
import { Host, type HostOptions } from './hosts/host.ts';
import { OWNER_FILE, sweep, thisOwner } from './hosts/processes.ts';
import { type ReservedSubnet, reserveSubnet } from './hosts/subnets.ts';

export { Host, type HostOptions, type Part } from './hosts/host.ts';

export interface HostsOptions extends HostOptions {
  /** Folder for the hosts' data that survives a power failure; `down` removes the data. */
  readonly stateRoot?: string;
  /** The first three numbers of the hosts' addresses, below 10.77.128. Several sets may have the same ones, unless they call `connectMachine`. */
  readonly subnet?: string;
}

/** Options of a single host, by its number. */
type OwnOptions = (index: number) => HostOptions;

export class Hosts {
  /** What all names of this set begin with. */
  readonly prefix: string;
  /** Shared by all hosts, like network storage. */
  readonly dir: string;
  readonly all: readonly Host[];
  readonly #fabric: Fabric;
  readonly #reserved: ReservedSubnet;
  readonly #folders: readonly string[];

  /** Use `startHosts`. */
  constructor(count: number, options: HostsOptions, own: OwnOptions, reserved: ReservedSubnet) {
    this.#reserved = reserved;
    this.prefix = `natswarm-h-${randomBytes(4).toString('hex')}`;
    this.dir = join(tmpdir(), this.prefix);
    const subnet = options.subnet ?? reserved.subnet;
    const dirs = Array.from({ length: count }, (_, n) => join(this.dir, `h${n + 1}`));
    const places = dirs.map((dir, n) => {
      const stateDir =
        options.stateRoot === undefined
          ? join(dir, 'state')
          : join(options.stateRoot, `${this.prefix}-h${n + 1}`);
      return { index: n + 1, prefix: this.prefix, dir, stateDir, hiddenDirs: dirs.toSpliced(n, 1) };
    });
    this.#folders = options.stateRoot === undefined ? [] : places.map(({ stateDir }) => stateDir);
    this.#fabric = new Fabric(this.prefix, subnet, [...this.#folders, this.dir]);
    this.all = places.map(
      (place) => new Host(place, this.#fabric, { ...options, ...own(place.index) }),
    );
  }

  /** By number, from 1, as in their names. */
  host(index: number): Host {
    const host = this.all[index - 1];
    if (host === undefined) throw new Error(`there is no host h${index}`);
    return host;
  }

  /** Part of `startHosts`. */
  async up(): Promise<void> {
    await mkdir(this.dir);
    await writeFile(join(this.dir, OWNER_FILE), JSON.stringify(thisOwner(this.#folders)));
    await this.#fabric.up();
    await settled(this.all.map((host) => host.equip()));
    await settled(this.all.map((host) => host.boot()));
  }

  /** The daemons of all hosts; resolves when each answers. */
  async startDaemons(): Promise<void> {
    await Promise.all(this.all.map((host) => host.startDaemon()));
  }

  /** The lines of all daemons at level `error` or above. */
  loggedErrors(): readonly string[] {
    return this.all.flatMap(
      ({ daemon }) => daemon.log().match(/^.*"level":"(error|fatal)".*$/gm) ?? [],
    );
  }

  /** Ends and removes everything. Nothing of it is left: no process, namespace, mount, cgroup or file. */
  async down(): Promise<void> {
    try {
      await settled(this.all.map((host) => host.remove()));
    } finally {
      await this.#fabric.down();
      this.#reserved.release();
    }
  }

  /** All hosts lose their power at one moment, and with it what was written to their disks and not synced. They need
   * `diskMiB`. */
  async cutPower(): Promise<void> {
    const hosts = this.all.map(({ disk, engine, name }) => {
      if (disk === undefined) throw new Error(`${name} has no separate disk`);
      return { disk, init: engine.init };
    });
    await cutPowerOf(hosts);
    await settled(this.all.map((host) => host.powerOff()));
  }

  /** The test images, or another archive, on every host. */
  async loadImage(archive?: string): Promise<void> {
    const file = archive ?? (await imageArchive());
    await settled(this.all.map((host) => host.loadImage(file)));
  }

  /** Loses everything between the host and `peer`, or everybody, in both directions. */
  async cut(host: Host, peer?: Host): Promise<void> {
    await this.#fabric.cut(host.name, peer?.name);
  }
  /** Loses what the host sends, to `to` only or to everybody; it still hears the others. */
  async cutFrom(host: Host, to?: Host): Promise<void> {
    await this.#fabric.cutOneWay(host.name, to?.name);
  }
  /** Drops packets to the host, from one host or from all; packets from the host still arrive. */
  async cutTo(host: Host, from?: Host): Promise<void> {
    await this.#fabric.cutOneWay(from?.name, host.name);
  }
  /** Takes back every cut that the host has part in; without one, all cuts. */
  async heal(host?: Host): Promise<void> {
    await this.#fabric.heal(host?.name);
  }

  /** Whether `slow` works here: it needs netem, which not every kernel is built with. */
  canSlow(): Promise<boolean> {
    return this.#fabric.canSlow();
  }
  /** Delays what the host sends and what it is sent by so much each; 0: no more. Rejects where there is no netem. */
  async slow(host: Host, delayMs: number): Promise<void> {
    if (delayMs > 0 && !(await this.canSlow()))
      throw new Error('this kernel has no netem and cannot delay frames; see throttle');
    await this.#shape(host, delayMs > 0 ? { delayMs } : undefined);
  }
  /** Lets so many kbit/s through in each direction, 0: all. Works on every kernel; what waits longer than 400 ms is
   * lost. Takes the place of `slow`, and the other way round. */
  async throttle(host: Host, kbit: number): Promise<void> {
    await this.#shape(host, kbit > 0 ? { kbit } : undefined);
  }

  get fabric(): Fabric {
    return this.#fabric;
  }
  /** Where `outside` is. */
  get gateway(): string {
    return this.#fabric.gateway;
  }
  /** Gives this machine itself a card on the fabric: its programs reach the hosts from outside of the cluster. */
  async connectMachine(device: string): Promise<void> {
    await this.#fabric.connectMachine(device);
  }
  /** Runs a program on the fabric that is on none of the hosts: a client from outside. */
  outside(argv: readonly string[], options: RunOptions = {}): Promise<CommandResult> {
    return this.#fabric.exec(argv, options);
  }

  async #shape(host: Host, shape: Shape | undefined): Promise<void> {
    await this.#fabric.setShape(host.name, host.engine.netns, host.powered, shape);
  }
}

/**
 * Starts `count` hosts with their engines, but without natswarm. The caller must call `down`; if the process dies, they end and
 * everything is removed, too.
 */
export async function startHosts(
  count: number,
  options: HostsOptions = {},
  own: OwnOptions = () => ({}),
): Promise<Hosts> {
  await sweep();
  const hosts = new Hosts(count, options, own, await reserveSubnet());
  try {
    await hosts.up();
  } catch (error) {
    await hosts.down();
    throw error;
  }
  return hosts;
}

/** Like Promise.all, but nothing still runs when it rejects: what was begun can be removed. */
export async function settled(works: readonly Promise<void>[]): Promise<void> {
  const failed = (await Promise.allSettled(works)).filter(({ status }) => status === 'rejected');
  const [first] = failed as PromiseRejectedResult[];
  if (first !== undefined) throw first.reason;
}
