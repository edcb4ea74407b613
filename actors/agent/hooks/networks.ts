import type { ServeRequest } from '../../../bus/network-bodies.ts';
import { Fault } from '../../../domain/common/errors.ts';
import type { Task } from '../../../domain/model/objects.ts';
import { localNetworks } from '../../../domain/spec/networks.ts';
import { isWanted } from '../../../domain/common/task-state.ts';
import { pause } from '../../../lib/clock.ts';
import { inScope } from '../../../lib/scopes.ts';
import { abortedError } from '../ports/executor.ts';
import type { ContainerHost, ContainerParts, TaskHook } from '../ports/hooks.ts';
import type { Netplane } from '../ports/networks.ts';
import { failureText, isRetryable } from '../task-status.ts';
import { sendToLeader, type WaitingPorts } from '../uplink.ts';

type NetworksHookPorts = Omit<WaitingPorts, 'note'> & Partial<WaitingPorts>;

/** Timeout of a request to add a task to load balancing on all nodes, and the pause before the request is repeated, ms. */
const startLimitMs = 5_000;
const retryMs = 500;
/** Timeout of a request to take a stopping task out of load balancing, ms. It is longer than the leader's own wait for the nodes. */
const stopLimitMs = 4_000;
/** Time for HTTPS proxies to drop a task, ms. */
export const dropMs = 3_000;

const hasAddresses = ({ addresses = [] }: Task): boolean => addresses.length > 0;

/** Attaches containers to the cluster's networks. Clients are sent to them only while they are healthy. */
export class NetworksHook implements TaskHook {
  readonly #ports: NetworksHookPorts;
  readonly #netplane: Netplane;
  /** Whether clients are sent to a task, by its ID, as it was last requested. */
  readonly #serving = new Map<string, boolean>();
  /** Why tasks wait for their networks, as last shown. */
  readonly #reasons = new Map<string, string>();

  constructor(ports: NetworksHookPorts, netplane: Netplane) {
    this.#ports = ports;
    this.#netplane = netplane;
  }

  async assigned(task: Task, scope: AbortSignal): Promise<void> {
    if (!hasAddresses(task)) return;
    // A version before 0.6 may have started the task without these routes.
    const routed = task.status.state === 'running' && this.#netplane.routeReplies(task);
    await Promise.all([routed, this.#serveAgain(task, scope)]);
  }

  /** Adds a task to load balancing again if the leader has lost that state, as after a restore or `--force-new-cluster`. */
  async #serveAgain({ id, isServing = false, desired }: Task, scope: AbortSignal): Promise<void> {
    const wasServing = this.#serving.get(id);
    if (wasServing === undefined) this.#serving.set(id, isServing);
    if (wasServing !== true || isServing || !isWanted(desired)) return;
    // Each task gets its own signal, because many wait at once. The call rejects only when the agent stops.
    await inScope([scope], (own) => this.#serve(id, own)).catch(() => undefined);
  }

  async prepare(task: Task, host: ContainerHost, scope: AbortSignal): Promise<ContainerParts> {
    const network = hasAddresses(task) ? await this.#attach(task, host, scope) : undefined;
    if (network === undefined) return {};
    const { endpoints, resolvConf: source, engineDns } = network;
    const isWritable = task.spec.ContainerSpec.ReadOnly !== true;
    const files = [{ source, target: '/etc/resolv.conf', isDefault: true, isWritable }];
    // natswarm resolves no external names on internal networks, but the engine does if the task has another way out.
    const isInternal = !Object.values(endpoints).some(({ isGateway }) => isGateway);
    const keepsEngineDns = isInternal && localNetworks(task).length > 0;
    return { endpoints, files, ...(!keepsEngineDns && { engineDns }) };
  }

  async starting({ isDrill }: Task): Promise<void> {
    // A drill is a trial restore of the swarm. Its containers get no outbound access.
    if (isDrill) await this.#netplane.quarantine();
  }

  async started(task: Task, scope: AbortSignal): Promise<void> {
    if (!hasAddresses(task)) return;
    this.#serving.set(task.id, true);
    await this.#netplane.routeReplies(task);
    await this.#serve(task.id, scope);
  }

  /** Takes the task out of load balancing. A task on an HTTPS proxy network (`proxyRole`) also waits for the proxies to drop it. */
  async stopping({ id, proxyRole }: Task, scope: AbortSignal): Promise<void> {
    if (this.#serving.get(id) !== true) return;
    this.#serving.set(id, false);
    await this.#request(id, false, stopLimitMs);
    if (proxyRole !== undefined) await pause(this.#ports.clock, dropMs, scope);
  }

  async removed(taskId: string): Promise<void> {
    this.#serving.delete(taskId);
    this.#reasons.delete(taskId);
    this.#netplane.detach(taskId);
  }

  /** Attaches the task to its networks. A retryable error is shown in the task's status, unless the same error is shown already. */
  #attach(task: Task, { root }: ContainerHost, scope: AbortSignal): ReturnType<Netplane['attach']> {
    return this.#netplane.attach(task, scope, root).catch((error: unknown) => {
      const reason = `waiting for its networks: ${failureText(task, error)}`;
      if (isRetryable(error) && !scope.aborted && this.#reasons.get(task.id) !== reason)
        this.#ports.note?.(task.id, reason);
      this.#reasons.set(task.id, reason);
      throw error;
    });
  }

  /** Adds the task to load balancing, waiting for a leader. Resolves when all nodes send clients to the task, or when the task stops. */
  async #serve(taskId: string, scope: AbortSignal): Promise<void> {
    const { clock, hasSession } = this.#ports;
    while (this.#serving.get(taskId) === true) {
      if (scope.aborted) throw abortedError();
      if (hasSession() && (await this.#request(taskId, true, startLimitMs))) return;
      await pause(clock, retryMs, scope);
    }
  }

  /**
   * Reports to the leader whether the task serves clients, and returns whether that was acknowledged. `NotFound` counts too, because
   * the leader then has nothing to do for the task. Never rejects.
   */
  async #request(taskId: string, serving: boolean, limitMs: number): Promise<boolean> {
    const body: ServeRequest = { taskId, serving };
    const result = await sendToLeader(this.#ports, 'serve', body, limitMs);
    return result.ok || (result.error instanceof Fault && result.error.code === 'NotFound');
  }
}
