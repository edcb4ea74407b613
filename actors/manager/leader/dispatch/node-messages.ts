import { dependencyRequestFrom } from '../../../../bus/dependency-bodies.ts';
import type { BusMessage, Unsubscribe } from '../../../../bus/ports.ts';
import {
  type Heartbeat,
  heartbeatFrom,
  type Hello,
  helloFrom,
  statusUpdatesFrom,
} from '../../../../bus/protocol.ts';
import { subjects } from '../../../../bus/subjects.ts';
import { respond, wireFault } from '../../../../bus/wire-fault.ts';
import { dependencyFor } from '../../../../domain/orchestration/sessions/dependency.ts';
import { taskReports } from '../../../../domain/orchestration/sessions/reports.ts';
import { reportsDelayedFault } from '../../../../domain/common/disk-space.ts';
import { errorText, Fault } from '../../../../domain/common/errors.ts';
import { upgraded, unversioned } from '../../../../domain/store/format/format.ts';
import { wireFormat } from '../../../../domain/store/format/formats.ts';
import { limits } from '../../../../domain/common/limits.ts';
import type { Clock } from '../../../../lib/clock.ts';
import { background } from '../../../../lib/report.ts';
import { deliver } from '../../../mailboxes.ts';
import type { TermPorts } from '../ports.ts';
import { Admission } from './admission.ts';
import { DrivenSecrets, type DrivenSecretsPorts } from './driven-secrets.ts';
import { ImageSources } from './image-sources.ts';
import type { NodeRecords, NodeRecordsPorts } from './node-records.ts';
import { nodeAddress } from './node.machine.ts';
import { TaskCertificates, type TaskCertificatesPorts } from './task-certificates.ts';

export interface NodeMessagesPorts
  extends NodeRecordsPorts,
    DrivenSecretsPorts,
    TaskCertificatesPorts,
    Pick<TermPorts, 'bus' | 'registry' | 'mayServe'> {
  /** Called for each hello, the request that opens a session. Throws a `Fault` to refuse it. */
  readonly onHello: (nodeId: string, hello: Hello) => void;
}

/**
 * Receives the nodes' messages. Messages about a session are checked and go to the mailbox of the node's actor. Task statuses go into
 * the state log, and heartbeats go to `onHeartbeat`. A leader without the lease ignores all messages, because another manager may lead.
 */
export class NodeMessages {
  readonly #ports: NodeMessagesPorts;
  readonly #records: NodeRecords;
  readonly #admission: Admission;
  readonly #heartbeats: Heartbeats;
  readonly #secrets: DrivenSecrets;
  readonly #certificates: TaskCertificates;
  readonly #subscriptions: readonly Unsubscribe[];

