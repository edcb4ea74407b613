import { type Bus, BusError } from '../../../../bus/ports.ts';
import { subjects } from '../../../../bus/subjects.ts';
import {
  searchMsMax,
  switchMsMax,
} from '../../../../domain/orchestration/sessions/leader-search.ts';
import type { View } from '../../../../domain/store/view.ts';
import { type Clock, pause } from '../../../../lib/clock.ts';
import type { ProbeHost } from '../../ports.ts';

export interface AbsencePorts {
  readonly bus: Pick<Bus, 'request'>;
  readonly clock: Clock;
  readonly view: View;
  readonly nodeId: string;
  readonly probeHost: ProbeHost;
  /** Returns when the last heartbeat that a manager has acknowledged was sent, or undefined if there is none. */
  readonly acknowledgedAt: (manager: string) => number | undefined;
}

/** The closing of a node's bus connection for a reason other than the node's failure, such as a manager's restart. */
interface Cut {
  readonly cutAt: number;
  readonly graceMs: number;
  /** Reports whether another nats-server has been available to the node all the time. */
  readonly hadServer: () => boolean;
}

/** An agent that is connected replies within this time, ms. */
const requestTimeoutMs = 500;
/** A manager that has acknowledged no heartbeat for this long is unreachable, ms. */
const managerAwayMs = 2_000;
const probeEveryMs = 2_000;

/**
 * Gives a silent node time to reconnect after its connection was closed at `cutAt` through no fault of its own. Resolves when the node
 * counts as lost, or when the scope is aborted. All times count from `cutAt`. `longestMs` is the longest possible search for a server.
 * - If `longestMs` has passed already, the wait ends at once. Otherwise the node gets at least `graceMs`.
 * - After `graceMs`, the wait ends if the node is connected but silent, or if the node is another manager and is unreachable.
 * - A node that replies, or that is not connected yet, also gets the time that a switch to another server takes (`switchMsMax`).
 * - If the node may have had no server to switch to (`hadServer` is false), the wait then lasts until `longestMs`.
 * - Otherwise the wait continues while the node's daemon responds to probes, but not beyond `longestMs`.
 */
export async function awaitReturn(
  ports: AbsencePorts,
  nodeId: string,
  { cutAt, graceMs, hadServer }: Cut,
  scope: AbortSignal,
): Promise<void> {
  const { clock, view } = ports;
  const waitUntilAfterCut = (ms: number): Promise<void> =>
    pause(clock, Math.max(0, cutAt + ms - clock.now()), scope);
  const longestMs = searchMsMax(view.count('node'));
  if (clock.now() >= cutAt + longestMs) return;
  await waitUntilAfterCut(graceMs);
  if (scope.aborted || !(await mayBeSearching(ports, nodeId))) return;
  await waitUntilAfterCut(switchMsMax(view.count('node')));
  if (!hadServer()) return waitUntilAfterCut(longestMs);
  const addr = view.node(nodeId)?.status.addr ?? '';
  // `probeHost` resolves with `daemon` if natswarm still responds at the node's address.
  const mayWait = (): boolean => !scope.aborted && clock.now() < cutAt + longestMs;
  while (mayWait() && (await ports.probeHost(addr)) === 'daemon')
    await pause(clock, probeEveryMs, scope);
}

/**
 * Reports whether the node may be searching for a server, or has only just found a server. Sends a request to the node to find out.
 * A manager's agent connects only to that manager's own server, so the agent of an unreachable manager is not searching.
 */
async function mayBeSearching(ports: AbsencePorts, nodeId: string): Promise<boolean> {
  const { bus, clock, view, nodeId: self, acknowledgedAt } = ports;
  const isOtherManager = nodeId !== self && view.node(nodeId)?.role === 'manager';
  if (isOtherManager && clock.now() - (acknowledgedAt(nodeId) ?? -Infinity) > managerAwayMs)
    return false;
  try {
    // Any cheap request would do. A reply means that the node has just reconnected, and "no responder" that it is not connected yet.
    // A timeout means that it has a connection but is silent, so it is not searching.
    await bus.request(subjects.node(nodeId, 'tree'), { rows: 1 }, requestTimeoutMs);
    return true;
  } catch (error) {
    return error instanceof BusError && error.code !== 'timeout';
  }
}
