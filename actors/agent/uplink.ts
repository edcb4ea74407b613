import { dependencyReplyFrom } from '../../bus/dependency-bodies.ts';
import { attachReplyFrom } from '../../bus/network-bodies.ts';
import type { Bus } from '../../bus/ports.ts';
import { type Heartbeat, statusReplyFrom } from '../../bus/protocol.ts';
import { type AgentVerb, subjects } from '../../bus/subjects.ts';
import { faultOf } from '../../bus/wire-fault.ts';
import type {
  DependencyResponse,
  DependencyRequest,
} from '../../domain/orchestration/sessions/dependency.ts';
import { searchMs } from '../../domain/orchestration/sessions/leader-search.ts';
import { daemonFault } from '../../domain/common/errors.ts';
import type { Task } from '../../domain/model/objects.ts';
import type { AttachRequest } from '../../domain/orchestration/network/attachable.ts';
import { clusterNetworks, localNetworks, pluginAddressOn } from '../../domain/spec/networks.ts';
import { backoffMs } from '../../lib/async.ts';
import { type Clock, pause, timeoutOn } from '../../lib/clock.ts';
import type { UplinkPorts } from './ports/agent.ts';
import { abortedError, EngineError } from './ports/executor.ts';
import type { ChosenEndpoint, ContainerPlace, Netplane } from './ports/networks.ts';
import { shortErrorText } from './task-status.ts';

// The requests that an agent sends to the leader outside its session, with their timeouts and retries.

export interface RequestPorts {
  readonly nodeId: string;
  readonly bus: Pick<Bus, 'request'>;
  readonly clock: Clock;
}

export interface WaitingPorts extends RequestPorts {
  /** Shows what a task waits for. */
  readonly note: (taskId: string, message: string, reason?: 'build-missing') => void;
  /** Reports whether the agent has a session with a leader. */
  readonly hasSession: () => boolean;
}

/** The retry backoff. Its first delay matches Swarm's session backoff (swarm-compat §4.6). */
const backoff = { firstMs: 100, maxMs: searchMs.helloPauseMax };

/** Returns the pause before the agent repeats a message to the leader, ms. */
export const retryPauseMs = (failures: number, random: number): number =>
  backoffMs(backoff, failures, random);

type SendResult = { readonly ok: true } | { readonly ok: false; readonly error: unknown };

/** Sends a message to the leader, and resolves with whether it was accepted. Never rejects. */
export async function sendToLeader(
  { bus, nodeId }: RequestPorts,
  verb: AgentVerb,
  body: object,
  timeoutMs: number,
): Promise<SendResult> {
  try {
    const response = await bus.request(subjects.agent(nodeId, verb), body, timeoutMs);
    const reply = statusReplyFrom(response);
    if (reply?.ok === true) return { ok: true };
    return { ok: false, error: reply === undefined ? 'unknown answer' : faultOf(reply.error) };
  } catch (error) {
    return { ok: false, error };
  }
}

/** Notifies the leader that the node leaves. Never rejects. */
export const notifyLeave = (ports: UplinkPorts): Promise<void> =>
  notifyWithRetry(
    ports,
    'leave',
    {},
    { timeoutMs: 1_500, totalMs: 5_000, failureEvent: 'leave_not_taken' },
  );

/** Notifies the leader that the daemon is stopping. It gives up soon, because a service manager waits for the exit. Never rejects. */
export const notifyStop = (ports: UplinkPorts): Promise<void> =>
  notifyWithRetry(ports, 'beat', { session: '', stops: true } satisfies Heartbeat, {
    // The timeout is short, so that the notice is repeated soon. A new leader ignores the notice until it has the lease.
    timeoutMs: 300,
    totalMs: 2_000,
    failureEvent: 'stop_not_taken',
  });

/** Sends a message until the leader has recorded it or `totalMs` has passed, because there may be no leader for a moment. */
async function notifyWithRetry(
  ports: UplinkPorts,
  verb: AgentVerb,
  body: object,
  {
    timeoutMs,
    totalMs,
    failureEvent,
  }: { timeoutMs: number; totalMs: number; failureEvent: string },
): Promise<void> {
  const { clock, random, log } = ports;
  const until = clock.now() + totalMs;
  const neverAborted = new AbortController().signal;
  for (let failures = 1; ; failures++) {
    const result = await sendToLeader(ports, verb, body, timeoutMs);
    if (result.ok) return;
    const waitMs = retryPauseMs(failures, random());
    if (clock.now() + waitMs >= until)
      return log(failureEvent, { error: shortErrorText(result.error) }, 'warn');
    await pause(clock, waitMs, neverAborted);
  }
}

