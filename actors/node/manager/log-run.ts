import { JournalError } from '../../../bus/ports.ts';
import { levelOf, requireLevel, levelTooLowError } from '../../../domain/store/format/levels.ts';
import { isVoter } from '../../../domain/managers/membership/form.ts';
import { aborted, timeoutOn } from '../../../lib/clock.ts';
import { background, type Report } from '../../../lib/report.ts';
import { firstToEnd } from '../../../lib/scopes.ts';
import type { Manager } from '../../manager/manager.ts';
import type { ManagerEvent, ManagerOptions } from '../../manager/ports.ts';
import type { NodeIdentity } from '../identity.ts';
import { announceAddresses, announceStart, followState, keepMarks, watchDisk } from './duties.ts';
import {
  areJoinersLost,
  GenerationHandover,
  untilCopied,
  untilForgotten,
} from './generation-handover.ts';
import { LogFollower } from './log-follower.ts';
import type { OwnManager } from './own-manager.ts';
import type { ManagerLinks } from './ports.ts';

/** How long a founder tries to create a clustered log before it abandons the generation, ms. */
const foundingTimeoutMs = 30_000;
const aloneToDo =
  'restore the store, or recover from the journal: docker swarm init --force-new-cluster';

/**
 * One run of this node's manager in one generation of the state log, with its connections to its own nats-server. A generation is one
 * JetStream stream. Its "founder" creates it, and its `form` is 'several' if it is clustered.
 *
 * The manager's state machine calls the methods in this order:
 * 1. `open` connects and loads the state. It sets the fields `#links`, `#handover` and `#manager`.
 * 2. `start` starts the manager.
 * 3. `join` makes it a voter, if it is joining. `serve` then runs its background jobs.
 * 4. `handOver` or `retreat` moves to another generation, if this one ends.
 * 5. `close` stops everything, and may follow any step. The next run gets a new instance.
 */
export class LogRun {
  readonly #own: OwnManager;
  readonly #report: Report;
  readonly #follower: LogFollower;
  readonly #form: NodeIdentity['form'];
  readonly #end = new AbortController();
  /** Aborts if this manager founds a clustered generation, and the joining managers are lost before one of them becomes a voter. */
  readonly #joinersLost = new AbortController();
  #opening: Promise<void> | undefined;
  #closed: Promise<void> | undefined;
  #links: ManagerLinks | undefined;
  #handover: GenerationHandover | undefined;
  #manager: Manager | undefined;
  #isStarted = false;

  constructor(own: OwnManager) {
    this.#own = own;
    this.#form = own.identity.form;
    this.#report = own.ports.reportOf('manager');
    this.#follower = new LogFollower(own, this.#report);
  }

  /** Connects, creates or fetches the state, and loads it. Resolves when the manager can start. */
  open(): Promise<void> {
    this.#opening = this.#open(this.#end.signal);
    return this.#opening;
  }