  constructor(
    ports: NodeMessagesPorts,
    records: NodeRecords,
    onHeartbeat: (nodeId: string, heartbeat: Heartbeat) => void,
  ) {
    this.#ports = ports;
    this.#records = records;
    const admission = new Admission(ports);
    this.#admission = admission;
    this.#heartbeats = new Heartbeats(ports.clock, onHeartbeat);
    this.#secrets = new DrivenSecrets(ports);
    this.#certificates = new TaskCertificates(ports);
    const images = new ImageSources(ports);
    this.#subscriptions = [
      admission.listen('hello', (message) => this.#onHello(message)),
      admission.listen('status', (message) => this.#onStatus(message)),
      admission.listen('beat', (message) => this.#onHeartbeat(message)),
      admission.listen('leave', (message) => this.#onLeave(message)),
      admission.listen('dependency', (message) => this.#onDependency(message)),
      admission.listen('image', (message) =>
        background(images.handle(message), ports.report, 'image_not_sought'),
      ),
    ];
  }

  stop(): void {
    for (const unsubscribe of this.#subscriptions) unsubscribe();
    this.#heartbeats.stop();
    this.#secrets.stop();
  }

  forget(nodeId: string): void {
    this.#admission.forget(nodeId);
    this.#heartbeats.forget(nodeId);
    this.#certificates.forget(nodeId);
  }

  #isKnown(nodeId: string): boolean {
    return this.#ports.replica.store.node(nodeId) !== undefined;
  }

  #onHello(message: BusMessage): void {
    const { subject, body, reply } = message;
    if (reply === undefined) return;
    const nodeId = subjects.agentOf(subject);
    try {
      if (!this.#isKnown(nodeId)) throw new Fault('NotFound', `node ${nodeId} not found`);
      const hello = checkedHello(body);
      this.#ports.onHello(nodeId, hello);
      deliver(this.#ports.registry, message, { type: 'hello', hello });
    } catch (error) {
      reply({ ok: false, error: wireFault(error) });
    }
  }

  #onStatus({ subject, body, reply }: BusMessage): void {
    if (reply === undefined) return;
    const { diskSpace, committer, report } = this.#ports;
    const member = subjects.agentOf(subject);
    const responded = respond(reply, async () => {
      const updates = statusUpdatesFrom(body);
      if (updates === undefined) throw new Fault('InvalidArgument', 'malformed report');
      if (diskSpace() !== 'enough') {
        report('status_refused', { member, error: reportsDelayedFault().message }, 'warn');
        throw reportsDelayedFault();
      }
      const { result: foreign } = await committer.propose((view, ctx) => {
        const { changes, foreign: result } = taskReports(view, ctx, member, updates);
        return { changes, result };
      });
      this.#reportForeign(member, foreign);
    });
    background(responded, report, 'status_not_answered');
  }

  /** Logs a warning if a node has reported the status of other nodes' tasks. */
  #reportForeign(member: string, [task, ...others]: readonly string[]): void {
    if (task === undefined) return;
    const error = 'tasks of other nodes are not its to report';
    const tasks = 1 + others.length;
    this.#ports.report('status_refused', { member, error, task, tasks }, 'warn');
  }

  /** Serves an object that a node's task needs, such as a secret or config. Bus certificates are signed, and driver secrets fetched. */
  #onDependency({ subject, body, reply }: BusMessage): void {
    const responded = respond(reply, async () => {
      const request = dependencyRequestFrom(body);
      if (request === undefined) throw new Fault('InvalidArgument', 'malformed question');
      const nodeId = subjects.agentOf(subject);
      const found = dependencyFor(this.#ports.replica.store, nodeId, request);
      if ('clientTaskId' in found)
        return this.#certificates.sign(nodeId, found.clientTaskId, request.request ?? '');
      return 'driver' in found ? this.#secrets.contentOf(found) : found;
    });
    background(responded, this.#ports.report, 'dependency_not_answered');
  }

  /** Handles a heartbeat or a stop notice. Invalid ones are ignored without a reply, because another heartbeat follows. */
  #onHeartbeat({ subject, body, reply }: BusMessage): void {
    const nodeId = subjects.agentOf(subject);
    const heartbeat = heartbeatFrom(body);
    if (heartbeat === undefined || !this.#isKnown(nodeId)) return;
    if (heartbeat.stops === true) this.#onStop(nodeId, reply);
    else this.#heartbeats.receive(nodeId, heartbeat);
  }

  /** Records that a node's daemon is stopping. Each notice costs a record, so repeated ones are only acknowledged. */
  #onStop(member: string, reply: BusMessage['reply']): void {
    const isAlreadyRecorded = this.#ports.replica.store.node(member)?.stoppedAt !== undefined;
    const responded = respond(reply, async () =>
      isAlreadyRecorded ? undefined : this.#records.stops(member),
    );
    background(responded, this.#ports.report, 'stop_not_answered');
  }

  /** Records that a node leaves, even while its actor restarts. The agent repeats the notice until the commit is acknowledged. */
  #onLeave({ subject, reply }: BusMessage): void {
    const { registry, report } = this.#ports;
    const member = subjects.agentOf(subject);
    const acknowledge = (): void => reply?.({ ok: true });
    if (registry.send(nodeAddress(member), { type: 'leave', reply: acknowledge })) return;
    this.#records
      .left(member)
      .then(acknowledge, (error: unknown) =>
        report('leave_not_committed', { member, error: errorText(error) }),
      );
  }
}

/** Parses a hello. Throws a `Fault` if it is malformed or has an unknown format version. */
function checkedHello(body: unknown): Hello {
  const hello = helloFrom(body);
  if (hello === undefined) throw new Fault('InvalidArgument', 'malformed hello');
  try {
    upgraded(wireFormat, hello.wire ?? unversioned, hello);
    return hello;
  } catch (error) {
    throw new Fault('FailedPrecondition', errorText(error));
  }
}

/** `at` is when a node's last heartbeat was passed on. `pending` is a newer heartbeat, which is passed on when `timer` fires. */
interface HeartbeatState {
  readonly at: number;
  readonly pending?: Heartbeat;
  readonly timer?: number;
}

/** Limits the rate of each node's heartbeats. A heartbeat that comes too early is delayed, and replaces an already delayed heartbeat. */
export class Heartbeats {
  readonly #clock: Clock;
  readonly #handle: (nodeId: string, heartbeat: Heartbeat) => void;
  readonly #nodes = new Map<string, HeartbeatState>();

  constructor(clock: Clock, handle: (nodeId: string, heartbeat: Heartbeat) => void) {
    this.#clock = clock;
    this.#handle = handle;
  }

  receive(nodeId: string, heartbeat: Heartbeat): void {
    const state = this.#nodes.get(nodeId);
    const now = this.#clock.now();
    if (state === undefined) return this.#pass(nodeId, heartbeat);
    if (state.pending !== undefined) {
      this.#nodes.set(nodeId, { ...state, pending: heartbeat });
      return;
    }
    const waitMs = state.at + limits.heartbeatEveryMsMin - now;
    if (waitMs <= 0) return this.#pass(nodeId, heartbeat);
    const timer = this.#clock.setTimeout(() => {
      const pending = this.#nodes.get(nodeId)?.pending;
      if (pending !== undefined) this.#pass(nodeId, pending);
    }, waitMs);
    this.#nodes.set(nodeId, { at: state.at, pending: heartbeat, timer });
  }

  forget(nodeId: string): void {
    const timer = this.#nodes.get(nodeId)?.timer;
    this.#clock.clearTimeout(timer);
    this.#nodes.delete(nodeId);
  }

  stop(): void {
    for (const nodeId of this.#nodes.keys()) this.forget(nodeId);
  }

  #pass(nodeId: string, heartbeat: Heartbeat): void {
    this.#nodes.set(nodeId, { at: this.#clock.now() });
    this.#handle(nodeId, heartbeat);
  }
}
