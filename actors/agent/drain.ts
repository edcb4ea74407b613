import { drainReplyFrom } from '../../bus/proxy-bodies.ts';
import { subjects } from '../../bus/subjects.ts';
import type { Task } from '../../domain/model/objects.ts';
import type { DrainTerms } from '../../domain/proxy/drain.ts';
import { isProbe, StreamSorter } from '../../domain/proxy/streams.ts';
import { drainLimitOf } from '../../domain/spec/labels/drain.ts';
import { pollMs } from '../../lib/async.ts';
import { pause } from '../../lib/clock.ts';
import type { UplinkPorts } from './ports/agent.ts';
import type { RoutedTask } from './ports/proxy.ts';
import { shortErrorText } from './task-status.ts';

const pace = { firstMs: 250, maxMs: 1_000 } as const;
const requestTimeoutMs = 2_000;

/**
 * Waits until the HTTPS proxies have stopped routing to a task and its open requests have finished, or until the drain timeout.
 * Streams, such as WebSockets, might never finish, so they are not waited for.
 *
 * Each round has these steps:
 * 1. Request the "terms" from the leader: the proxies' addresses, whether they have dropped the task, and the timeout.
 * 2. List the task's connections from the proxies.
 * 3. Once no proxy routes to the task, or the time is up, sort the connections into streams and requests. Return if no request is open.
 * @param closesStreams whether to close the streams; false if the task stays, because only its sidecar stops
 */
export async function drain(
  ports: UplinkPorts,
  task: Task,
  routed: Pick<RoutedTask, 'connections' | 'close'>,
  closesStreams: boolean,
  scope: AbortSignal,
): Promise<void> {
  const { clock, log } = ports;
  const began = clock.now();
  let terms: DrainTerms | undefined;
  let sorter: StreamSorter | undefined;
  // After a failure it is unknown whether requests are open, so the wait continues.
  const noteFailure = (error: unknown): 'unknown' => {
    log('sockets_not_read', { task: task.id, error: shortErrorText(error) }, 'warn');
    return 'unknown';
  };
  for (; !scope.aborted; await pause(clock, pollMs(pace, clock.now() - began), scope)) {
    // Once the proxies have dropped the task, the terms are not requested again.
    const response = terms?.isDropped ? terms : await requestDrainTerms(ports, task.id);
    if (response === 'refused') return;
    terms = response ?? terms;
    const limitMs = terms?.limitMs ?? drainLimitOf(task.serviceLabels);
    const isTimedOut = clock.now() - began >= limitMs;

    const connections = await routed.connections(terms?.proxies ?? []).catch(noteFailure);
    const hasExited = connections === undefined;
    if (hasExited) return;
    if (connections === 'unknown') {
      if (isTimedOut) return;
      continue;
    }
    const isStillRouted = !terms?.isDropped;
    if (isStillRouted && !isTimedOut) continue;

    sorter ??= new StreamSorter(limitMs);
    // natswarm's own probes also come from the proxies' addresses.
    const clientConnections = connections.filter((one) => !isProbe(one));
    const streams = sorter.streamsIn(clientConnections, clock.now(), isTimedOut);
    if (closesStreams) await routed.close(streams).catch(noteFailure);
    const requests = clientConnections.length - streams.length;
    if (requests === 0) return;
    if (isTimedOut) return log('drain_limit_reached', { task: task.id, requests, limitMs }, 'warn');
  }
}

/**
 * Requests a task's drain terms from the leader: the proxies' addresses, whether all proxies have dropped the task from their routes
 * (`isDropped`), and the drain timeout. Returns undefined if no leader responds.
 */
async function requestDrainTerms(
  { bus, nodeId }: UplinkPorts,
  taskId: string,
): Promise<DrainTerms | 'refused' | undefined> {
  const reply = await bus
    .request(subjects.agent(nodeId, 'serve'), { taskId, drains: true }, requestTimeoutMs)
    .then(drainReplyFrom, () => undefined);
  return reply?.ok === false ? 'refused' : reply;
}