  async #open(scope: AbortSignal): Promise<void> {
    const { ports, identity, isFounding } = this.#own;
    const { form, founding, joining } = identity;
    const links = await ports.connect(identity, this.#report, scope);
    this.#links = links;
    if (form === 'several' && founding !== undefined)
      background(this.#watchJoiners(links, scope), this.#report, 'joiners_not_watched');
    // `seek` registers this manager, which must follow the connect to its own server. A single manager closes its log as soon as any
    // program listens at the joiner's address.
    if (joining === true) this.#follower.seek(scope).catch(this.#crash);
    const handover = this.#handoverOf(links);
    this.#handover = handover;
    const isOpen = await handover.open(isFounding, scope);
    // If this manager has abandoned the generation, it restarts in another one, which aborts this scope.
    if (!isOpen) await aborted(scope);
    scope.throwIfAborted();
    this.#manager = await this.#openManager(links, scope);
    requireLevel(this.#manager.view().cluster(), ports.featureLevel);
    scope.throwIfAborted();
  }

  /** Opens the manager from its journal. If that is damaged and there are other managers, the state is fetched from them first. */
  async #openManager(links: ManagerLinks, scope: AbortSignal): Promise<Manager> {
    const { dirs, space, clock } = this.#own.ports;
    const report = this.#report;
    const freeSpaceLevel = watchDisk({ dir: dirs.state, space, clock, report }, scope);
    const open = (): Promise<Manager> =>
      this.#own.ports.openManager({ ...this.#options(links), freeSpaceLevel });
    try {
      return await open();
    } catch (error) {
      if (!(error instanceof JournalError) || this.#own.identity.form !== 'several') throw error;
      report('journal_damaged', { error: error.message }, 'warn');
      await this.#follower.fetchState(scope);
      return open();
    }
  }

  #options({ bus, log, group }: ManagerLinks): ManagerOptions {
    const { identity, ports } = this.#own;
    const { nodeId, generation, form = 'alone', founding } = identity;
    return {
      ...ports,
      ...ports.leading(this.#report),
      nodeId,
      generation,
      form,
      noGrantSince: this.#own.noGrantSince,
      isFounder: founding !== undefined,
      bus,
      stateLog: log,
      group,
      journal: ports.files.journal(generation),
      writeError: () => this.#own.writeError,
      emit: (event) => this.#onEvent(event),
      report: this.#report,
    };
  }

  #onEvent(event: ManagerEvent): void {
    const { identity, seen, send } = this.#own;
    switch (event.type) {
      case 'crashed':
      case 'closed':
      case 'stranded':
        return send(event);
      case 'contradicted':
        return this.#onDivergence(event.why);
      case 'begun':
        return this.#handover?.begun();
      // Remember how far each other manager has the log on its disk, to detect a later rollback of that disk.
      case 'kept':
        for (const [id, upTo] of Object.entries(event.kept))
          if (id !== identity.nodeId) seen.notePersisted(id, identity.generation, upTo);
    }
  }

  readonly #crash = (error: unknown): void => {
    if (!this.#end.signal.aborted) this.#own.send({ type: 'crashed', error });
  };

  #handoverOf(links: ManagerLinks): GenerationHandover {
    const own = this.#own;
    const { files, clock } = own.ports;
    const { nodeId } = own.identity;
    return new GenerationHandover({
      own,
      files,
      servers: {
        ready: (scope) => links.ready(scope),
        create: (first, copies) => links.create(first, copies),
        copied: async (scope) => {
          const onWaiting = (waitsFor: string): void =>
            own.emit({ type: 'part.status', status: { waitsFor } });
          await untilCopied(links.group, nodeId, clock, scope, onWaiting);
          // The cluster depends on this manager once it is a voter, so nothing else of its join may be pending by then.
          await own.untilSession();
        },
        foundingDeadline: () =>
          firstToEnd([timeoutOn(clock, foundingTimeoutMs), this.#joinersLost.signal]),
      },
      others: this.#follower,
      clock,
      report: this.#report,
    });
  }

  /** Starts the opened manager, which then takes part in the cluster. */
  start(): void {
    const own = this.#own;
    const { ports, identity } = own;
    const manager = this.#mustManager();
    const links = this.#links;
    const scope = this.#end.signal;
    if (links === undefined) return;
    // Stop this manager if the swarm's feature level rises above what this version supports.
    manager.watch((applied) => {
      for (const { kind, after } of applied)
        if (kind === 'cluster' && levelOf(after) > ports.featureLevel)
          this.#crash(levelTooLowError(levelOf(after), ports.featureLevel));
    });
    if (identity.form === 'several')
      background(this.#awaitForgotten(links, scope), this.#report, 'log_server_not_watched');
    followState(own, manager, links, this.#report, scope);
    manager.start();
    this.#isStarted = true;
    own.setManager(manager);
    own.emit({ type: 'part.up', part: 'manager' });
    if (this.#joinersLost.signal.aborted) manager.retreat();
  }

  /** Completes a join, and resolves when this manager is a voter. */
  async join(scope: AbortSignal): Promise<void> {
    await this.#handover?.confirm(this.#mustManager(), scope);
  }

  /** Runs the manager's background jobs (duties.ts) until the scope ends. */
  async serve(scope: AbortSignal): Promise<void> {
    const own = this.#own;
    const report = this.#report;
    const manager = this.#mustManager();
    const announced = announceAddresses(own, manager, report, scope);
    if (own.identity.form !== 'several') return announced;
    await Promise.all([
      announced,
      announceStart(own, manager, report, scope),
      keepMarks(own, manager, report, scope),
      this.#follower.watch(manager, scope),
    ]);
  }

  /** Moves to the next generation after this one was closed. */
  async handOver(scope: AbortSignal): Promise<void> {
    await this.#handover?.advance(this.#mustManager(), scope);
  }
  /** Abandons this generation, and moves to a new standalone one. */
  async retreat(): Promise<void> {
    await this.#handover?.retreat(this.#mustManager());
  }

  /** Stops the manager and closes its connections; its server runs on. */
  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  async #close(): Promise<void> {
    this.#end.abort();
    // A running `open` ends with the scope. It is awaited, because it may still open connections or the manager, which are closed below.
    await this.#opening?.catch(() => undefined);
    this.#own.setManager(undefined);
    await this.#manager?.stop();
    // In a clustered log, this manager may have supported a leader's lease until now, so its next run must wait for that lease to expire.
    // A standalone manager supports no other leader, so the first join need not wait.
    if (this.#manager !== undefined && this.#form === 'several')
      this.#own.noGrantSince = this.#own.ports.clock.now();
    await this.#links?.close();
  }

  #mustManager(): Manager {
    if (this.#manager === undefined) throw new Error('the manager has not been opened');
    return this.#manager;
  }

  /** Makes this manager continue alone if the joining managers are lost, because a group of two accepts no record without both. */
  async #watchJoiners({ group }: ManagerLinks, scope: AbortSignal): Promise<void> {
    const { identity, ports } = this.#own;
    const otherRoutes = (): readonly string[] =>
      ports.files
        .peers()
        .filter((peer) => peer.nodeId !== identity.nodeId)
        .map((peer) => peer.route);
    const hasOtherVoters = (): boolean => {
      const managers = [...(this.#manager?.view().managers() ?? [])];
      return managers.some((node) => isVoter(node) && node.id !== identity.nodeId);
    };
    if (!(await areJoinersLost(group, otherRoutes, hasOtherVoters, ports.clock, scope))) return;
    this.#report('joiners_lost', { generation: identity.generation });
    this.#joinersLost.abort();
    if (this.#isStarted) this.#manager?.retreat();
  }

  /** Waits until this manager's server was removed from the log's group during an absence, and then rejoins under another server name. */
  async #awaitForgotten({ group }: ManagerLinks, scope: AbortSignal): Promise<void> {
    const { ports, identity } = this.#own;
    // It rejects only when the scope is aborted.
    await untilForgotten(group, ports.clock, scope).catch(() => undefined);
    if (scope.aborted) return;
    this.#report('log_server_taken_out', { generation: identity.generation });
    this.#own.joinAgain();
  }

  /**
   * Handles a divergence of this manager's state from the log. In a clustered log, this manager stays stopped until an operator decides,
   * and the other managers continue. A standalone manager reports the failure and keeps checking.
   */
  #onDivergence(why: string): void {
    const { identity, starts, emit } = this.#own;
    if (identity.form !== 'several') {
      const text = `the journal has diverged from the state log: ${why}; ${aloneToDo}`;
      return emit({ type: 'part.failed', part: 'manager', error: new Error(text) });
    }
    // The hold is stored on the disk, and keeps this manager's server from starting again.
    starts
      .setHold({ kind: 'contradiction', why })
      .then(() => this.#own.restart())
      .catch(this.#crash);
  }
}
