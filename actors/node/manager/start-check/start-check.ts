import type { StartCheckResponse, StartCheckRequest } from '../../../../bus/bodies.ts';
import { hashOf } from '../../../../bus/log-entry.ts';
import { JournalError } from '../../../../bus/ports.ts';
import { Fault } from '../../../../domain/common/errors.ts';
import {
  type DiskMark,
  type OwnDisk,
  rollbackEvidence,
} from '../../../../domain/managers/membership/starts.ts';
import { type Clock, pause } from '../../../../lib/clock.ts';
import { background, type Report } from '../../../../lib/report.ts';
import { firstToEnd } from '../../../../lib/scopes.ts';
import type { Manager } from '../../../manager/manager.ts';
import type { JournalCheck } from '../../../manager/replica/replica.ts';
import { type LogFollower, otherManagers } from '../log-follower.ts';
import type { OwnManager } from '../own-manager.ts';
import type { ManagerFiles, ManagerPorts } from '../ports.ts';
import { resyncMessage, divergenceMessage, type StartHold } from './starts.ts';

// The start check detects a manager whose disk was rolled back, for example to a VM snapshot, before its nats-server can harm the log.
// Each start of the server gets a number, and each manager remembers a "mark" of every other one: the latest start and record that it
// has seen. For example, a restored manager announces start 5 while another has seen its start 7, which proves the rollback.
//
// `StartCheck.passes` is the side of the starting manager, and uses `queryOthers`. There are three verdicts:
// - `go`: the server may start.
// - `older`: the disk was rolled back. Its state is archived, and the manager joins again.
// - `contradiction`: the journal has diverged from the log, which an operator must resolve.
// The last two are stored as a "hold", which keeps the server from starting.
// `StartCheck.handle` is the side of the other managers, and uses `handleStart`.
//
// The "journal" is a manager's own copy of the state, and `kept` is its last record. The "store" is nats-server's copy of the log. A disk
// is `fresh` if it has no earlier start or no store.

/** Interval between checks of a manager that is not admitted, ms. */
const recheckMs = 3_000;

/** The parts of this node's manager that the start check uses. */
type StartCheckDeps = Pick<OwnManager, 'membership' | 'manager' | 'starts' | 'seen' | 'restart'> & {
  readonly ports: Pick<ManagerPorts, 'client' | 'clock'> & {
    readonly files: Pick<ManagerFiles, 'managers' | 'peers' | 'journal' | 'archive'>;
  };
};

type DiskReport = Omit<StartCheckRequest, 'starts' | 'seen'>;

/** Before a manager's server starts, the other managers report whether they have seen a newer state of its disk. */
export class StartCheck {
  readonly #own: StartCheckDeps;
  readonly #follower: Pick<LogFollower, 'leave'>;
  readonly #report: Report;
  /** The journal's last record before the manager was opened, or undefined if that is unknown. */
  #journalEnd: number | undefined;

  constructor(own: StartCheckDeps, follower: Pick<LogFollower, 'leave'>, report: Report) {
    this.#own = own;
    this.#follower = follower;
    this.#report = report;
  }

  /**
   * Counts the start, and requests the others' consent to use this disk. Returns false if this manager restarts without its state.
   * Waits while its state has diverged from the log. Rejects when the scope ends.
   */
  async passes(scope: AbortSignal): Promise<boolean> {
    const { membership, starts, ports } = this.#own;
    const { generation } = membership;
    if (starts.hold?.kind === 'older') return this.#archiveAndRejoin(starts.hold);
    const begun = await starts.begin(generation);
    if ('older' in begun) return this.#archiveAndRejoin({ why: begun.older });
    const start = starts.starts.at(-1);
    this.#report('server_start', { start: start?.number, id: start?.id });
    const announcement = await this.#describeDisk(generation, begun.fresh);
    this.#journalEnd = announcement.kept;
    for (; ; await pause(ports.clock, recheckMs, scope)) {
      scope.throwIfAborted();
      const verdict = await this.#query(announcement, scope);
      if (verdict.kind === 'older') return this.#archiveAndRejoin(verdict);
      if (verdict.kind === 'contradiction' && starts.hold?.why !== verdict.why) {
        this.#report('log_contradicted', { why: divergenceMessage(verdict.why) }, 'warn');
        await starts.setHold(verdict);
      }
      if (verdict.kind === 'go' && verdict.sure) await starts.setHold(undefined);
      if (starts.hold === undefined) return true;
      // The state has diverged. Keep checking, unless the others have moved to a later generation that this manager can join.
      if (await this.#follower.leave(scope)) return false;
    }
  }

  #query(announcement: DiskReport, scope: AbortSignal): Promise<StartVerdict> {
    const { membership, ports, starts, seen } = this.#own;
    const { files, client, clock } = ports;
    return queryOthers(
      {
        others: () => otherManagers(files, membership.nodeId),
        announcement: ({ nodeId }) => {
          const mark = seen.of(nodeId);
          return {
            ...announcement,
            starts: starts.starts,
            ...(mark !== undefined && { seen: mark }),
          };
        },
        send: ({ addr }, message, within) => client.announceStart(addr, message, within),
        isFresh: announcement.fresh,
        isEmpty: announcement.fresh && membership.joining === true,
        renumber: async (above) => {
          await starts.begin(announcement.generation, above);
        },
        clock,
      },
      scope,
    );
  }

