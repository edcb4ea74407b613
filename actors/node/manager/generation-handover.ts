import type { Checkpoint, LogGroup } from '../../../bus/ports.ts';
import { routePeers } from '../../../domain/managers/membership/form.ts';
import { missingReplicaReason } from '../../../domain/managers/membership/plan.ts';
import type { LogForm } from '../../../domain/model/objects.ts';
import { pollMs, within } from '../../../lib/async.ts';
import { type Clock, pause } from '../../../lib/clock.ts';
import type { Report } from '../../../lib/report.ts';
import { firstToEnd } from '../../../lib/scopes.ts';
import type { Manager } from '../../manager/manager.ts';
import type { LogFollower } from './log-follower.ts';
import type { OwnManager } from './own-manager.ts';
import type { ManagerFiles, ManagerLinks } from './ports.ts';

/** Pause between attempts to create the log of several managers, ms. */
const createRetryMs = 100;
/** The number of replicas with which a log's stream is created. */
const initialReplicas = { standalone: 1, clustered: 2 } as const;

/** The servers that keep the log of this manager's generation. All promises reject when the scope ends. */
export interface LogServers extends Pick<ManagerLinks, 'ready' | 'create'> {
  /** Resolves when the log has an up-to-date copy on this manager's server. */
  copied(scope: AbortSignal): Promise<void>;
  /** Returns a signal that is aborted when a generation that has not begun must be abandoned. */
  foundingDeadline(): AbortSignal;
}

export interface GenerationHandoverOptions {
  readonly own: Pick<OwnManager, 'membership' | 'moveTo'>;
  readonly files: Pick<ManagerFiles, 'beginGeneration' | 'journal' | 'keepOnly' | 'writePeers'>;
  readonly servers: LogServers;
  readonly others: Pick<LogFollower, 'fetchState' | 'begun'>;
  readonly clock: Clock;
  readonly report: Report;
}

/**
 * Moves a manager from one generation of the state log to the next. A generation is one JetStream stream; a new one begins when the log
 * changes between standalone and clustered. The "founder" creates it from its own state, and the other managers join it.
 *
 * The stored `membership` names this manager's generation, and whether it is `founding` or `joining`. `own.moveTo` stores a new membership.
 *
 * The manager's state machine calls these steps:
 * 1. `advance`, when the current generation is closed: it stores the next membership, with which the manager restarts.
 * 2. `open`, after that restart: the founder creates the log, and a joiner fetches the state.
 * 3. `begun` on the founder, once the log has a record, or `confirm` on a joiner, to become a voter.
 *
 * A crash at any moment leaves enough on the disk to continue. A generation's journal is durable before the membership in it is stored.
 * The previous generation's files are removed only when the new generation has a log, or this manager has joined the new generation.
 */
export class GenerationHandover {
  readonly #options: GenerationHandoverOptions;
  /** Whether this manager is moving to another generation, so that its membership in this one does not matter any more. */
  #isLeaving = false;

  constructor(options: GenerationHandoverOptions) {
    this.#options = options;
  }

  /**
   * Creates the log if this manager is the founder, or fetches the state if it is joining. Returns false if this manager abandoned the
   * generation. Rejects when the scope ends.
   * @param isFirst whether this is the swarm's very first log
   */
  async open(isFirst: boolean, scope: AbortSignal): Promise<boolean> {
    const { own, files, servers, others } = this.#options;
    const { founding, joining, form, generation } = own.membership;
    if (isFirst) await servers.create();
    if (founding !== undefined) {
      // The new stream continues the record numbers of the previous one.
      const firstIndex = founding.after + 1;
      if (form === 'several') {
        const isFounded = await this.#foundWithOthers(firstIndex, scope);
        if (!isFounded) return false;
      } else await servers.create(firstIndex, initialReplicas.standalone);
      files.keepOnly(generation);
    } else if (form === 'several' && joining === true) await servers.ready(scope);
    if (joining === true) await others.fetchState(scope);
    return true;
  }

