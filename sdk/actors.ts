import type { AnyActorLogic, AnyActorRef, InputFrom, SnapshotFrom } from 'xstate';
import { errorText } from '../domain/common/errors.ts';
import { aborted } from '../lib/clock.ts';
import { inScope } from '../lib/scopes.ts';
import { type ChildActor, type Incarnation, Registry } from '../supervisors/registry.ts';
import { Supervisor } from '../supervisors/supervisor.ts';
import { objectRestarts } from '../supervisors/trees.ts';
import { SwarmError } from './errors.ts';
import { PersistedState } from './persisted-state.ts';
import { Lease, type LeaseOptions } from './lease.ts';
import { type ClientLink, noResponse } from './link.ts';
import { type ActorEvent, type ActorView, subjectOf } from './remote-actor.ts';

/** The options for running a program's own xstate actor. A "copy" is one of several processes that use the same client credentials. */
export interface RunOptions<T extends AnyActorLogic> extends LeaseOptions {
  /**
   * Runs the actor in only one copy of the program. The others stand by, and one of them starts it, with its kept state, when that copy
   * stops or loses its connection.
   */
  readonly standby?: boolean;
  /**
   * Creates the actor's input on every start and restart.
   * @param kept the last state persisted by `keep`, possibly by an earlier process
   */
  readonly input?: (kept?: object) => InputFrom<T>;
  /**
   * Selects the state to persist in the cluster across failures and restarts (up to 64 KiB of JSON). It is saved at most once per second
   * and when the actor stops, so a process crash can lose the last second of changes.
   */
  readonly keep?: (snapshot: SnapshotFrom<T>) => object;
  /** Selects JSON data to publish to other clients along with the actor's state. */
  readonly show?: (snapshot: SnapshotFrom<T>) => unknown;
  /** Called when the actor fails, or when its state cannot be persisted or published. A failed actor is restarted with a backoff of up to 8 s. */
  readonly onFailure?: (error: unknown) => void;
}

interface Run extends RunOptions<AnyActorLogic> {
  /** Stores what the option `keep` selects. It is absent without that option. */
  readonly kept?: PersistedState | undefined;
}

/** The valid names of actors. A name becomes one token of a NATS subject, so it cannot contain dots or wildcards. */
const actorName = /^[\w-]{1,63}$/;
const rowsMax = 1_000;

/** A registry that reports every snapshot of each actor instance, and its end. */
class ObservedRegistry extends Registry {
  readonly #onChange: (address: string, actor: ChildActor) => void;

  constructor(onChange: (address: string, actor: ChildActor) => void) {
    super();
    this.#onChange = onChange;
  }

  override set(address: string, actor: ChildActor, about: Incarnation): void {
    super.set(address, actor, about);
    const notify = (): void => this.#onChange(address, actor);
    (actor as unknown as AnyActorRef).subscribe({ next: notify, complete: notify, error: notify });
  }
}

/** An actor that runs only while this copy holds its lease. Aborting `end` stops it; `ended` resolves once the lease is released. */
interface Standby {
  readonly end: AbortController;
  readonly ended: Promise<void>;
}

/**
 * Supervises this client's actors and exposes them on the bus, where other clients can send them events and watch their state.
 *
 * A plain actor loads its persisted state and starts at once. An actor with the option `standby` first competes with the program's other
 * copies for a lease. It starts when this copy gets the lease, stops when the lease is lost, and then competes again.
 */
export class OwnActors {
  readonly #link: ClientLink;
  readonly #program: string;
  /** Identifies this process among the copies of the program, which all share one client name. */
  readonly #copyId: string;
  /** The options of the actors that were started here. An actor that only stands by has no entry. */
  readonly #started = new Map<string, Run>();
  /** The actors with the option `standby`, whether or not this copy holds their lease at the moment. */
  readonly #standbys = new Map<string, Standby>();
  /** The actors whose persisted state is being fetched. */
  readonly #loadingState = new Set<string>();
  readonly #registry = new ObservedRegistry((name, actor) => this.#publishState(name, actor));
  readonly #supervisor: Supervisor;

