import {
  type Cause,
  type DoneCommand,
  encodeEntry,
  type LogEntry,
  type TracedChanges,
} from '../../../bus/log-entry.ts';
import type { LogRecord, StateLog } from '../../../bus/ports.ts';
import { assert } from '../../../domain/common/assert.ts';
import { withNamesakes } from '../../../domain/orchestration/sessions/namesakes.ts';
import { Fault } from '../../../domain/common/errors.ts';
import { limits } from '../../../domain/common/limits.ts';
import { isClosed } from '../../../domain/managers/membership/form.ts';
import type { Change, Transaction } from '../../../domain/store/changes.ts';
import type { Store } from '../../../domain/store/store.ts';
import type { Context, View } from '../../../domain/store/view.ts';
import { pollMs } from '../../../lib/async.ts';
import type { Runtime } from '../../../lib/runtime.ts';
import { readings } from '../../../lib/readings.ts';
import { stopwatches } from '../../../lib/stopwatch.ts';
import { tracer } from '../../../lib/tracer.ts';
import { lostLeadership, noLeader, tooLarge } from '../faults.ts';
import type { Replica } from '../replica/replica.ts';
import { logClock } from './log-clock.ts';
import { fitIntoRecord, type Origin, type Proposal } from './proposal.ts';

/** Decides on the newest state. Runs again when its first result could not be written. */
export type Decide<T> = (view: View, ctx: Context) => Proposal<T>;
export interface Committed<T> {
  readonly result: T;
  /** Sequence of the transaction, or of the state decided on when nothing changed. */
  readonly index: number;
}

export interface CommitterPorts extends Pick<Runtime, 'clock' | 'wallNow' | 'newId'> {
  readonly stateLog: StateLog;
  readonly replica: Replica;
  readonly nodeId: string;
  readonly generation: number;
  /**
   * Reports whether the local state is certainly the newest, because no other manager can have written. If this returns false, only a
   * successful append proves that the state is the newest.
   */
  readonly isNewest: () => boolean;
  /** Returns how long a record may be in flight before this leader steps down, ms. */
  readonly commitTimeoutMs: () => number;
  /** Called when this leader is deposed: the log has another writer's record in place of this leader's record, or accepts no records. */
  readonly onDeposed: () => void;
  /** Called when an invariant was violated while a record was built or applied. The committer has then stopped. */
  readonly onCrash: (error: unknown) => void;
}

/** A proposal whose caller waits for its outcome. With `always`, it gets a record even if it changes nothing. */
interface QueuedProposal {
  readonly decide: Decide<unknown>;
  readonly always: boolean;
  readonly resolve: (committed: Committed<unknown>) => void;
  readonly reject: (error: unknown) => void;
  readonly deadline: number;
  readonly origin: Origin;
}

/** `lost`: certainly not in the log. `unknown`: not seen in the log, but it may still arrive. */
type WriteResult = 'written' | 'lost' | 'unknown';
type ProposalResponse =
  | { readonly waiting: QueuedProposal; readonly result: unknown }
  | { readonly waiting: QueuedProposal; readonly error: unknown };

/** The content of one record, and the results to return to the callers when it is in the log. */
interface Decided {
  readonly responses: ProposalResponse[];
  readonly changes: Change[];
  /** Each of the changes, encoded. */
  readonly packed: Uint8Array[];
  readonly causes: Cause[];
  readonly traces: TracedChanges[];
}

/** Proposals older than this are refused with the no-leader text when the log does not take records, ms. */
const queueTimeoutMs = 5_000;
/** How long after the last regular record a `canWait` proposal waits to share the next one, ms. */
const piggybackWaitMs = 50;
const retry = { firstMs: 20, maxMs: 250 } as const;
/** How long a deposed leader tries to learn the outcome of its last record, and waits for its replica to apply it, ms. */
const outcomeSearchMs = 5_000;