  /**
   * Creates a clustered log. Returns false if the other managers did not come, or were lost meanwhile.
   * Failures are retried here, because a restart of the manager would reset the time limit, and the swarm accepts no writes meanwhile.
   */
  async #foundWithOthers(firstIndex: number, scope: AbortSignal): Promise<boolean> {
    const { servers, clock, report } = this.#options;
    const limit = firstToEnd([scope, servers.foundingDeadline()]);
    while (!limit.aborted)
      try {
        await within(limit, servers.ready(limit));
        await within(limit, servers.create(firstIndex, initialReplicas.clustered));
        return true;
      } catch (error) {
        if (!limit.aborted) report('log_not_created', { error: String(error) });
        await pause(clock, createRetryMs, limit);
      }
    scope.throwIfAborted();
    await this.#giveUp();
    return false;
  }

  /** Records that this generation has its first record. Writes that are acknowledged from then on may exist only in its log. */
  begun(): void {
    const { own } = this.#options;
    const { founding, ...withoutFounding } = own.membership;
    if (founding !== undefined) own.moveTo(withoutFounding);
  }

  /** Begins a standalone generation. Called when the log's servers are lost, and no other manager can have written to the current log. */
  async retreat(manager: Pick<Manager, 'snapshot'>): Promise<void> {
    this.#isLeaving = true;
    await this.#found(this.#options.own.membership.generation + 1, 'alone', manager.snapshot());
  }

  /** Makes this manager a new generation's founder. A founder is always a voter, even if it was still joining the previous generation. */
  async #found(generation: number, form: LogForm['form'], checkpoint: Checkpoint): Promise<void> {
    const { own, files } = this.#options;
    await files.beginGeneration(generation, checkpoint);
    const { joining: _, ...membership } = own.membership;
    own.moveTo({ ...membership, generation, form, founding: { after: checkpoint.seq } });
  }

  /** Abandons an empty generation that no other manager has joined, and continues standalone in the next one. */
  async #giveUp(): Promise<void> {
    const { own, files, report } = this.#options;
    const { generation } = own.membership;
    report('generation_given_up', { generation });
    const { checkpoint } = await files.journal(generation).load();
    if (checkpoint === undefined)
      throw new Error('the journal of this generation has no checkpoint');
    await files.beginGeneration(generation + 1, checkpoint);
    own.moveTo({ ...own.membership, generation: generation + 1, form: 'alone' });
  }

  /**
   * Moves on from a closed generation. The founder of the next generation begins it at once. The other managers keep their servers running
   * until the next generation has begun, because the founder may need those servers to learn that its last record was written.
   * Rejects when the scope ends.
   */
  async advance(manager: Pick<Manager, 'view' | 'snapshot'>, scope: AbortSignal): Promise<void> {
    const { own, files, others } = this.#options;
    const next = manager.view().cluster()?.log?.next;
    if (next === undefined) return;
    this.#isLeaving = true;
    if (next.founder !== own.membership.nodeId) {
      await others.begun(next.generation, scope);
      // Generation 0 means "unknown": the manager restarts, and asks the others which log to join.
      return own.moveTo({ ...own.membership, generation: 0, form: 'several', joining: true });
    }
    const checkpoint = manager.snapshot();
    files.writePeers(routePeers(manager.view()));
    await this.#found(next.generation, next.form, checkpoint);
  }

  /** Registers this manager as a voter, as soon as its server has a copy of the log. */
  async confirm(manager: Pick<Manager, 'command'>, scope: AbortSignal): Promise<void> {
    const { own, files, servers, report } = this.#options;
    while (!scope.aborted)
      try {
        await servers.copied(scope);
        const { nodeId, generation } = own.membership;
        // A "seated" manager is a voter.
        await manager.command('manager.seated', { nodeId });
        if (this.#isLeaving) return;
        report('manager_seated', { generation });
        const { joining: _, ...asVoter } = own.membership;
        own.moveTo(asVoter);
        return files.keepOnly(generation);
      } catch (error) {
        report('manager_not_seated', { error: String(error) });
      }
  }
}

// The functions below poll the log's servers until the log is copied, this server was removed, or the joiners are lost.

/** Interval between checks of a copy that is in progress, ms. */
const copyPolls = { firstMs: 50, maxMs: 300 } as const;

/**
 * Resolves when the log has an up-to-date copy on this manager's server. Rejects when the scope ends.
 * @param onWaiting receives what is missing, and '' in the end
 */
export async function untilCopied(
  group: Pick<LogGroup, 'survey'>,
  nodeId: string,
  clock: Clock,
  scope: AbortSignal,
  onWaiting: (why: string) => void = () => undefined,
): Promise<void> {
  for (const began = clock.now(); ;) {
    const why = await group.survey().then(
      (survey) => missingReplicaReason(survey, nodeId),
      () => 'the state log servers are not responding',
    );
    scope.throwIfAborted();
    onWaiting(why ?? '');
    if (why === undefined) return;
    await pause(clock, pollMs(copyPolls, clock.now() - began), scope);
    scope.throwIfAborted();
  }
}

/**
 * Times for checking that this manager's nats-server is in the JetStream cluster, ms: the interval while that is in doubt (`check`), the
 * interval while the server is a member (`checkAsMember`), and how long the server must have been missing (`missing`). A JetStream leader
 * that has lost the other servers may wrongly report this server as missing, but such a leader steps down within half of `missing`.
 */
const forgottenMs = { check: 5_000, checkAsMember: 15_000, missing: 20_000 } as const;

/**
 * Resolves when this manager's server is running and connected, but has been missing from the JetStream cluster for `forgottenMs.missing`.
 * That means that the other servers removed this server while it was down. A removed server is not notified, and cannot rejoin under the
 * same name for minutes.
 * Rejects when the scope ends.
 */
export async function untilForgotten(
  group: Pick<LogGroup, 'isMember'>,
  clock: Clock,
  scope: AbortSignal,
): Promise<void> {
  let missingSince: number | undefined;
  for (;;) {
    const isMember = await group.isMember().catch(() => undefined);
    scope.throwIfAborted();
    missingSince = isMember === false ? (missingSince ?? clock.now()) : undefined;
    if (missingSince !== undefined && clock.now() - missingSince >= forgottenMs.missing) return;
    await pause(clock, isMember ? forgottenMs.checkAsMember : forgottenMs.check, scope);
    scope.throwIfAborted();
  }
}

/** How often the joiners' servers are tried, and after how long without a connection they count as lost, ms. */
const joinersMs = { every: 250, lost: 1_500 } as const;

/**
 * Watches the servers of joining managers. Resolves with true when no such server has accepted a TCP connection for `joinersMs.lost`. Even
 * a slow server accepts connections. Resolves with false when `isOver`, or when the scope ends.
 */
export async function areJoinersLost(
  { isListening }: Pick<LogGroup, 'isListening'>,
  routes: () => readonly string[],
  isOver: () => boolean,
  clock: Clock,
  scope: AbortSignal,
): Promise<boolean> {
  let reachedAt = clock.now();
  while (!scope.aborted && !isOver()) {
    const probedAt = clock.now();
    const found = await Promise.all(routes().map((route) => isListening(route)));
    if (found.includes(true)) reachedAt = probedAt;
    else if (clock.now() - reachedAt >= joinersMs.lost) return !scope.aborted && !isOver();
    await pause(clock, joinersMs.every, scope);
  }
  return false;
}
