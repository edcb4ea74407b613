import { type Actor, type AnyActorLogic, createActor } from 'xstate';
import { type Clock, scopeOver } from '../lib/clock.ts';
import type { ChildActor, Registry } from './registry.ts';
import { background, type Report } from '../lib/report.ts';
import type { ChildExit } from './restart-policy.ts';

export interface ChildPorts {
  readonly clock: Clock;
  /** Logs the ends of children; `fields` have the child's address. */
  readonly report: Report;
  /** Prefix of the children's addresses; '' at the root of a tree. */
  readonly address?: string;
  readonly registry?: Registry | undefined;
}

/** Registers a promise that is awaited, for a limited time, when the child stops. The promise may reject. */
export type Closing = (closed: Promise<unknown>) => void;

/** Default time that a stopped child has for its asynchronous end, ms (OTP's default for workers). */
export const stopLimitMsDefault = 5_000;

export interface ActorSpec<T extends AnyActorLogic = AnyActorLogic> {
  readonly id: string;
  readonly logic: T;
  /**
   * Makes one incarnation's input. Every effect the actor starts must end when `scope` aborts; what takes longer to
   * end is handed to `closing`, and the next incarnation waits for it.
   */
  readonly input: (scope: AbortSignal, closing: Closing) => unknown;
  readonly stopLimitMs?: number;
  /** Returns the length of the actor's own queue, if it has one, for `natswarm tree`. */
  readonly waiting?: () => number;
  /** Returns the phase of the actor's object, such as `updating`, for `natswarm tree`. */
  readonly phase?: () => string | undefined;
}

/** Returns a child's address in the supervision tree: its supervisor's address, a slash, and the child's ID. */
export const addressOf = (ports: ChildPorts, id: string): string =>
  ports.address === undefined || ports.address === '' ? id : `${ports.address}/${id}`;

/** One incarnation (one run between restarts) of a supervised child: a separate root actor, whose scope is aborted however it exits. */
export class ActorChild<T extends AnyActorLogic = AnyActorLogic> {
  readonly actor: Actor<T>;
  readonly #address: string;
  readonly #ports: ChildPorts;
  readonly #spec: ActorSpec<T>;
  readonly #scope = new AbortController();
  readonly #cleanups: Promise<unknown>[] = [];
  #hasEnded = false;

  /** `onExit` receives every end except a `stop()`. Throws what `spec.input` throws. */
  constructor(spec: ActorSpec<T>, ports: ChildPorts, onExit: (exit: ChildExit) => void) {
    this.#ports = ports;
    this.#address = addressOf(ports, spec.id);
    this.#spec = spec;
    const options = { id: spec.id, input: this.#buildInput(spec), clock: ports.clock };
    const actor: Actor<T> = createActor<AnyActorLogic>(spec.logic, options) as Actor<T>;
    this.actor = actor;
    const exited = (exit: ChildExit): void => {
      if (this.#hasEnded) return;
      this.#end();
      onExit(exit);
    };
    actor.subscribe({
      error: (error: unknown) => exited({ kind: 'error', error }),
      complete: () => exited({ kind: 'done' }),
    });
  }

  start(): void {
    const { clock, registry } = this.#ports;
    const { waiting, phase } = this.#spec;
    const about = { since: clock.now(), waiting, phase };
    registry?.set(this.#address, this.actor as ChildActor, about);
    this.actor.start();
  }

  /**
   * Stops the actor. Returns undefined if the actor has registered nothing with `closing`. Otherwise returns a promise that resolves when
   * all registered promises have settled or the stop limit has passed. That promise never rejects.
   */
  stop(): Promise<void> | undefined {
    if (!this.#hasEnded) this.#end();
    this.actor.stop();
    return this.#cleanups.length === 0 ? undefined : this.#waitForCleanups();
  }

  #buildInput(spec: ActorSpec<T>): unknown {
    try {
      return spec.input(this.#scope.signal, (closed) => {
        this.#cleanups.push(closed);
      });
    } catch (error) {
      this.#scope.abort(scopeOver);
      throw error;
    }
  }

  #end(): void {
    // This is set first, because aborting the scope may make the actor fail, and that must not count as another exit.
    this.#hasEnded = true;
    this.#ports.registry?.delete(this.#address, this.actor as ChildActor);
    // xstate leaves the invoked actors of a failed actor running. Aborting the scope ends their effects.
    this.#scope.abort(scopeOver);
  }

  /** Resolves when all cleanups have settled, or with a warning when the stop limit has passed. */
  #waitForCleanups(): Promise<void> {
    const { stopLimitMs: limitMs = stopLimitMsDefault } = this.#spec;
    return new Promise((resolve) => {
      const timer = this.#ports.clock.setTimeout(() => {
        this.#ports.report('child_stop_limit', { child: this.#address, limitMs }, 'warn');
        resolve();
      }, limitMs);
      const closed = Promise.allSettled(this.#cleanups).then(() => {
        this.#ports.clock.clearTimeout(timer);
        resolve();
      });
      background(closed, this.#ports.report, 'child_not_closed');
    });
  }
}
