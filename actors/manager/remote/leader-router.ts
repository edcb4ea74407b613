import { type ForwardedCommand, forwardReplyFrom, indexReplyFrom } from '../../../bus/bodies.ts';
import { type Bus, BusError } from '../../../bus/ports.ts';
import { subjects } from '../../../bus/subjects.ts';
import { faultOf } from '../../../bus/wire-fault.ts';
import { ChangeSignal, pollMs, Rounds } from '../../../lib/async.ts';
import type { Runtime } from '../../../lib/runtime.ts';
import { isNoLeader, noResponse, noLeader, tooLarge } from '../faults.ts';
import type { Committed } from '../leader/committer.ts';
import type { Replica } from '../replica/replica.ts';
import type { Serving } from './peers.ts';
import { type ForwardOutcome, PendingForwards, type SendOutcome } from './pending-forwards.ts';

export interface LeaderRouterPorts<Leader extends Serving>
  extends Pick<Runtime, 'clock' | 'newId' | 'report' | 'wallNow'> {
  readonly bus: Bus;
  readonly replica: Replica;
  readonly generation: number;
  /** Returns this manager's leader while it holds the lease, and otherwise undefined. */
  readonly localLeader: () => Leader | undefined;
  /** Returns the other manager that seems to lead, or '' for none, and the newest epoch known from heartbeats. */
  readonly remoteLeader: () => RemoteLeader;
}
interface RemoteLeader {
  readonly manager: string;
  readonly epoch: number;
}

/** How long a request waits for a leader before it fails with Swarm's "no leader" error, ms. */
export const leaderWaitMs = 5_000;
/** Time limits for a remote leader, ms: for a command, and for the index of its state. */
const commandTimeoutMs = 10_000;
const indexTimeoutMs = 1_000;
/** Time limit for a command on this manager, ms; the same as in Swarm. With a full disk, the record may still be written much later. */
const localCommandTimeoutMs = 20_000;
/** How long this manager's copy may take to catch up with the leader, ms. */
const catchUpMs = 5_000;
/** Interval between checks for a leader while no notice of one arrives. */
const leaderPolls = { firstMs: 10, maxMs: 100 } as const;

/** Finds the leader for commands and reads. Only a request that was certainly not carried out is repeated. */
export class LeaderRouter<Leader extends Serving> {
  readonly #ports: LeaderRouterPorts<Leader>;
  readonly #forwards: PendingForwards;
  /** Fetches the leader's index. One reply is shared by all callers that came before the request was sent. */
  readonly #index = new Rounds(() => this.#retry(() => this.#tryIndex()));
  /** Wakes requests that wait for a leader. */
  readonly #changes = new ChangeSignal();
  #closed = false;
  /** How far the clock of the last remote leader was ahead of this manager's, ms. */
  #remoteClockOffsetMs = 0;

  constructor(ports: LeaderRouterPorts<Leader>) {
    this.#ports = ports;
    const leaderIndex = async (): Promise<number | undefined> => {
      const { manager } = ports.remoteLeader();
      return manager === '' ? undefined : await this.#requestIndex(manager);
    };
    this.#forwards = new PendingForwards({ ...ports, leaderIndex });
  }

  wake(): void {
    this.#changes.notify();
  }

  /** Returns how far the leader's wall clock is ahead of this manager's, as of the last `settle`, ms. */
  leaderClockOffsetMs(): number {
    return this.#ports.localLeader() === undefined ? this.#remoteClockOffsetMs : 0;
  }

  close(): void {
    this.#closed = true;
    this.wake();
  }

  /** Runs a command on the leader. Its changes are durable, and normally in this manager's copy, when it resolves. Rejects with a Fault. */
  async command(name: string, body: unknown): Promise<Committed<unknown>> {
    const { replica, clock } = this.#ports;
    const done = await this.#retry(() => this.#tryCommand(name, body));
    // The command has succeeded even if the local replica does not catch up in time. A later read waits for the replica again.
    await replica.reached(done.index, clock, catchUpMs);
    return done;
  }