/**
 * Writes the leader's decisions to the state log by group commit. A record is "in flight" from its append until its outcome is known.
 * The proposals that arrive meanwhile form the next record. Each record goes through these steps:
 * 1. `#decide` runs the queued proposals on the "draft", a copy of the store in which each decision sees the changes of those before it.
 * 2. `#write` appends the record, and retries until its outcome is known.
 * 3. `#commit` applies the record to the replica, and `#settle` gives each caller its result.
 *
 * A proposal with `canWait` "piggybacks": shortly after another proposal's record, it waits outside the queue to share the next one.
 *
 * Three methods end the committer. All refuse new and queued proposals, and they differ in what happens to the record in flight:
 * - `finish` keeps writing the record, and resolves when the record has its outcome.
 * - `retire` does not append the record again, but searches the log for it for up to `outcomeSearchMs`.
 * - `stop` neither appends the record again nor keeps searching for it.
 */
export class Committer {
  readonly #ports: CommitterPorts;
  /** Returns the log's time, which decisions use, ms. */
  readonly now: () => number;
  #queue: QueuedProposal[] = [];
  /** Proposals with `canWait` that wait to share a record with other proposals. */
  readonly #piggybacking: QueuedProposal[] = [];
  /** Until when proposals with `canWait` wait for another proposal's record, on the clock, ms. */
  #piggybackUntil = 0;
  /** The committed state plus the decisions of the record being written. */
  #draft: Store;
  #epoch: number;
  /** The index of the last committed record that the draft contains. */
  #draftIndex: number;
  /** Whether the loop in `#commitAll` is running. */
  #isCommitting = false;
  /** Resolves when no record is in flight any longer. */
  #committing: Promise<void> = Promise.resolve();
  /** Whether new proposals are refused. */
  #isFinishing = false;
  /** The fault with which all proposals are refused. It is set once the committer has stopped or retired. */
  #stopFault: Fault | undefined;
  /** Until when a deposed leader searches the log for its record in flight. It does not write the record again. */
  #searchUntil = Number.NEGATIVE_INFINITY;

