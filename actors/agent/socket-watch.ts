import { socketsReplyFrom } from '../../bus/proxy-bodies.ts';
import { subjects } from '../../bus/subjects.ts';
import type { Task } from '../../domain/model/objects.ts';
import type { TaskSockets } from '../../domain/model/sockets.ts';
import { hasSettled } from '../../domain/proxy/listeners.ts';
import type { SocketsVerdict } from '../../domain/proxy/ports.ts';
import { sameData } from '../../domain/same-data.ts';
import { ChangeSignal, pollMs } from '../../lib/async.ts';
import { pause } from '../../lib/clock.ts';
import { untilDone } from '../../lib/scopes.ts';
import type { UplinkPorts } from './ports/agent.ts';
import { abortedError } from './ports/executor.ts';
import { shortErrorText } from './task-status.ts';

/** Pauses between two looks. They grow while nothing changes. */
const paces = {
  starting: { firstMs: 200, maxMs: 5_000 },
  ready: { firstMs: 2_000, maxMs: 300_000 },
} as const;
const answerMs = 5_000;
const accepted: SocketsVerdict = { isReady: true, mustWait: false };

/** Follows the sockets of one routed task, and reports their changes to the leader. */
export class SocketWatch {
  readonly #ports: UplinkPorts;
  readonly #taskId: string;
  readonly #look: () => Promise<TaskSockets | undefined>;
  readonly #end = new AbortController();
  readonly #looked = new ChangeSignal();
  readonly #poked = new ChangeSignal();
  #last: TaskSockets | undefined;
  #changedAt: number;
  /** The leader's response to `#last`; undefined while it has not taken it. */
  #verdict: SocketsVerdict | undefined;
  #wasReady = false;
  #hasExited = false;
  #closedUntil = -Infinity;

  /** @param look resolves with undefined once the container has ended */
  constructor(ports: UplinkPorts, task: Task, look: () => Promise<TaskSockets | undefined>) {
    this.#ports = ports;
    this.#taskId = task.id;
    this.#look = look;
    this.#last = task.sockets;
    this.#changedAt = ports.clock.now();
  }

  async run(): Promise<void> {
    const { clock, log } = this.#ports;
    const { signal } = this.#end;
    while (!signal.aborted) {
      await this.#round().catch((error: unknown) => {
        log('sockets_not_read', { task: this.#taskId, error: shortErrorText(error) }, 'warn');
        // unknown sockets must not block a rollout
        this.#verdict = accepted;
      });
      this.#looked.notify();
      const pace = this.#verdict?.isReady ? paces.ready : paces.starting;
      const ms = pollMs(pace, clock.now() - this.#changedAt);
      await untilDone(signal, (own) =>
        Promise.race([this.#poked.next(own), pause(clock, ms, own)]),
      );
    }
  }

  /** Resolves when no rollout has to wait for the task: with false if its container has exited. */
  async passed(scope: AbortSignal): Promise<boolean> {
    while (!this.#hasExited && this.#verdict?.mustWait !== false) {
      await this.#looked.next(scope);
      if (scope.aborted) throw abortedError();
    }
    return !this.#hasExited;
  }

  /** Looks and reports now. */
  refresh(): void {
    this.#verdict = undefined;
    this.#poked.notify();
  }

  /** Reports no listeners for this time; 0 ends that. */
  closeFor(ms: number): void {
    this.#closedUntil = this.#ports.clock.now() + ms;
    this.#changedAt = this.#ports.clock.now();
    this.refresh();
  }

  stop(): void {
    this.#end.abort();
  }

  async #round(): Promise<void> {
    const seen = await this.#look();
    this.#hasExited = seen === undefined;
    if (seen === undefined || this.#end.signal.aborted) return this.stop();
    const now = this.#ports.clock.now();
    const isClosed = now < this.#closedUntil;
    const found = isClosed ? { ...seen, open: [], unreachable: [] } : seen;
    const isSame = sameData({ ...this.#last, isSettled: undefined }, found);
    if (!isSame || isClosed) this.#changedAt = now;
    const isSettled =
      (isSame && this.#last?.isSettled) || hasSettled(found, now - this.#changedAt, this.#wasReady);
    const sockets = isSettled ? { ...found, isSettled } : found;
    // a waiting task asks again without news, because its labels may have been corrected
    if (this.#verdict?.mustWait === false && sameData(sockets, this.#last)) return;
    this.#last = sockets;
    this.#verdict = await this.#report(sockets);
    this.#wasReady ||= this.#verdict?.isReady === true;
  }

  async #report(sockets: TaskSockets): Promise<SocketsVerdict | undefined> {
    const { bus, nodeId } = this.#ports;
    const reply = await bus
      .request(subjects.agent(nodeId, 'serve'), { taskId: this.#taskId, sockets }, answerMs)
      .then(socketsReplyFrom, () => undefined);
    if (reply?.ok !== false) return reply;
    return ['InvalidArgument', 'NotFound'].includes(reply.error.code) ? accepted : undefined;
  }
}