  /** Describes this disk's state in the given generation, for the announcement to the other managers. */
  async #describeDisk(generation: number, isFirst: boolean): Promise<DiskReport> {
    const { starts, ports } = this.#own;
    const { files } = ports;
    const fresh = isFirst || !starts.hasStore(generation);
    const announcement = { generation, fresh, managers: files.peers().length, hash: '' };
    try {
      const { checkpoint, records } = await files.journal(generation).load();
      const last = records.at(-1);
      if (last !== undefined) return { ...announcement, kept: last.seq, hash: hashOf(last.data) };
      return { ...announcement, kept: checkpoint?.seq ?? 0, hash: checkpoint?.hash ?? '' };
    } catch (error) {
      // A damaged journal proves nothing, and is fetched again later.
      if (error instanceof JournalError) return announcement;
      throw error;
    }
  }

  /**
   * Archives the rolled-back state, and restarts the manager so that it fetches the cluster's state from the others. With only two
   * managers, the JetStream store stays and is brought up to date. That is safe, because neither writes without the other. It is also
   * necessary, because the other one could not admit a new server without this one.
   */
  async #archiveAndRejoin({ why, managers = 0 }: Omit<StartHold, 'kind'>): Promise<false> {
    const own = this.#own;
    const { starts, seen } = own;
    const { files } = own.ports;
    const managerCount = Math.max(managers, files.peers().length);
    // The hold is stored first, so that the next start repeats the following steps after a crash.
    await starts.setHold({ kind: 'older', why, managers: managerCount });
    const { founding: _, ...membership } = own.membership;
    const includesStore = managerCount > 2;
    const dir = files.archive(membership.generation, includesStore);
    await seen.forget();
    await starts.markArchived({ why, dir });
    this.#report('rolled_back_disk_set_aside', { why, dir, todo: resyncMessage }, 'warn');
    own.restart({ ...membership, joining: true });
    return false;
  }

  /**
   * Handles another manager's announcement of a start. It works without a running log, so that two managers that start at once receive
   * each other's. Rejects with a `Fault`.
   * @param nodeId from a manager's certificate that the sender has shown and proved
   */
  async handle(nodeId: string, announcement: StartCheckRequest): Promise<StartCheckResponse> {
    const { manager, ports, starts, seen } = this.#own;
    this.#requireManager(nodeId);
    const response = await handleStart(announcement, {
      // During a hold this manager's own state is in doubt, and so are its marks. They must not make another disk look rolled back.
      seen: starts.hold === undefined ? seen.of(nodeId) : undefined,
      note: (mark) => {
        seen.note(nodeId, mark);
        return seen.flush();
      },
      own: this.#ownDisk(manager),
      managers: ports.files.peers().length,
      // A manager that already has a hold reports true, so that it is not restarted again.
      hasHadQuorum: () => starts.hold !== undefined || manager?.hasHadQuorum() === true,
      onOlder: (why, managers) => this.#restartWithHold({ kind: 'older', why, managers }, nodeId),
      isOnLog: (kept, hash) =>
        manager?.generation === announcement.generation
          ? manager.isOnLog(kept, hash)
          : Promise.resolve('unknown'),
    });
    if (typeof response.log === 'string')
      this.#reportDivergence(nodeId, announcement, response.log);
    return response;
  }

  /** Refuses nodes that are no longer managers as far as this one knows: they must not end another manager's server. */
  #requireManager(nodeId: string): void {
    const view = this.#own.manager?.view();
    const isKnown =
      view === undefined
        ? this.#own.ports.files.peers().some((peer) => peer.nodeId === nodeId)
        : view.node(nodeId)?.role === 'manager';
    if (!isKnown) throw new Fault('PermissionDenied', `node ${nodeId} is not a manager`);
  }

  /** Describes this manager's own disk. A joining manager reports no starts, because it has no state that could be rolled back. */
  #ownDisk(manager: Manager | undefined): OwnDisk {
    const { joining, generation } = this.#own.membership;
    if (joining === true) return { generation, starts: [] };
    const { starts } = this.#own.starts;
    const kept = manager?.view().index ?? this.#journalEnd;
    return kept === undefined ? { generation, starts } : { generation, starts, kept };
  }

  /** Restarts the manager after a rollback was detected, even if the hold cannot be stored. The next start runs the same check. */
  #restartWithHold(hold: StartHold, detectedBy: string): void {
    const own = this.#own;
    const report = this.#report;
    report('disk_rolled_back', { why: hold.why, by: detectedBy }, 'warn');
    const holdStored = own.starts
      .setHold(hold)
      .catch((error: unknown) => report('hold_not_kept', { error: String(error) }, 'warn'));
    background(
      holdStored.then(() => own.restart()),
      report,
      'not_restarted',
    );
  }

  /** Records in the state, as a notice for operators, that another manager has diverged from the log. */
  #reportDivergence(nodeId: string, { starts }: StartCheckRequest, why: string): void {
    const body = { nodeId, ...starts.at(-1), notice: divergenceMessage(why) };
    this.#own.manager
      ?.command('manager.started', body)
      .catch((error: unknown) => this.#report('notice_not_taken', { error: String(error) }));
  }
}

