// A host as a stranger has it: the engine at its default socket and, if wanted, the programs of a small Debian, with nothing of this
// checkout.

import { bareRoot } from './bare-root.ts';
import { run, until } from './engine.ts';
import type { Host } from './hosts.ts';

const api = 'unix:///run/natswarm.sock';

/** Runs a program of this machine; resolves with its output. */
export async function must(
  argv: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<string> {
  const { code, stdout, stderr } = await run(argv, { env });
  if (code !== 0) throw new Error(`${argv.join(' ')}: ${stderr} ${stdout}`);
  return stdout.trim();
}

/** Copies the small Debian to a new folder. */
export async function copyDebian(to: string): Promise<void> {
  await must(['cp', '-a', await bareRoot(), to]);
}

export class DebianHost {
  readonly host: Host;
  readonly #root: string;
  readonly #node: string;

  /**
   * @param root folder of the host's Debian
   * @param node file of the Node.js in there that runs natswarm
   */
  constructor(host: Host, root = '/', node = 'node') {
    this.host = host;
    this.#root = root;
    this.#node = node;
  }

  async mount(): Promise<void> {
    const engine =
      'mount --make-shared /run; touch /run/docker.sock; mount --bind "$1" /run/docker.sock';
    await this.run('sh', '-ec', engine, 'engine', this.host.engine.socket);
    // As on a real host, the root is a mount point: otherwise no mount namespace can be created inside.
    const system =
      'mount --bind "$1" "$1"; for one in proc sys dev run; do mount --rbind /$one "$1/$one"; done';
    if (this.#root !== '/') await this.run('sh', '-ec', system, 'system', this.#root);
  }

  /** Runs a program of this machine on the host. */
  run(...argv: readonly string[]): Promise<string> {
    return must([...this.host.engine.enter, ...argv]);
  }

  /** Runs a program of the host's Debian. */
  in(...argv: readonly string[]): Promise<string> {
    return this.run('chroot', this.#root, ...argv);
  }

  docker(...args: readonly string[]): Promise<string> {
    return this.run('docker', '--host', api, ...args);
  }

  async untilReachable(): Promise<void> {
    const isUp = (): Promise<boolean> =>
      this.docker('version').then(
        () => true,
        () => false,
      );
    await until(isUp, 10_000, `natswarm on ${this.host.name}`);
  }

  async start(): Promise<void> {
    await this.in('sh', '-c', 'setsid natswarm daemon >/var/log/natswarm.log 2>&1 </dev/null &');
    await this.untilReachable();
  }

  async stop(): Promise<void> {
    const pids = `pidof ${this.#node}`;
    await this.in('sh', '-c', `kill $(${pids}); while ${pids} >/dev/null; do sleep 0.1; done`);
  }
}
