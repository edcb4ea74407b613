import type { RoutedTask } from '../../actors/agent/ports/proxy.ts';
import type { Task } from '../../domain/model/objects.ts';
import type { TaskSockets } from '../../domain/model/sockets.ts';
import { limits } from '../../domain/common/limits.ts';
import { proxyAddressOf, reachOf, type TcpListener } from '../../domain/proxy/listeners.ts';
import type { Connection } from '../../domain/proxy/streams.ts';
import { exposedIn, httpRoutesOf } from '../../domain/spec/labels/http.ts';
import type { Sandbox } from '../../engine/engine-facts.ts';
import { timeoutSignal } from '../../lib/clock.ts';
import { forwardsTable, listenersOf, TaskNamespace } from '../task-namespace.ts';
import { connectToTask } from '../task-network.ts';
import { runIn } from './run-in.ts';
import { closeIn, connectionsFrom, noteUpgrades } from './task-connections.ts';

/**
 * The kernel lists no listener for a port that is redirected or served by a sandboxed runtime. Trial connections find such "unlisted"
 * ports. A sample is one call of `sockets`. Trials begin after `afterSamples` samples, and repeat every `everySamples` samples.
 * Each round tries at most `portsMax` ports, and waits `limitMs` for each connection.
 */
const trial = { afterSamples: 10, everySamples: 5, portsMax: 4, limitMs: 500 } as const;

const rulesText = (forwards: readonly string[]): string => forwardsTable('listeners', forwards);

/**
 * The network namespace of a task that the HTTPS proxy routes to. It reports which of the task's ports the proxy can reach. If the
 * application listens only on another address than the one that the proxy connects to, nftables rules forward the connections there.
 */
export class RoutedSandbox implements RoutedTask {
  readonly #engineSocket: string;
  readonly #task: Task;
  readonly #namespace: TaskNamespace;
  /** The forwarding rules that are installed in the namespace. */
  #rules = rulesText([]);
  /** How many samples have been taken. */
  #samples = 0;
  /** The ports that accepted a trial connection although the kernel lists no listener for them. */
  #unlisted: readonly TcpListener[] = [];

  constructor(engineSocket: string, task: Task) {
    this.#engineSocket = engineSocket;
    this.#task = task;
    this.#namespace = new TaskNamespace(engineSocket, task.id);
  }

  /** Returns the task's listening ports. It also updates the nftables forwarding rules in the task's namespace. */
  sockets(): Promise<TaskSockets | undefined> {
    return this.#namespace.inside((sandbox) => this.#takeSample(sandbox));
  }

  connections(proxies: readonly string[]): Promise<readonly Connection[] | undefined> {
    return this.#namespace.inside(({ namespace }) => connectionsFrom(namespace, proxies));
  }

  async close(connections: readonly Connection[]): Promise<void> {
    await this.#namespace.inside(({ namespace }) => closeIn(namespace, connections));
  }

  /** Takes one sample: updates the forwarding rules, and returns the ports that the proxy can and cannot reach. */
  async #takeSample({ namespace, exposed }: Sandbox): Promise<TaskSockets> {
    const { serviceLabels: labels } = this.#task;
    // Installs the rules that mark WebSocket connections. If the kernel refuses them, a WebSocket is treated like an event stream.
    if (this.#samples === 0) await noteUpgrades(namespace).catch(() => undefined);
    const listed = (await listenersOf(namespace)).flatMap(({ key, address }) =>
      key.startsWith('tcp/') ? { address, port: Number(key.slice(4)) } : [],
    );
    const routed = (httpRoutesOf(labels) ?? []).map(({ port = 80 }) => port);
    const wanted = [...new Set([...routed, ...exposedIn(labels), ...exposed])];
    const address = proxyAddressOf(this.#task) ?? '';
    const { open, forwards } = reachOf(listed, address, wanted);
    const rules = rulesText(forwards);
    if (rules !== this.#rules) {
      await runIn(namespace, ['nft', '-f', '-'], rules);
      this.#rules = rules;
    }
    // A new task first gets time to start listening. A task whose ports were reported before does not need that time.
    const mayTryUnlisted = this.#task.sockets !== undefined || this.#samples >= trial.afterSamples;
    const isTrialDue = this.#samples % trial.everySamples === 0;
    this.#samples += 1;
    if (isTrialDue && mayTryUnlisted)
      this.#unlisted = await this.#tryPorts(wanted.filter((port) => !open.includes(port)));
    const reach = reachOf([...listed, ...this.#unlisted], address, wanted);
    const reportedExposed = exposed.slice(0, limits.taskSocketsMax);
    return { open: reach.open, unreachable: reach.unreachable, exposed: reportedExposed };
  }

  /** Connects to the first few of these ports, and returns a listener for each one that accepts. */
  async #tryPorts(ports: readonly number[]): Promise<readonly TcpListener[]> {
    const tries = ports.slice(0, trial.portsMax).map(async (port) => {
      const signal = timeoutSignal(trial.limitMs);
      const socket = await connectToTask(this.#engineSocket, this.#task.id, port, signal).catch(
        () => undefined,
      );
      if (socket === undefined) return [];
      socket.destroy();
      return [{ address: '*', port }];
    });
    return (await Promise.all(tries)).flat();
  }
}