/** What a manager needs to respond to another one that is about to start its server. */
export interface StartHandlerPorts {
  /** This manager's mark of the sender. Undefined if there is none, or while this manager's own state is in doubt. */
  readonly seen: DiskMark | undefined;
  /** Durably stores a new mark of the sender. */
  readonly note: (mark: DiskMark) => Promise<void>;
  readonly own: OwnDisk;
  /** How many managers this one knows of, including itself. */
  readonly managers: number;
  /** Reports whether this manager was part of a majority since it started. Others' marks of it may then belong to another history. */
  readonly hasHadQuorum: () => boolean;
  /** Called when this manager's own disk turns out to be rolled back. */
  readonly onOlder: (why: string, managers: number) => void;
  /** Compares the last record of the sender's journal with the log. */
  readonly isOnLog: (kept: number, hash: string) => Promise<JournalCheck>;
}

/** Responds to another manager's start announcement. It checks both directions: the sender's disk may be rolled back, or this one. */
export async function handleStart(
  announcement: StartCheckRequest,
  ports: StartHandlerPorts,
): Promise<StartCheckResponse> {
  const { seen, note, own, managers, hasHadQuorum, onOlder, isOnLog } = ports;
  const ownRollbackReason = rollbackEvidence(own, announcement.seen);
  // `ending` in the response tells the sender that this manager's own disk is the rolled-back one, and that it is stopping its server.
  const ending = ownRollbackReason !== undefined && !hasHadQuorum();
  if (ending) onOlder(ownRollbackReason, Math.max(managers, announcement.managers));
  const baseResponse = { seen: seen?.number ?? 0, managers, ...(ending && { ending }) };
  // A `fresh` disk has no earlier start, so it cannot be rolled back.
  const older = announcement.fresh ? undefined : rollbackEvidence(announcement, seen);
  if (older !== undefined) return { ...baseResponse, older };
  const latestStart = announcement.starts.at(-1);
  if (latestStart !== undefined)
    await note({
      ...latestStart,
      kept: announcement.kept ?? 0,
      generation: announcement.generation,
    });
  // The sender's journal is compared with the log only if it has one, and if this manager's own disk is sound.
  if (ending || announcement.fresh || announcement.kept === undefined) return baseResponse;
  const check = await isOnLog(announcement.kept, announcement.hash);
  if (check === 'unknown') return baseResponse;
  // `log` is true if the sender's journal agrees with the log, and otherwise describes the conflict.
  return { ...baseResponse, log: check === 'agrees' ? true : check.contradiction };
}