  /** Limits the wait for `work`. Rejects with `noResponse` after the timeout, though the work may still complete. */
  #withTimeout<T>(work: Promise<T>): Promise<T> {
    const { clock } = this.#ports;
    return new Promise((resolve, reject) => {
      const timer = clock.setTimeout(() => reject(noResponse()), localCommandTimeoutMs);
      work.then(resolve, reject).finally(() => clock.clearTimeout(timer));
    });
  }

  /** Resolves when this manager's replica has every write that was acknowledged before the call. Rejects with a Fault. */
  async settle(): Promise<void> {
    const { replica, clock, localLeader } = this.#ports;
    if (localLeader() !== undefined) return;
    const index = await this.#index.next();
    if (!(await replica.reached(index, clock, catchUpMs))) throw noLeader();
  }

  /** Waits until this manager leads, and returns its leader. Rejects with a Fault unless that happens soon. */
  lead(): Promise<Leader> {
    return this.#retry(() => Promise.resolve(this.#ports.localLeader()));
  }

  /** Sends a command to the current leader once. The result is undefined if it certainly did nothing, so that a retry is safe. */
  #tryCommand(
    name: string,
    body: unknown,
  ): Promise<ForwardOutcome<Committed<unknown>>> | undefined {
    const leader = this.#ports.localLeader();
    if (leader !== undefined)
      return this.#withTimeout(leader.commands.run(name, body)).catch(unlessNotTaken);
    const other = this.#ports.remoteLeader();
    return other.manager === '' ? undefined : this.#forward(other, name, body);
  }

  #tryIndex(): Promise<ForwardOutcome<number>> | undefined {
    const leader = this.#ports.localLeader();
    if (leader !== undefined) return Promise.resolve(leader.index());
    const { manager } = this.#ports.remoteLeader();
    return manager === '' ? undefined : this.#requestIndex(manager);
  }

  /** Repeats an attempt, with whichever manager leads by then, until there is a result or the time limit. */
  async #retry<T>(attempt: () => Promise<ForwardOutcome<T>> | undefined): Promise<T> {
    const { clock } = this.#ports;
    const deadline = clock.now() + leaderWaitMs;
    for (;;) {
      if (this.#closed) throw noLeader();
      const found = await attempt();
      if (found !== undefined) return found;
      const left = deadline - clock.now();
      if (left <= 0) throw noLeader();
      await this.#changes.pause(clock, Math.min(left, pollMs(leaderPolls, leaderWaitMs - left)));
    }
  }

  #forward(
    { manager, epoch }: RemoteLeader,
    name: string,
    body: unknown,
  ): Promise<ForwardOutcome<Committed<unknown>>> {
    const { generation, newId } = this.#ports;
    const command: ForwardedCommand = { generation, epoch, id: newId(), name, body };
    const send = async (): Promise<SendOutcome> => {
      const reply = forwardReplyFrom(
        await this.#request(manager, 'command', command, commandTimeoutMs),
      );
      if (reply === undefined) return 'unknown';
      if (reply.ok) return { result: reply.result, index: reply.index };
      // A reply with `leading: false` is from a manager that does not lead this epoch.
      if ('leading' in reply) return 'not-applied';
      throw faultOf(reply.error);
    };
    return this.#forwards.run(command, send, commandTimeoutMs);
  }

  /** Requests the index of a remote leader's state. Resolves with undefined on every failure, because a read can be repeated safely. */
  async #requestIndex(manager: string): Promise<ForwardOutcome<number>> {
    const reply = indexReplyFrom(await this.#request(manager, 'index', {}, indexTimeoutMs));
    if (reply?.ok !== true) return undefined;
    this.#remoteClockOffsetMs = reply.at === undefined ? 0 : reply.at - this.#ports.wallNow();
    return reply.index;
  }

  /**
   * Sends a request to another manager. Resolves with `notTaken` if it was certainly not delivered, and with undefined if the outcome is
   * unknown. Rejects with a Fault if it is too large to send.
   */
  async #request(
    manager: string,
    verb: 'command' | 'index',
    body: object,
    timeoutMs: number,
  ): Promise<unknown> {
    const { bus } = this.#ports;
    if (!bus.isConnected()) return notTaken;
    try {
      return await bus.request(subjects.manager(manager, verb), body, timeoutMs);
    } catch (error) {
      if (error instanceof BusError && error.code === 'no-responder') return notTaken;
      if (error instanceof BusError && error.code === 'too-large') throw tooLarge();
      return undefined;
    }
  }
}

/** Stands in for the reply of a manager that does not lead, and so has done nothing with the request. */
const notTaken = { ok: false, leading: false } as const;

/** Turns the "no leader" error, after which a retry is safe, into undefined. Rethrows any other error. */
function unlessNotTaken(error: unknown): undefined {
  if (isNoLeader(error)) return undefined;
  throw error;
}
