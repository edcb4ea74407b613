import type { PublishedTask } from '../actors/agent/ports/forwards.ts';
import type { PortForward, TaskListener } from '../domain/orchestration/network/port-forwards.ts';
import { type Sandbox, taskSandbox } from '../engine/engine-facts.ts';
import { listenersIn } from '../netplane/host-ports.ts';
import { runIn } from './proxy/run-in.ts';

/** Returns a table of DNAT rules. They also apply to the task's connections to its own addresses, except for loopback. */
export const forwardsTable = (name: string, rules: readonly string[]): string => `
table ip ${name}
flush table ip ${name}
table ip ${name} {
  chain forwards {
    type nat hook prerouting priority dstnat; policy accept;
    ${rules.join('\n    ')}
  }
  chain own_forwards {
    type nat hook output priority -100; policy accept;
    ip daddr 127.0.0.0/8 return
    ${rules.join('\n    ')}
  }
}`;

export const listenersOf = async (namespace: string): Promise<readonly TaskListener[]> =>
  listenersIn(await runIn(namespace, ['ss', '-Hlntu']));

/** The network namespace of one of this node's tasks. */
export class TaskNamespace implements PublishedTask {
  readonly #engineSocket: string;
  readonly #taskId: string;
  #sandbox: Sandbox | undefined;

  constructor(engineSocket: string, taskId: string) {
    this.#engineSocket = engineSocket;
    this.#taskId = taskId;
  }

  listeners(): Promise<readonly TaskListener[] | undefined> {
    return this.inside(({ namespace }) => listenersOf(namespace));
  }

  async forward(forwards: readonly PortForward[]): Promise<void> {
    const rules = forwards.map(
      ({ protocol, port, from, to }) =>
        `ip daddr { ${from.join(', ')} } ${protocol} dport ${port} dnat to ${to}`,
    );
    const udp = forwards.filter(({ protocol }) => protocol === 'udp');
    await this.inside(async ({ namespace }) => {
      await runIn(namespace, ['nft', '-f', '-'], forwardsTable('published', rules));
      // A UDP flow that began before the rules would bypass them for as long as it lasts. conntrack fails if there is none.
      for (const address of new Set(udp.flatMap(({ from }) => from)))
        await runIn(namespace, ['conntrack', '-D', '-p', 'udp', '--reply-src', address]).catch(
          () => undefined,
        );
    });
  }

  /** Runs `work` with the container's network sandbox. Resolves with undefined if the container is not running. */
  async inside<T>(work: (sandbox: Sandbox) => Promise<T>): Promise<T | undefined> {
    const find = () => taskSandbox(this.#engineSocket, this.#taskId);
    try {
      const sandbox = this.#sandbox ?? (await find());
      // A path under /proc is not cached, because its process ID may be reused.
      if (!sandbox?.namespace.startsWith('/proc/')) this.#sandbox = sandbox;
      return sandbox && (await work(sandbox));
    } catch (error) {
      if ((await find()) === undefined) return undefined;
      throw error;
    }
  }
}
