import {
  attachRequestFrom,
  serveRequestFrom,
  tableAppliedFrom,
  type TableUpdate,
  tablesRequestFrom,
} from '../../../../bus/network-bodies.ts';
import type { BusMessage } from '../../../../bus/ports.ts';
import {
  drainRequestFrom,
  relayRequestFrom,
  socketsReportFrom,
} from '../../../../bus/proxy-bodies.ts';
import { subjects } from '../../../../bus/subjects.ts';
import { respond } from '../../../../bus/wire-fault.ts';
import { attachmentFor } from '../../../../domain/orchestration/sessions/attachment.ts';
import { reportsDelayedFault } from '../../../../domain/common/disk-space.ts';
import { daemonFault, Fault } from '../../../../domain/common/errors.ts';
import type { Task } from '../../../../domain/model/objects.ts';
import type { TaskSockets } from '../../../../domain/model/sockets.ts';
import { isLiveOnNode } from '../../../../domain/model/task-phase.ts';
import type { AttachRequest } from '../../../../domain/orchestration/network/attachable.ts';
import { heldNames } from '../../../../domain/orchestration/network/attached-names.ts';
import { servingChanged } from '../../../../domain/orchestration/network/serving.ts';
import { isInUse, tablesOfNode } from '../../../../domain/orchestration/network/table.ts';
import { touchedRows } from '../../../../domain/orchestration/network/touched.ts';
import { drainTermsOf } from '../../../../domain/proxy/drain.ts';
import { socketsChanged, type SocketsVerdict } from '../../../../domain/proxy/socket-reports.ts';
import type { Applied } from '../../../../domain/store/changes.ts';
import { aborted } from '../../../../lib/clock.ts';
import type { ActorSpec } from '../../../../supervisors/child.ts';
import { background } from '../../../../lib/report.ts';
import { asyncChild } from '../../../../supervisors/run.ts';
import { waitForState } from '../../replica/replica.ts';
import { Admission, type AdmissionPorts } from '../dispatch/admission.ts';
import type { TermPorts } from '../ports.ts';
import { ProxyProbes } from './proxy-probes.ts';
import { TableFeed } from './table-feed.ts';

export type NetworkFeedPorts = AdmissionPorts & Pick<TermPorts, 'diskSpace' | 'term'>;

/**
 * Returns the actor that sends nodes their network tables. A table holds one network's rows, such as its nodes and tasks. After each
 * restart, the actor begins with the store and learns from digests what the nodes have.
 */
export const networkFeedPart = (ports: NetworkFeedPorts): ActorSpec => ({
  id: 'network-feed',
  ...asyncChild((scope) => new NetworkFeed(ports).run(scope)),
});

class NetworkFeed {
  readonly #ports: NetworkFeedPorts;
  readonly #admission: Admission;
  readonly #probes: ProxyProbes;
  readonly #feeds = new Map<string, TableFeed>();
  /** Nodes that did not acknowledge a table change in time. The leader does not wait for these nodes until they send a table message. */
  readonly #unresponsive = new Set<string>();

  constructor(ports: NetworkFeedPorts) {
    this.#ports = ports;
    this.#admission = new Admission(ports);
    this.#probes = new ProxyProbes(ports.bus);
  }

  async run(scope: AbortSignal): Promise<void> {
    const handle = ({ reply }: BusMessage, work: () => Promise<object | void>): void =>
      background(respond(reply, work), this.#ports.report, 'node_not_answered');
    const off = [
      this.#ports.replica.watch((applied) => this.#observe(applied)),
      this.#admission.listen('tables', (message) => this.#onTables(message)),
      this.#admission.listen('applied', (message) => this.#onApplied(message)),
      this.#admission.listen('serve', (message) => handle(message, () => this.#onServe(message))),
      this.#admission.listen('attach', (message) => handle(message, () => this.#onAttach(message))),
    ];
    await aborted(scope);
    for (const unsubscribe of off) unsubscribe();
    for (const feed of this.#feeds.values()) feed.stop();
  }

  #observe(applied: readonly Applied[]): void {
    const { store } = this.#ports.replica;
    for (const { kind, id, after } of applied)
      if (kind === 'node' && after === undefined) {
        this.#admission.forget(id);
        this.#unresponsive.delete(id);
      }
    for (const [networkId, keys] of touchedRows(store, applied))
      if (this.#feeds.has(networkId) || isInUse(store, networkId))
        this.#feedOf(networkId).touch(keys);
  }

  /** Returns the feed that sends one network's table, and creates the feed on first use. */
  #feedOf(networkId: string): TableFeed {
    let feed = this.#feeds.get(networkId);
    if (feed === undefined) {
      const { replica, clock, bus, mayServe, report } = this.#ports;
      feed = new TableFeed(networkId, {
        view: replica.store,
        clock,
        report,
        send: (nodeIds, update) => {
          for (const nodeId of nodeIds) this.#send(nodeId, update);
          if (feed?.isOver === true) this.#feeds.delete(networkId);
        },
        isAwaited: (nodeId) => {
          const node = replica.store.node(nodeId);
          // a node whose engine is down still has an agent, which applies tables
          const hasAgent = node?.status.state === 'ready' || node?.engineAwaySince !== undefined;
          return hasAgent && !this.#unresponsive.has(nodeId);
        },
        giveUp: (nodeIds) => {
          // Without a connection or the lease, nothing was sent to the nodes, so they do not count as unresponsive.
          if (!bus.isConnected() || !mayServe()) return false;
          for (const nodeId of nodeIds) this.#unresponsive.add(nodeId);
          return true;
        },
      });
      this.#feeds.set(networkId, feed);
    }
    return feed;
  }

  #send(nodeId: string, update: TableUpdate): void {
    const { bus, mayServe, term } = this.#ports;
    if (mayServe()) bus.publish(subjects.node(nodeId, 'network'), { ...term, ...update });
  }

