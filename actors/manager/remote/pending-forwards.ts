import type { LogEntry } from '../../../bus/log-entry.ts';
import { background } from '../../../lib/report.ts';
import type { Runtime } from '../../../lib/runtime.ts';
import { isLostLeadership, noResponse } from '../faults.ts';
import type { Committed } from '../leader/committer.ts';
import type { Replica } from '../replica/replica.ts';

/** The result from one manager, or undefined if it certainly did nothing, so that the request may be sent to another. */
export type ForwardOutcome<T> = T | undefined;

/** What the leader's reply reveals about a forwarded command. */
export type SendOutcome = 'unknown' | 'not-applied' | Committed<unknown>;

/** How long the leader's reply may lag behind the record, ms. Afterwards the leader's index is polled at this interval. */
const replyLagMs = 250;

export interface PendingForwardsPorts extends Pick<Runtime, 'clock' | 'report'> {
  readonly replica: Replica;
  /** Requests the index of the leader's state. Resolves with undefined if there is no reply. */
  readonly leaderIndex: () => Promise<number | undefined>;
}

interface PendingForward {
  readonly epoch: number;
  /** The command's result, once its record has arrived in the local copy of the log. */
  done?: Committed<unknown>;
  timer?: number;
  readonly settle: (outcome: ForwardOutcome<Committed<unknown>>) => void;
}

/**
 * Tracks the commands that this follower has forwarded to the leader. If a reply is lost, the outcome is read from the local copy of
 * the log. A command is addressed to the leader of one epoch (term), and the command's record contains the command's ID. So once a record
 * of a newer epoch arrives, a command without a record was certainly not applied.
 *
 * While that leader still leads, a result counts only when the leader's own state has the record too. Otherwise the leader's clients
 * could see an older state than was acknowledged here.
 */
export class PendingForwards {
  readonly #ports: PendingForwardsPorts;
  readonly #open = new Map<string, PendingForward>();

  constructor(ports: PendingForwardsPorts) {
    this.#ports = ports;
    const { replica } = ports;
    replica.watch((_, entry) => this.#onRecord(entry, replica.store.index));
  }

  /**
   * Sends a command and waits for its outcome. Rejects with `noResponse` if the outcome is still unknown after `limitMs`. Also rejects with
   * the error of `send`, unless that error only means that the leader was deposed.
   * @param send sends the command to the leader
   */
  run(
    { id, epoch }: { readonly id: string; readonly epoch: number },
    send: () => Promise<SendOutcome>,
    limitMs: number,
  ): Promise<ForwardOutcome<Committed<unknown>>> {
    const { clock } = this.#ports;
    let timer: number;
    return new Promise<ForwardOutcome<Committed<unknown>>>((resolve, reject) => {
      timer = clock.setTimeout(() => reject(noResponse()), limitMs);
      this.#open.set(id, { epoch, settle: resolve });
      send().then(
        (outcome) => {
          if (outcome === 'not-applied') resolve(undefined);
          else if (outcome !== 'unknown') resolve(outcome);
        },
        (error: unknown) => {
          // A deposed leader does not know the outcome either, so the wait continues until the log reveals the outcome.
          if (!isLostLeadership(error)) reject(error);
        },
      );
    }).finally(() => {
      clock.clearTimeout(timer);
      const confirming = this.#open.get(id)?.timer;
      clock.clearTimeout(confirming);
      this.#open.delete(id);
    });
  }

  /** Notes the results of the forwarded commands that a record names (`done`), and settles all commands that went to an older epoch. */
  #onRecord({ epoch, done }: LogEntry, index: number): void {
    for (const { id, result } of done ?? []) {
      const forward = this.#open.get(id);
      if (forward === undefined) continue;
      forward.done = { result, index };
      this.#confirmLater(id, forward, forward.done);
    }
    for (const forward of this.#open.values())
      if (forward.epoch < epoch) forward.settle(forward.done);
  }

  /** Polls the leader's index, in case its reply was lost, and settles the command once the leader's state has its record. */
  #confirmLater(id: string, forward: PendingForward, done: Committed<unknown>): void {
    const { clock, leaderIndex, report } = this.#ports;
    const confirm = async (): Promise<void> => {
      const index = await leaderIndex();
      if (index !== undefined && index >= done.index) forward.settle(done);
      else if (this.#open.get(id) === forward) this.#confirmLater(id, forward, done);
    };
    forward.timer = clock.setTimeout(
      () => background(confirm(), report, 'command_not_confirmed'),
      replyLagMs,
    );
  }
}