  constructor(ports: CommitterPorts) {
    this.#ports = ports;
    this.now = logClock(ports, ports.replica.at);
    this.#draft = ports.replica.store.clone();
    this.#epoch = ports.replica.epoch;
    this.#draftIndex = ports.replica.store.index;
    readings.commandsQueued.from(() => this.#queue.length);
  }

  get epoch(): number {
    return this.#epoch;
  }

  /**
   * Reports whether a condition holds both with and without the record in flight. Also returns false if the local state may be outdated,
   * or if the committer is ending.
   */
  isCertain(holds: (view: View) => boolean): boolean {
    const { replica, generation, isNewest } = this.#ports;
    if (this.#stopFault !== undefined || this.#isFinishing || !isNewest()) return false;
    return !isClosed(replica.store, generation) && holds(replica.store) && holds(this.#draft);
  }

  /** Appends the record that names this node leader of the next epoch, with the changes that must be in it. */
  claim(decide: Decide<undefined>): Promise<Committed<undefined>> {
    this.#epoch = this.#ports.replica.epoch + 1;
    return this.propose(decide, {}, true);
  }

  /**
   * Resolves when the decision's changes are durable and in the replica's store. Rejects with its Fault.
   * @param always writes a record even without changes
   */
  propose<T>(decide: Decide<T>, origin: Origin = {}, always = false): Promise<Committed<T>> {
    if (this.#stopFault !== undefined) return Promise.reject(this.#stopFault);
    if (this.#isFinishing) return Promise.reject(noLeader());
    if (this.#queue.length + this.#piggybacking.length >= limits.commandsQueuedMax)
      return Promise.reject(
        new Fault('ResourceExhausted', `${limits.commandsQueuedMax} commands are waiting already`),
      );
    return new Promise<Committed<T>>((resolve, reject) => {
      const { clock } = this.#ports;
      const deadline = clock.now() + queueTimeoutMs;
      const waiting = { decide, always, resolve, reject, deadline, origin } as QueuedProposal;
      const waitMs = origin.canWait ? this.#piggybackUntil - clock.now() : 0;
      if (waitMs <= 0) return this.#enqueue([waiting]);
      this.#piggyback(waiting, waitMs);
    });
  }

  /** Lets a proposal wait for another proposal's record. The first to wait sets a timer, which queues them all if no such record comes. */
  #piggyback(proposal: QueuedProposal, waitMs: number): void {
    this.#piggybacking.push(proposal);
    if (this.#piggybacking.length > 1) return;
    this.#ports.clock.setTimeout(() => {
      const isStillWaiting = this.#piggybacking[0] === proposal;
      if (isStillWaiting) this.#enqueue(this.#piggybacking.splice(0));
    }, waitMs);
  }

  #enqueue(proposals: readonly QueuedProposal[]): void {
    this.#queue.push(...proposals);
    if (!this.#isCommitting) this.#committing = this.#commitAll().catch(this.#ports.onCrash);
  }

  /** Refuses new and queued proposals. Resolves when the record in flight has its outcome, however long that takes. */
  finish(): Promise<void> {
    this.#isFinishing = true;
    this.#refuseWaiting(noLeader());
    return this.#committing;
  }

  /** Refuses all proposals and applies no more records. A record that still reaches the log is applied by the replica's next catch-up. */
  stop(): void {
    this.#searchUntil = Number.NEGATIVE_INFINITY;
    this.#refuseAll();
  }

  /** Refuses new and queued proposals. Unlike with `stop`, the proposals in flight still get their outcome if the log reveals it. */
  retire(): void {
    if (this.#stopFault !== undefined) return;
    this.#searchUntil = this.#ports.clock.now() + outcomeSearchMs;
    this.#refuseAll();
  }

  #refuseAll(): void {
    this.#stopFault ??= noLeader();
    this.#refuseWaiting(this.#stopFault);
  }

  #refuseWaiting(fault: Fault): void {
    for (const waiting of [...this.#queue.splice(0), ...this.#piggybacking.splice(0)])
      waiting.reject(fault);
  }

  async #commitAll(): Promise<void> {
    this.#isCommitting = true;
    try {
      while (this.#queue.length > 0 && this.#stopFault === undefined) {
        // The log is closed when a new one, the next generation, replaces it. Records appended after that would not count.
        if (isClosed(this.#ports.replica.store, this.#ports.generation)) return this.#depose();
        await this.#commitBatch();
      }
    } catch (error) {
      this.stop();
      throw error;
    } finally {
      this.#isCommitting = false;
    }
  }

  async #commitBatch(): Promise<void> {
    const { replica } = this.#ports;
    const index = replica.store.index + 1;
    assert(
      this.#draftIndex === index - 1,
      `record ${index - 1} is of another writer than this leader`,
    );
    // The log's time never goes backwards.
    const at = Math.max(replica.at, this.now());
    const decided = this.#decide(index, at);
    try {
      await this.#commit(index, at, decided);
    } catch (error) {
      // A record in the log and in the store is committed, whatever fails afterwards. Otherwise the outcome is unknown.
      if (replica.store.index === index) this.#settle(decided.responses, index);
      else for (const { waiting } of decided.responses) waiting.reject(lostLeadership());
      throw error;
    }
  }

  /** Writes the decided record, applies it to the replica, and resolves or rejects each of its proposals. */
  async #commit(index: number, at: number, decided: Decided): Promise<void> {
    const { replica } = this.#ports;
    const { responses, changes, packed, causes, traces } = decided;
    // Without changes no record is needed, unless another manager may have written: only an append then proves that the state is current.
    const isEmpty = changes.length === 0 && !responses.some(({ waiting }) => waiting.always);
    if (isEmpty && this.#ports.isNewest()) return this.#settle(responses, replica.store.index);
    const entry: LogEntry = {
      generation: this.#ports.generation,
      epoch: this.#epoch,
      leader: this.#ports.nodeId,
      id: this.#ports.newId(),
      at,
      prev: replica.hash,
      changes,
      ...forwardedResultsIn(responses),
      ...(causes.length > 0 && { causes }),
      ...(traces.length > 0 && { traces }),
    };
    const data = encodeEntry(entry, packed);
    const spans = traces.map(({ traceparent }) => tracer.begin('append', traceparent, { index }));
    const writeResult = await stopwatches.append.time(this.#ports.clock, () =>
      this.#write(index, data),
    );
    for (const span of spans) span?.end(writeResult === 'written' ? undefined : writeResult);
    if (writeResult === 'written' && this.#stopFault === undefined) {
      this.#draftIndex = index;
      replica.commit({ seq: index, data }, entry);
      return this.#settle(responses, index);
    }
    // The committer has stopped and the replica's journal may be closed, so the record is not applied here. The callers still get their
    // results if the replica's next catch-up applies the record in time.
    if (writeResult === 'written' && (await this.#waitUntilApplied(index)))
      return this.#settle(responses, index);
    rejectUncommitted(responses, writeResult);
  }

  /** Waits until the replica has the record, but not beyond `#searchUntil`. Resolves with whether it has. */
  #waitUntilApplied(index: number): Promise<boolean> {
    const { clock, replica } = this.#ports;
    return replica.reached(index, clock, Math.max(0, this.#searchUntil - clock.now()));
  }

  /** Decides as many queued proposals as fit into one record, and extends the draft. The first that does not fit is decided again later. */
  #decide(index: number, at: number): Decided {
    const responses: ProposalResponse[] = [];
    const changes: Change[] = [];
    const packed: Uint8Array[] = [];
    const causes: Cause[] = [];
    const traces: TracedChanges[] = [];
    const ctx: Context = {
      now: at,
      wallNow: Math.min(at, this.#ports.wallNow()),
      newId: this.#ports.newId,
    };
    let freeBytes: number = limits.transactionBytesMax;
    while (this.#queue.length > 0 && changes.length < limits.transactionChangesMax) {
      const waiting = this.#queue[0] as QueuedProposal;
      try {
        const decided = waiting.decide(this.#draft, ctx);
        // Applied to every decision that may describe a node, so that no two nodes get the same name.
        const withUniqueNames = withNamesakes(this.#draft, decided.changes);
        const decision = fitIntoRecord(
          { ...decided, changes: withUniqueNames },
          waiting.origin,
          freeBytes,
        );
        // A decision that does not fit waits for the next record. If it does not even fit into an empty record, it is refused.
        if (decision === undefined && responses.length > 0) break;
        if (decision === undefined) throw tooLarge();
        // The record names the range of changes that each command and each trace has caused.
        const first = changes.length;
        const count = decision.changes.length;
        this.#extendDraft({ index, at, changes: decision.changes }, changes);
        const { cause, traceparent } = waiting.origin;
        if (cause !== undefined && count > 0) causes.push({ ...cause, first, count });
        packed.push(...decision.packed);
        if (traceparent !== undefined && count > 0) traces.push({ traceparent, first, count });
        freeBytes -= decision.bytes;
        responses.push({ waiting, result: decision.result });
      } catch (error) {
        responses.push({ waiting, error });
      }
      this.#queue.shift();
      // Once the record has changes and contains a proposal without `canWait`, the piggybacking proposals are queued to join the record.
      if (changes.length === 0 || waiting.origin.canWait) continue;
      this.#piggybackUntil = this.#ports.clock.now() + piggybackWaitMs;
      this.#queue.push(...this.#piggybacking.splice(0));
    }
    return { responses, changes, packed, causes, traces };
  }

  /** Adds one decision to the draft and to `changes`. If the decision cannot be applied, this throws and leaves both unchanged. */
  #extendDraft(tx: Transaction, changes: Change[]): void {
    if (tx.changes.length === 0) return;
    try {
      this.#draft.extend(tx);
      changes.push(...tx.changes);
    } catch (error) {
      this.#draft = this.#ports.replica.store.clone();
      if (changes.length > 0) this.#draft.extend({ ...tx, changes });
      throw error;
    }
  }

  /**
   * Appends a record, with retries. Every attempt sends the same bytes, so the log's record at `index` reveals the outcome.
   * - If the append succeeds, or the log has these bytes at `index`, the result is `written`.
   * - If the log has another writer's record there, this leader is deposed, and the result is `lost`.
   * - A stopped committer no longer appends. It reads the log until `#searchUntil`, and then the result is `unknown`.
   * - After `commitTimeoutMs` without an outcome, this leader is deposed, which stops the committer.
   * - Between attempts, proposals that have been queued for `queueTimeoutMs` are refused.
   */
  async #write(index: number, data: Uint8Array): Promise<WriteResult> {
    const { stateLog, clock, commitTimeoutMs } = this.#ports;
    const began = clock.now();
    for (;;) {
      if (this.#stopFault === undefined) {
        const outcome = await stateLog.append(index - 1, data);
        if (outcome.kind === 'committed') return 'written';
      }
      const found = await this.#readOutcome(index, data);
      if (found === 'lost') this.#depose();
      if (found !== 'unknown') return found;
      if (this.#stopFault !== undefined && clock.now() >= this.#searchUntil) return 'unknown';
      if (clock.now() - began >= commitTimeoutMs()) this.#depose();
      this.#refuseOverdue();
      await new Promise<void>((resolve) => {
        clock.setTimeout(resolve, pollMs(retry, clock.now() - began));
      });
    }
  }

  /** Reads the log to learn whether our record is at `index`. Another writer's record counts only if the stream's leader confirms it. */
  async #readOutcome(index: number, data: Uint8Array): Promise<WriteResult> {
    const { stateLog } = this.#ports;
    const isOurs = (record: LogRecord): boolean => Buffer.compare(record.data, data) === 0;
    // A failed read proves nothing: the outcome stays unknown, and the caller tries again.
    const [record] = await stateLog.read(index, 1).catch(() => []);
    if (record?.seq !== index) return 'unknown';
    if (isOurs(record)) return 'written';
    const confirmed = await stateLog.confirm(index).catch(() => undefined);
    if (confirmed === undefined) return 'unknown';
    return isOurs(confirmed) ? 'written' : 'lost';
  }

  #depose(): void {
    if (this.#stopFault !== undefined) return;
    this.retire();
    this.#ports.onDeposed();
  }

  #refuseOverdue(): void {
    const now = this.#ports.clock.now();
    const overdue = this.#queue.filter(({ deadline }) => deadline <= now);
    if (overdue.length === 0) return;
    this.#queue = this.#queue.filter(({ deadline }) => deadline > now);
    for (const waiting of overdue) waiting.reject(noLeader());
  }

  #settle(responses: readonly ProposalResponse[], index: number): void {
    assert(
      index <= this.#ports.replica.store.index,
      `record ${index} is acknowledged, not applied`,
    );
    for (const response of responses)
      if ('error' in response) response.waiting.reject(response.error);
      else response.waiting.resolve({ result: response.result, index });
  }
}

/**
 * Rejects the proposals of a record that this manager has not applied. `noLeader` tells the caller that nothing was done, and
 * `lostLeadership` that the outcome is unknown. A decision that threw gets `noLeader` instead of its own error, because it may have seen
 * an outdated state.
 */
function rejectUncommitted(responses: readonly ProposalResponse[], writeResult: WriteResult): void {
  for (const response of responses) {
    const wasNothingDone = writeResult === 'lost' || 'error' in response;
    response.waiting.reject(wasNothingDone ? noLeader() : lostLeadership());
  }
}

/** Returns the results of forwarded commands, which the record carries so that their senders can learn the outcome. */
function forwardedResultsIn(responses: readonly ProposalResponse[]): {
  done?: readonly DoneCommand[];
} {
  const done = responses.flatMap((response) =>
    'result' in response && response.waiting.origin.id !== undefined
      ? [{ id: response.waiting.origin.id, result: response.result }]
      : [],
  );
  return done.length === 0 ? {} : { done };
}