  /** @param program the client's name */
  constructor(link: ClientLink, program: string) {
    this.#link = link;
    this.#program = program;
    this.#copyId = link.newHolder();
    this.#supervisor = new Supervisor({
      clock: link.clock,
      registry: this.#registry,
      // `onFailure` notifies the program
      report: () => undefined,
      restarts: {
        restart: 'transient',
        flags: objectRestarts,
        random: Math.random,
        onEscalate: () => undefined,
        onRestart: (name, error) => this.#started.get(name)?.onFailure?.(error),
      },
    });
    this.#serveRequests();
    // The subject is `natswarm.v1.actor.PROGRAM.ACTOR.started`, so token 4 is the actor's name.
    link.subscribe(subjectOf(program, '*', 'started'), (message) =>
      this.#warnOfDuplicate(message.subject.split('.')[4] ?? '', message.json()),
    );
    // Publish all states again, because messages were lost while the connection was down.
    link.onReconnect(() => {
      for (const [name, actor] of this.#supervisor.list()) this.#publishState(name, actor);
    });
  }

  /** Serves other clients' requests. Every copy receives them. One that only stands by stays silent, so that the lease's holder responds. */
  #serveRequests(): void {
    const serveActors = (verb: string, respond: (name: string, body: unknown) => unknown): void =>
      this.#link.serve(subjectOf(this.#program, '*', verb), (name, body) => {
        const isStandingBy = this.#standbys.has(name) && !this.#started.has(name);
        return isStandingBy ? noResponse : respond(name, body);
      });
    serveActors('send', (name, event) => this.#send(name, event));
    serveActors('get', (name) => this.#view(name, this.#requireRunning(name)));
    this.#link.serve(subjectOf(this.#program, 'tree'), () => {
      const areAllStandingBy = this.#standbys.size > 0 && this.#started.size === 0;
      return areAllStandingBy ? noResponse : this.#tree();
    });
  }

  /** Starts an actor, or stands by for it. Rejects if one with this name is already running. */
  async run<T extends AnyActorLogic>(
    name: string,
    logic: T,
    options: RunOptions<T>,
  ): Promise<void> {
    if (!actorName.test(name))
      throw new SwarmError(
        'InvalidArgument',
        `invalid name "${name}": use letters, digits, "_" and "-"`,
      );
    const isNameTaken =
      this.#supervisor.has(name) || this.#loadingState.has(name) || this.#standbys.has(name);
    if (isNameTaken) throw new SwarmError('AlreadyExists', `an actor "${name}" runs`);
    const run = options as RunOptions<AnyActorLogic>;
    if (options.standby) return this.#standBy(name, logic, run);
    this.#loadingState.add(name);
    try {
      // An earlier actor of this name may have ended by itself. Its final state must be saved before the state is loaded again.
      await this.#started.get(name)?.kept?.end();
      const kept = run.keep && (await PersistedState.load(this.#link, name, run.onFailure));
      this.#start(name, logic, { ...run, kept });
    } finally {
      this.#loadingState.delete(name);
    }
  }

  /** Stops an actor. For a standby actor, it also releases the lease and stops competing for it. */
  async stop(name: string): Promise<void> {
    const standby = this.#standbys.get(name);
    standby?.end.abort();
    await (standby?.ended ?? this.#stopInstance(name));
  }
  async stopAll(): Promise<void> {
    const names = new Set([...this.#started.keys(), ...this.#standbys.keys()]);
    await Promise.all([...names].map((name) => this.stop(name)));
  }

  #start(name: string, logic: AnyActorLogic, run: Run): void {
    this.#started.set(name, run);
    this.#supervisor.start(name, logic, () => run.input?.(run.kept?.value));
    this.#announce(name, { isReply: false });
  }

  /** Stops the running instance and saves its final state. Unlike `stop`, it does not end the competition for the actor's lease. */
  async #stopInstance(name: string): Promise<void> {
    const run = this.#started.get(name);
    await this.#supervisor.stop(name);
    await run?.kept?.end();
    if (this.#started.get(name) === run) this.#started.delete(name);
  }

  /** Competes for an actor's lease. Resolves when the actor runs here, or another copy of the program is known to hold the lease. */
  #standBy(name: string, logic: AnyActorLogic, run: Run): Promise<void> {
    const lease = new Lease(this.#link, 'actor', { id: name, leaseMs: run.leaseMs });
    const end = new AbortController();
    return new Promise((resolve, reject) => {
      let isDecided = false;
      const onDecided = (): void => {
        isDecided = true;
        resolve();
      };
      const ended = this.#runWhileHeld(name, logic, run, { lease, scope: end.signal, onDecided })
        .catch((error: unknown) => {
          // Until the promise is settled, the caller of `run` gets the error. Later it can only be reported.
          if (!isDecided) return reject(error);
          this.#link.warn(`actor ${name} has stopped for good: ${errorText(error)}`);
          run.onFailure?.(error);
        })
        .then(async () => {
          await lease.release();
          this.#standbys.delete(name);
          resolve();
        });
      this.#standbys.set(name, { end, ended });
    });
  }

  /** Runs the actor whenever this copy holds the lease, until the scope ends. Calls `onDecided` once it is known which copy runs it. */
  async #runWhileHeld(
    name: string,
    logic: AnyActorLogic,
    run: Run,
    { lease, scope, onDecided }: { lease: Lease; scope: AbortSignal; onDecided: () => void },
  ): Promise<void> {
    const isHolder = await lease.decided(scope);
    if (!isHolder) onDecided();
    for (;;) {
      const tenure = await lease.acquire(scope);
      if (tenure === undefined) return;
      const { signal, isHeld } = tenure;
      // The fence stops this copy from saving state once another copy may have taken over.
      const fence = { holder: lease.holder, signal };
      const shouldRun = (): boolean => isHeld() && !scope.aborted;
      const kept = await this.#link.withLeader(async () =>
        run.keep && shouldRun()
          ? PersistedState.load(this.#link, name, run.onFailure, fence)
          : undefined,
      );
      if (!shouldRun()) continue;
      this.#start(name, logic, { ...run, kept });
      onDecided();
      // The actor runs until it is stopped or the lease is lost.
      await inScope([scope, signal], aborted);
      await this.#stopInstance(name);
    }
  }

  /** Tells the program's other copies that the actor runs here. A reply is not answered, so that two copies do not echo forever. */
  #announce(name: string, { isReply }: { readonly isReply: boolean }): void {
    const standby = this.#standbys.has(name);
    this.#link.publish(subjectOf(this.#program, name, 'started'), {
      copy: this.#copyId,
      standby,
      isReply,
    });
  }

  /**
   * Handles another copy's announcement of an actor, and warns if it also runs here. Two standbys that take the lease in turn are no
   * duplicates.
   */
  #warnOfDuplicate(
    name: string,
    { copy, standby, isReply }: Readonly<Record<string, unknown>>,
  ): void {
    const isOwnAnnouncement = copy === this.#copyId;
    if (isOwnAnnouncement || !this.#supervisor.has(name)) return;
    const bothUseLease = standby === true && this.#standbys.has(name);
    if (bothUseLease) return;
    this.#link.warn(
      `another copy of ${this.#program} also runs the actor ${name}, so both act on every event. To run it once, give all copies the option standby: true`,
    );
    if (isReply !== true) this.#announce(name, { isReply: true });
  }

  #requireRunning(name: string): ChildActor {
    const actor = this.#supervisor.get(name);
    if (actor !== undefined) return actor;
    if (this.#supervisor.has(name))
      throw new SwarmError('Unavailable', `actor ${name} has failed and is about to start again`);
    throw new SwarmError('NotFound', `${this.#program} runs no actor ${name}`);
  }

  #send(name: string, event: unknown): object {
    const { type } = (event ?? {}) as Partial<ActorEvent>;
    if (typeof type !== 'string')
      throw new SwarmError('InvalidArgument', 'an event is an object with a "type"');
    this.#requireRunning(name).send(event as ActorEvent);
    return {};
  }

  #view(name: string, actor: ChildActor): ActorView {
    const snapshot = actor.getSnapshot();
    const { status, value } = snapshot;
    const shown = this.#started.get(name)?.show?.(snapshot);
    return { status, ...(value !== undefined && { value }), ...(shown !== undefined && { shown }) };
  }

  /**
   * Persists and publishes an actor's state. If `keep` or `show` throws or does not return JSON, `onFailure` is called: the program has to
   * fix that.
   */
  #publishState(name: string, actor: ChildActor): void {
    try {
      const snapshot = actor.getSnapshot();
      const { keep, kept } = this.#started.get(name) ?? {};
      if (keep !== undefined && snapshot.status !== 'error') kept?.set(keep(snapshot));
      this.#link.publish(subjectOf(this.#program, name, 'state'), this.#view(name, actor));
    } catch (error) {
      this.#started.get(name)?.onFailure?.(error);
    }
  }

  /** Returns the actor tree for `natswarm tree`, in the same form as the agents of nodes do. */
  #tree(): object {
    const lines = this.#registry.tree();
    const rows = lines.slice(0, rowsMax).map(({ since, ...line }) => ({
      ...line,
      forMs: Math.max(0, Math.round(this.#link.clock.now() - since)),
    }));
    return { rows, left: lines.length - rows.length };
  }
}
