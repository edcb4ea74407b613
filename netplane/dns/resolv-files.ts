import { type FSWatcher, watch } from 'node:fs';
import {
  chmod,
  chown,
  mkdir,
  readdir,
  readFile,
  rm,
  stat,
  truncate,
  writeFile,
} from 'node:fs/promises';
import { join } from 'node:path';
import type { FileOwner } from '../../actors/agent/ports/hooks.ts';
import type { ContainerNetwork } from '../../actors/agent/ports/networks.ts';
import { isInSubnet } from '../../domain/common/ipv4.ts';
import type { Task } from '../../domain/model/objects.ts';
import { isAttachment } from '../../domain/orchestration/network/attachable.ts';
import {
  engineServers,
  isOwnLoopback,
  ownServersAmong,
  withHiddenNdots,
} from '../../domain/orchestration/network/container-dns.ts';
import { usableDns } from '../../domain/spec/dns.ts';
import { optionsIn, resolvConf } from './resolv-conf.ts';

export interface ResolvDirs {
  /** Folder for files that containers mount: it must outlive the daemon. */
  readonly resolvDir: string;
  /** Folder for the records of standalone containers with their own servers. It must survive a reboot, as they do. */
  readonly standaloneDir?: string;
}

const copySuffix = '.mounted';

/** Returns the daemon's record of a mounted copy, and any other path unchanged. */
export const recordOf = (path: string): string =>
  path.endsWith(copySuffix) ? path.slice(0, -copySuffix.length) : path;

/** The copies are in the host's memory, and containers can write to them. */
const copyBytesMax = 65_536;
const trimPauseMs = 100;

/**
 * Keeps each container's `resolv.conf` in two files. The "record" is read by the daemon's DNS server, to learn the container's upstream
 * servers. The "copy" is mounted into the container, which may edit it.
 */
export class ResolvFiles {
  readonly #dir: string;
  readonly #standaloneDir: string;
  #watcher: FSWatcher | undefined;

  constructor({ resolvDir, standaloneDir = resolvDir }: ResolvDirs) {
    this.#dir = resolvDir;
    this.#standaloneDir = standaloneDir;
  }

  /**
   * Writes a container's `resolv.conf`, and returns the file to mount and the DNS settings for the engine.
   * @param subnets the subnets of the container's overlay networks
   * @param root the owner of files that belong to root in the container
   */
  async write(
    task: Pick<Task, 'id' | 'spec'>,
    gateway: string,
    subnets: readonly string[],
    root: FileOwner | undefined,
  ): Promise<Pick<ContainerNetwork, 'resolvConf' | 'engineDns'>> {
    const ofMachine = await readFile('/etc/resolv.conf', 'utf8').catch(() => '');
    const {
      Nameservers = [],
      Options = [],
      Search = [],
    } = usableDns(task.spec.ContainerSpec.DNSConfig);
    const ownServers = ownServersAmong(Nameservers, gateway);
    // The host cannot reach a virtual IP, a container of another node, or the container's loopback. The engine's resolver can.
    const needsEngine = ownServers.some(
      (one) => isOwnLoopback(one) || subnets.some((subnet) => isInSubnet(subnet, one)),
    );
    const text = resolvConf(
      gateway,
      { Nameservers: ownServers, Options, Search },
      ofMachine,
      needsEngine,
    );
    // An attachment is the task that represents a standalone container (`docker run --network`).
    const recordDir = isAttachment(task) && ownServers.length > 0 ? this.#standaloneDir : this.#dir;
    const copy = join(this.#dir, task.id + copySuffix);
    await Promise.all([recordDir, this.#dir].map((dir) => mkdir(dir, { recursive: true })));
    await Promise.all([writeFile(join(recordDir, task.id), text), writeFile(copy, text)]);
    // The umask must not apply, because every user in the container reads this file.
    await chmod(copy, 0o644);
    if (root?.uid) await chown(copy, root.uid, root.gid);
    this.#watch();
    const options = withHiddenNdots(Options.length > 0 ? Options : optionsIn(ofMachine));
    return {
      resolvConf: copy,
      engineDns: { servers: engineServers(gateway, ownServers), options },
    };
  }

  async remove(taskId: string): Promise<void> {
    const record = join(this.#dir, taskId);
    for (const file of [record, record + copySuffix, join(this.#standaloneDir, taskId)])
      await rm(file, { force: true });
  }

  async removeAll(): Promise<void> {
    for (const dir of [this.#dir, this.#standaloneDir])
      await rm(dir, { recursive: true, force: true });
  }

  /** Truncates the copies that have grown beyond any sensible size. Never rejects. */
  async trim(): Promise<void> {
    this.#watch();
    const names = await readdir(this.#dir).catch(() => []);
    await Promise.allSettled(
      names
        .filter((name) => name.endsWith(copySuffix))
        .map(async (name) => {
          const file = join(this.#dir, name);
          const { size, blocks } = await stat(file);
          // `fallocate` can take space without changing the size.
          if (Math.max(size, blocks * 512) > copyBytesMax)
            await truncate(file, Math.min(size, copyBytesMax));
        }),
    );
  }

  /** Trims shortly after the next write. Nothing is watched until then, so that a container cannot flood the daemon with events. */
  #watch(): void {
    const onWrite = (): void => {
      this.#watcher?.close();
      setTimeout(() => {
        this.#watcher = undefined;
        this.trim().catch(() => undefined);
      }, trimPauseMs).unref();
    };
    try {
      this.#watcher ??= watch(this.#dir, { persistent: false }, onWrite).on('error', onWrite);
    } catch {
      // The folder is missing, or the host has no inotify watches left. The periodic check still trims.
    }
  }
}
