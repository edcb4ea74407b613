import type { AnyActorLogic, AnyActorRef, InputFrom, SnapshotFrom } from 'xstate';
import { systemClock } from '../lib/clock.ts';
import { type ChildActor, type Incarnation, Registry } from '../supervisors/registry.ts';
import { Supervisor } from '../supervisors/supervisor.ts';
import { objectRestarts } from '../supervisors/trees.ts';
import { SwarmError } from './errors.ts';
import { KeptState } from './kept-state.ts';
import type { ClientLink } from './link.ts';

/** An xstate event, sent over the bus as JSON. */
export interface ActorEvent {
  readonly type: string;
  readonly [field: string]: unknown;
}

/** An actor's state as other bus clients see it. */
export interface ActorView {
  /** xstate's status: `active`, `done`, `error`, `stopped`. */
  readonly status: string;
  /** The state machine's current state value. */
  readonly value?: unknown;
  /** The result of the actor's `show` option. */
  readonly shown?: unknown;
}

export interface RunOptions<T extends AnyActorLogic> {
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
  readonly kept?: KeptState | undefined;
}

/** Names of actors and, except for dots, of programs: one token of a subject each. */
const actorName = /^[\w-]{1,63}$/;
const wordOf = (program: string): string => program.replaceAll('.', '+');
const subjectOf = (program: string, ...words: readonly string[]): string =>
  ['natswarm.v1.actor', wordOf(program), ...words].join('.');
const rowsMax = 1_000;

/** Notifies of each incarnation and of its end. */
class ToldRegistry extends Registry {
  readonly #onChange: (address: string, actor: ChildActor) => void;

  constructor(onChange: (address: string, actor: ChildActor) => void) {
    super();
    this.#onChange = onChange;
  }

  override set(address: string, actor: ChildActor, about: Incarnation): void {
    super.set(address, actor, about);
    const tell = (): void => this.#onChange(address, actor);
    (actor as unknown as AnyActorRef).subscribe({ next: tell, complete: tell, error: tell });
  }
}

