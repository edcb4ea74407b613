/** A running child as others see it. Callers that look it up by name know its events. */
export interface ChildActor {
  send(event: { readonly type: string; readonly [field: string]: unknown }): void;
  getSnapshot(): { readonly status: string; readonly value?: unknown; readonly output?: unknown };
}

/** One actor in the output of `natswarm tree`. */
export interface TreeLine {
  readonly address: string;
  /** The address of its supervisor, or '' for the daemon's own supervisor. */
  readonly supervisor: string;
  /** The machine's state (`active.steady`), the status of other actors, or `restarting`. */
  readonly state: string;
  /** Phase of the actor's object, such as `updating`, if the actor knows it. */
  readonly phase?: string;
  /** The clock's time at which this incarnation (one run between restarts) began, or at which the last incarnation failed; ms. */
  readonly since: number;
  readonly restarts: number;
  /** The error of the most recent failure; '' if the actor has never failed. */
  readonly lastError: string;
  /** Events that wait for the actor; only actors with their own queue have this. */
  readonly mailbox?: number;
}

/** Facts about an incarnation that the tree shows beside its state. */
export interface Incarnation {
  /** The clock's time at which it began, ms. */
  readonly since: number;
  /** Returns the number of events that wait for it. */
  readonly waiting?: (() => number) | undefined;
  /** Returns the phase of its object. */
  readonly phase?: (() => string | undefined) | undefined;
}

interface Running extends Incarnation {
  readonly actor: ChildActor;
}

interface Failures {
  readonly restarts: number;
  readonly since: number;
  readonly lastError: string;
}

/** An error's text in the tree, characters. */
const errorLengthMax = 200;

/** The running actors by address, such as `agent/<node>/tasks/<id>`. Their states are read only when the tree is requested. */
export class Registry {
  readonly #running = new Map<string, Running>();
  /** Failed children that are still supervised. */
  readonly #failures = new Map<string, Failures>();

  /** Registers an actor. A new incarnation replaces the previous one at its address. */
  set(address: string, actor: ChildActor, { since, waiting, phase }: Incarnation): void {
    this.#running.set(address, { actor, since, waiting, phase });
  }

  /** Frees the address unless another incarnation has it already. */
  delete(address: string, actor: ChildActor): void {
    if (this.#running.get(address)?.actor === actor) this.#running.delete(address);
  }

  /** Records that the actor at the address has failed, and that its supervisor will restart it. */
  failed(address: string, reason: unknown, now: number): void {
    const restarts = (this.#failures.get(address)?.restarts ?? 0) + 1;
    const text = reason instanceof Error ? reason.message : String(reason);
    const lastError = text.slice(0, errorLengthMax);
    this.#failures.set(address, { restarts, since: now, lastError });
  }

  /** Drops the failure history of an actor that is no longer supervised. */
  forget(address: string): void {
    this.#failures.delete(address);
  }

  get(address: string): ChildActor | undefined {
    return this.#running.get(address)?.actor;
  }

  /** Puts an event into the mailbox of the actor at the address; false when none runs there. */
  send(address: string, event: Parameters<ChildActor['send']>[0]): boolean {
    const actor = this.get(address);
    actor?.send(event);
    return actor !== undefined;
  }

  /** Lists every actor that runs or is about to restart, sorted by address. */
  tree(): readonly TreeLine[] {
    const lines = [...this.#running].map(([address, running]) => this.#line(address, running));
    for (const [address, failures] of this.#failures)
      if (!this.#running.has(address))
        lines.push({
          address,
          supervisor: parentAddress(address),
          state: 'restarting',
          ...failures,
        });
    return lines.toSorted((a, b) => (a.address < b.address ? -1 : 1));
  }

  #line(address: string, { actor, since, waiting, phase }: Running): TreeLine {
    const { restarts = 0, lastError = '' } = this.#failures.get(address) ?? {};
    const currentPhase = phase?.();
    return {
      address,
      supervisor: parentAddress(address),
      state: stateOf(actor.getSnapshot()),
      ...(currentPhase !== undefined && { phase: currentPhase }),
      since,
      restarts,
      lastError,
      ...(waiting !== undefined && { mailbox: waiting() }),
    };
  }
}

const parentAddress = (address: string): string =>
  address.slice(0, Math.max(0, address.lastIndexOf('/')));

const stateOf = (snapshot: ReturnType<ChildActor['getSnapshot']>): string =>
  snapshot.value === undefined ? snapshot.status : statePath(snapshot.value);

/** Formats an xstate state value as a dotted path. Parallel regions are separated by spaces. */
function statePath(value: unknown): string {
  if (typeof value !== 'object' || value === null) return String(value);
  return Object.entries(value)
    .map(([name, below]) => {
      const rest = statePath(below);
      return rest === '' ? name : `${name}.${rest}`;
    })
    .join(' ');
}