/** What a starting manager needs to query the other managers. `T` identifies another manager. */
export interface StartQueryPorts<T> {
  readonly others: () => readonly T[];
  readonly announcement: (other: T) => StartCheckRequest;
  /** Sends the announcement to another manager. Rejects if it does not respond, and when `scope` ends. */
  readonly send: (
    other: T,
    announcement: StartCheckRequest,
    scope: AbortSignal,
  ) => Promise<StartCheckResponse>;
  /** Whether this disk has no earlier starts, and so does not know what the others have seen of the previous disk. */
  readonly isFresh: boolean;
  /** Whether this manager has no state of its own. The others are then queried repeatedly, until one responds or the time is up. */
  readonly isEmpty: boolean;
  /** Gives the start a new number that is greater than `above`. */
  readonly renumber: (above: number) => Promise<void>;
  readonly clock: Clock;
}
/** The result of the start check: the server may start (`go`), the journal has diverged, or the disk was rolled back. */
export type StartVerdict =
  /** `sure`: a manager that knows the log's end has confirmed that the journal is on it. */
  | { readonly kind: 'go'; readonly sure: boolean }
  | { readonly kind: 'contradiction'; readonly why: string }
  /** This disk was rolled back. `managers` is the highest number of managers that any response has reported. */
  | { readonly kind: 'older'; readonly why: string; readonly managers: number };

/** Times, ms. `response`: the timeout of one round of requests. `whole`: the limit for all rounds. `again`: the pause between rounds. */
const timesMs = { response: 2_000, whole: 15_000, again: 300 } as const;

/**
 * Asks the other managers whether this disk may be used. Managers that do not respond are ignored, because the majority must continue.
 * After each round of requests:
 * - If a response reports a rollback or a contradiction, that verdict is returned.
 * - If this disk is fresh and the others have seen starts of an earlier disk, this start is renumbered (once), and the round is repeated.
 * - If another manager is still stopping its rolled-back server, or this manager has no state and nobody has responded, the round is
 * repeated until `timesMs.whole` has passed.
 * - Otherwise the verdict is `go`.
 */
export async function queryOthers<T>(
  ports: StartQueryPorts<T>,
  scope: AbortSignal,
): Promise<StartVerdict> {
  const { others, clock, renumber, isFresh, isEmpty } = ports;
  const deadline = clock.now() + timesMs.whole;
  const stoppingManagers = new Set<T>();
  let mayNeedRenumbering = isFresh;
  const peers = others();
  for (;;) {
    const responses = await queryAll(ports, peers, scope);
    scope.throwIfAborted();
    for (const [other, response] of responses)
      if (response.ending === true) stoppingManagers.add(other);
      else stoppingManagers.delete(other);
    const verdict = verdictOf([...responses.values()]);
    if (verdict.kind !== 'go') return verdict;
    // A fresh disk counts its starts anew. If the others have seen starts of an earlier disk, it continues above those and asks again.
    const highestSeenStart = Math.max(0, ...[...responses.values()].map(({ seen }) => seen));
    if (mayNeedRenumbering && responses.size > 0) {
      mayNeedRenumbering = false;
      if (highestSeenStart > 0) {
        await renumber(highestSeenStart);
        continue;
      }
    }
    const isPeerStopping = stoppingManagers.size > 0;
    const needsFirstResponse = isEmpty && responses.size === 0;
    const mustAskAgain = isPeerStopping || needsFirstResponse;
    if (!mustAskAgain || clock.now() >= deadline) return verdict;
    await pause(clock, timesMs.again, scope);
  }
}

function verdictOf(responses: readonly StartCheckResponse[]): StartVerdict {
  const older = responses.find((response) => response.older !== undefined)?.older;
  const managers = Math.max(0, ...responses.map((response) => response.managers));
  if (older !== undefined) return { kind: 'older', why: older, managers };
  const contradiction = responses.find(({ log }) => typeof log === 'string')?.log;
  if (typeof contradiction === 'string') return { kind: 'contradiction', why: contradiction };
  return { kind: 'go', sure: responses.some(({ log }) => log === true) };
}

/** Queries all other managers once. Stops waiting when a manager confirms the journal against the log, which covers all that others saw. */
async function queryAll<T>(
  { announcement, send, clock }: StartQueryPorts<T>,
  others: readonly T[],
  scope: AbortSignal,
): Promise<ReadonlyMap<T, StartCheckResponse>> {
  const responses = new Map<T, StartCheckResponse>();
  const end = new AbortController();
  const timer = clock.setTimeout(() => end.abort(), timesMs.response);
  const within = firstToEnd([scope, end.signal]);
  await Promise.all(
    others.map(async (other) => {
      // managers that do not respond get another request in the next round
      const response = await send(other, announcement(other), within).catch(() => undefined);
      if (response === undefined) return;
      responses.set(other, response);
      if (response.log === true) end.abort();
    }),
  );
  clock.clearTimeout(timer);
  end.abort();
  return responses;
}