/** Supervises this client's actors and exposes them on the bus, where other clients can send them events and watch their state. */
export class OwnActors {
  readonly #link: ClientLink;
  readonly #program: string;
  readonly #options = new Map<string, Run>();
  /** Their stored states are being fetched. */
  readonly #beginning = new Set<string>();
  readonly #registry = new ToldRegistry((name, actor) => this.#tell(name, actor));
  readonly #supervisor = new Supervisor({
    clock: systemClock,
    registry: this.#registry,
    // `onFailure` notifies the program
    report: () => undefined,
    restarts: {
      restart: 'transient',
      flags: objectRestarts,
      random: Math.random,
      onEscalate: () => undefined,
      onRestart: (name, error) => this.#options.get(name)?.onFailure?.(error),
    },
  });

  /** @param program the client's name */
  constructor(link: ClientLink, program: string) {
    this.#link = link;
    this.#program = program;
    link.answer(subjectOf(program, '*', 'send'), (name, event) => this.#send(name, event));
    link.answer(subjectOf(program, '*', 'get'), (name) => this.#view(name, this.#running(name)));
    link.answer(subjectOf(program, 'tree'), () => this.#tree());
    // messages were lost meanwhile
    link.onReturn(() => {
      for (const [name, actor] of this.#supervisor.list()) this.#tell(name, actor);
    });
  }

  /** Starts an actor. Rejects if one with this name is already running. */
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
    if (this.#supervisor.has(name) || this.#beginning.has(name))
      throw new SwarmError('AlreadyExists', `an actor "${name}" runs`);
    this.#beginning.add(name);
    try {
      // an actor that has ended by itself may have a final state
      await this.#options.get(name)?.kept?.end();
      const kept = options.keep && (await KeptState.load(this.#link, name, options.onFailure));
      this.#options.set(name, { ...(options as RunOptions<AnyActorLogic>), kept });
      this.#supervisor.start(name, logic, () => options.input?.(kept?.value) as InputFrom<T>);
    } finally {
      this.#beginning.delete(name);
    }
  }

  async stop(name: string): Promise<void> {
    const run = this.#options.get(name);
    await this.#supervisor.stop(name);
    await run?.kept?.end();
    if (this.#options.get(name) === run) this.#options.delete(name);
  }
  async stopAll(): Promise<void> {
    await Promise.all([...this.#options.keys()].map((name) => this.stop(name)));
  }

  #running(name: string): ChildActor {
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
    this.#running(name).send(event as ActorEvent);
    return {};
  }

  #view(name: string, actor: ChildActor): ActorView {
    const snapshot = actor.getSnapshot();
    const { status, value } = snapshot;
    const shown = this.#options.get(name)?.show?.(snapshot);
    return { status, ...(value !== undefined && { value }), ...(shown !== undefined && { shown }) };
  }

  /** The program has to fix a view that throws or is not JSON. */
  #tell(name: string, actor: ChildActor): void {
    try {
      const snapshot = actor.getSnapshot();
      const { keep, kept } = this.#options.get(name) ?? {};
      if (keep !== undefined && snapshot.status !== 'error') kept?.set(keep(snapshot));
      this.#link.say(subjectOf(this.#program, name, 'state'), this.#view(name, actor));
    } catch (error) {
      this.#options.get(name)?.onFailure?.(error);
    }
  }

  /** Answers managers like the agents of nodes do (`natswarm tree`). */
  #tree(): object {
    const lines = this.#registry.tree();
    const rows = lines.slice(0, rowsMax).map(({ since, ...line }) => ({
      ...line,
      forMs: Math.max(0, Math.round(systemClock.now() - since)),
    }));
    return { rows, left: lines.length - rows.length };
  }
}

/** A handle to an actor that runs in another bus client. */
export class RemoteActor {
  readonly #link: ClientLink;
  readonly #subject: (verb: string) => string;

  /** @param address `PROGRAM/ACTOR` */
  constructor(link: ClientLink, address: string) {
    const [program = '', name = ''] = address.split('/');
    this.#link = link;
    this.#subject = (verb) => subjectOf(program, name, verb);
  }

  /** Sends an event and resolves on delivery. Rejects with `NotFound` if the actor is not running. */
  async send(event: ActorEvent): Promise<void> {
    await this.#link.request(this.#subject('send'), event);
  }
  async view(): Promise<ActorView> {
    return (await this.#link.request(this.#subject('get'), {})).result as ActorView;
  }

  /** @param isKnown it ran before, so its end was reported */
  async #ask(isKnown: boolean, signal?: AbortSignal): Promise<ActorView | undefined> {
    const ask = () => this.#link.request(this.#subject('get'), {});
    try {
      return (await this.#link.again(ask, signal)).result as ActorView;
    } catch (error) {
      if (isKnown && error instanceof SwarmError && error.code === 'NotFound') return undefined;
      throw error;
    }
  }

  /** Yields the current state, then the latest after each change, until the signal aborts. Waits if the actor's client has not started yet. */
  async *follow(signal?: AbortSignal): AsyncGenerator<ActorView, void> {
    let next: ActorView | undefined;
    /** Messages may have been lost meanwhile. */
    let mustAsk = true;
    let last: ActorView | undefined;
    let isOver = signal?.aborted === true;
    let wake = (): void => undefined;
    const end = (): void => {
      isOver = true;
      wake();
    };
    signal?.addEventListener('abort', end, { once: true });
    const ends = [
      this.#link.hear(this.#subject('state'), (message) => {
        next = message.json();
        wake();
      }),
      this.#link.onReturn(() => {
        mustAsk = true;
        wake();
      }),
      this.#link.onClose(end),
    ];
    try {
      while (!isOver) {
        if (mustAsk) {
          mustAsk = false;
          const heard = next;
          next = undefined;
          const answer = await this.#ask(last !== undefined, signal);
          // it has ended meanwhile, and its last state was lost
          const isEnded = (heard ?? last)?.status === 'active';
          next ??= answer ?? (isEnded ? { status: 'stopped' } : heard);
        }
        const view = next;
        next = undefined;
        if (view !== undefined) yield (last = view);
        else await new Promise<void>((resolve) => (wake = resolve));
      }
    } finally {
      signal?.removeEventListener('abort', end);
      for (const stop of ends) stop();
    }
  }
}