  /** Sends a node its missing rows of the requested table. If the request names none of the node's networks, sends the list of tables. */
  #onTables({ subject, body }: BusMessage): void {
    const nodeId = subjects.agentOf(subject);
    const request = tablesRequestFrom(body);
    if (request === undefined) return;
    this.#unresponsive.delete(nodeId);
    const { networkId = '', digests = [] } = request;
    const networks = tablesOfNode(this.#ports.replica.store, nodeId);
    if (networks.has(networkId)) this.#send(nodeId, this.#feedOf(networkId).rowsFor(digests));
    else {
      const tables = [...networks].map((id) => this.#feedOf(id).state);
      this.#send(nodeId, { about: 'tables', tables });
    }
  }

  #onApplied({ subject, body }: BusMessage): void {
    const nodeId = subjects.agentOf(subject);
    const applied = tableAppliedFrom(body);
    if (applied === undefined) return;
    this.#unresponsive.delete(nodeId);
    this.#feeds.get(applied.networkId)?.acknowledged(nodeId, applied.index);
  }

  /**
   * Handles an agent's request about a task's traffic. The request is one of these:
   * - A query for how the task should be drained.
   * - A probe of the task's port, which is relayed to a proxy.
   * - A report of the task's listening sockets.
   * - A request to add the task to load balancing, or to take it out. The reply waits until the affected nodes have applied the change.
   * The agent waits for that reply before it reports the task as running, or stops the task.
   */
  async #onServe({ subject, body }: BusMessage): Promise<object | void> {
    const [nodeId, { committer, replica }] = [subjects.agentOf(subject), this.#ports];
    const draining = drainRequestFrom(body);
    if (draining) return drainTermsOf(replica.store, nodeId, draining.taskId);
    const probe = relayRequestFrom(body);
    if (probe) return this.#probes.relay(replica.store, nodeId, probe);
    const request = this.#checked(serveRequestFrom(body) ?? socketsReportFrom(body));
    if ('sockets' in request) return this.#onSockets(nodeId, request.taskId, request.sockets);
    const { result: networks } = await committer.propose((view) =>
      servingChanged(view, nodeId, request.taskId, request.serving),
    );
    await Promise.all(networks.map((id) => this.#feedOf(id).settled()));
  }

  async #onSockets(nodeId: string, taskId: string, sockets: TaskSockets): Promise<SocketsVerdict> {
    const { result } = await this.#ports.committer.propose((view, { now }) =>
      socketsChanged(view, nodeId, taskId, sockets, now),
    );
    return result;
  }

  async #onAttach({ subject, body }: BusMessage): Promise<object> {
    const request = this.#checked(attachRequestFrom(body));
    return { task: await createAttachment(this.#ports, subjects.agentOf(subject), request) };
  }

  /** Returns a parsed request. Throws a `Fault` if it is malformed, or if the managers' disks have no space for its record. */
  #checked<T>(request: T | undefined): T {
    if (request === undefined) throw new Fault('InvalidArgument', 'malformed question');
    if (this.#ports.diskSpace() !== 'enough') throw reportsDelayedFault();
    return request;
  }
}

type AttachmentPorts = Pick<TermPorts, 'replica' | 'committer' | 'clock' | 'report'>;

/** How long an attachment waits for the allocator and the scheduler, ms. */
const attachTimeoutMs = 10_000;

/** Creates the task that attaches a standalone container (`docker run --network`) to swarm networks. Rejects with a `Fault`. */
async function createAttachment(
  ports: AttachmentPorts,
  nodeId: string,
  request: AttachRequest,
): Promise<Task> {
  const { clock, committer, replica, report } = ports;
  const { result } = await committer.propose((view, ctx) => {
    const { changes, result: id } = attachmentFor(view, ctx, nodeId, request);
    return { changes, result: { id, held: heldNames(view, nodeId, request) } };
  });
  const { id, held } = result;
  if (held.length > 0) {
    const why = 'containers of other nodes have these names, and keep them';
    report('names_held', { member: nodeId, names: held.join(', '), why }, 'warn');
  }
  await waitForState(replica, () => isLiveOnNode(replica.store.task(id)), clock, attachTimeoutMs);
  const task = replica.store.task(id);
  const why = task?.status.err ?? 'timed out allocating an address for the container';
  if (isLiveOnNode(task)) return task;
  await committer.propose(() => ({
    changes: [{ op: 'delete', kind: 'task', id }],
    result: undefined,
  }));
  throw daemonFault('ResourceExhausted', `failed to set up container networking: ${why}`);
}