/** Timeouts for the leader and for the networks on this node, ms. */
const attachMs = { leader: 15_000, networks: 15_000 } as const;

/**
 * Requests addresses on the cluster's networks for a standalone container, and creates the networks on this node. Rejects with a `Fault`.
 * @param makeLocal creates the networks on which the engine chooses the addresses; resolves with their names in the engine
 */
export async function requestAttachment(
  { nodeId, bus, clock }: RequestPorts,
  netplane: Netplane,
  makeLocal: (task: Task, scope: AbortSignal) => Promise<readonly string[]>,
  { dns: DNSConfig = {}, ...request }: AttachRequest,
): Promise<ContainerPlace> {
  const response = await bus
    .request(subjects.agent(nodeId, 'attach'), request, attachMs.leader)
    .catch(() => undefined);
  const reply = attachReplyFrom(response);
  if (reply === undefined)
    throw daemonFault('Unavailable', 'no manager responded; try again when there is a leader');
  if (!reply.ok) throw faultOf(reply.error);
  const { task } = reply;
  const scope = timeoutOn(clock, attachMs.networks);
  const spec = { ...task.spec, ContainerSpec: { ...task.spec.ContainerSpec, DNSConfig } };
  const [place, localNames] = await Promise.all([
    netplane.attach({ ...task, spec }, scope),
    makeLocal(task, scope),
  ]);
  return {
    id: task.id,
    endpoints: endpointsInSpecOrder(task, place?.endpoints ?? {}, localNames),
    ...(place && { engineDns: place.engineDns }),
  };
}

/**
 * Merges a container's endpoints on overlay networks and on local networks, keyed by the networks' names in the engine. Both inputs are in
 * the order of the spec's networks, so each network takes the next entry from the input of its kind.
 */
function endpointsInSpecOrder(
  task: Task,
  overlayEndpoints: ContainerPlace['endpoints'],
  localNames: readonly string[],
): ContainerPlace['endpoints'] {
  const remainingOverlays = Object.entries(overlayEndpoints);
  const remainingLocalNames = [...localNames];
  const localIds = new Set(localNetworks(task));
  const endpoints = clusterNetworks(task.spec).map((id): [string, ChosenEndpoint | undefined] => {
    if (localIds.has(id)) return [remainingLocalNames.shift() ?? id, pluginAddressOn(task, id)];
    return remainingOverlays.shift() ?? [id, undefined];
  });
  return Object.fromEntries(endpoints);
}

/** Timeout of one request for an object, and the pause before the next one, ms. */
const dependencyMs = { timeout: 10_000, retry: 1_000 } as const;

/**
 * Requests an object that a task uses and that its assignment does not contain (`dependencyFor`). Waits for a leader. Rejects with
 * an `EngineError` if the object no longer exists, or its driver does not supply it.
 * @param name shown in that error
 * @param onWait receives the reason why the leader cannot serve it yet
 */
export async function fetchDependency(
  { bus, nodeId, clock }: RequestPorts,
  request: DependencyRequest,
  name: string,
  scope: AbortSignal,
  onWait?: (reason: string) => void,
): Promise<DependencyResponse> {
  for (;;) {
    const response = await bus
      .request(subjects.agent(nodeId, 'dependency'), request, dependencyMs.timeout)
      .catch(() => undefined);
    const reply = dependencyReplyFrom(response);
    if (reply?.ok === true) return reply;
    if (reply?.error.reason === 'driver-failed') throw new EngineError(reply.error.message, false);
    if (reply?.error.code === 'NotFound')
      throw new EngineError(`${request.kind} ${name} is gone`, false);
    if (reply?.error.code === 'Unavailable') onWait?.(reply.error.message);
    await pause(clock, dependencyMs.retry, scope);
    if (scope.aborted) throw abortedError();
  }
}
