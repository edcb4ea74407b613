// The xstate machine that the actors for services, nodes, tasks and releases share. The machine only holds the state. Its child, the
// driver, reads the object from the managers (the result is a "view"), sends the commands, and reports back to the machine.
//
// Example: a service actor receives `{ type: 'scale', replicas: 3 }`.
// 1. The machine sets its outcome to `pending`, and forwards the command to the driver.
// 2. The driver sends the command. Until the managers respond, the command is "open".
// 3. The driver reads the service after each change, and reports every view to the machine in a `seen` event.
// 4. Once a view shows 3 running replicas, the outcome becomes `succeeded`. It stays so until the next command.

import {
  type ActorRef,
  assign,
  type CallbackActorLogic,
  type EventObject,
  forwardTo,
  fromCallback,
  type MetaObject,
  type NonReducibleUnknown,
  type Snapshot,
  type StateMachine,
  setup,
  waitFor,
} from 'xstate';
import { isOutcomeUnknown } from '../domain/common/fault-reasons.ts';
import { didYouMean } from '../domain/common/nearest.ts';
import { Queue } from '../lib/async.ts';
import { hasCode, isOutage, SwarmError } from './errors.ts';
import { followObject, pollMs, type Reading } from './follow-object.ts';
import { requireConnection } from './restore.ts';
import type { AnySwarm } from './swarm.ts';

/**
 * The result of an actor's commands or, before the first one, of the object's last change. Commands that are sent while it is `pending`
 * share one outcome. Any other value stays until the next command, or the object's removal.
 */
export type Outcome =
  | 'pending'
  | 'succeeded'
  /** A command, or a part of it, was rejected; see `error`. */
  | 'refused'
  | 'rolled-back'
  | 'paused'
  | 'restart-loop'
  | 'failed'
  /** A task was lost with its node, and is not replaced. Its container may still run. */
  | 'lost'
  /** Another client has overwritten a command's change. */
  | 'replaced'
  /** The object does not exist, and no command of this actor removed it. */
  | 'removed'
  /** No manager responded, or the object can no longer be read; see `error`. The change may have been applied. */
  | 'unknown';

/** What an object's actor has in its xstate context, besides its input. */
export interface ObjectContext<View> {
  /** The latest status. */
  readonly view: View | undefined;
  /** The error from the last rejected command or read. */
  readonly error: SwarmError | undefined;
  readonly outcome: Outcome;
}

interface WithSwarm {
  readonly swarm: AnySwarm;
}

/** How the shared actor reads, commands and evaluates one kind of object. */
export interface ObjectKind<
  Input,
  View,
  State extends string,
  Command extends EventObject,
  Requested,
> {
  readonly id: string;
  /** The actor's states, besides `unknown` and `gone`. */
  readonly states: readonly State[];
  /** The types of its commands, each with the state that it enters at once, if any. */
  readonly commands: Readonly<Record<Command['type'], State | undefined>>;
  /** Reads the object, or returns undefined if it does not exist. */
  read(input: Input, signal: AbortSignal): Promise<Reading<View> | undefined>;
  /**
   * Sends a command. `requested` describes the changes of the earlier commands that share its outcome. Resolves with that description,
   * extended by this command's change. `isIntact` later compares it with the object.
   */
  send?(
    input: Input,
    command: Command,
    requested: Requested | undefined,
    signal: AbortSignal,
  ): Promise<Requested>;
  /** Reports whether the object still has what was requested. It is false if another client has overwritten it. */
  isIntact?(input: Input, requested: Requested, signal: AbortSignal): Promise<boolean>;
  stateOf(view: View): State;
  /**
   * Returns the outcome that a view shows.
   * @param command the last one that was applied before the view was read
   */
  outcomeOf(view: View, command: Command | undefined): Outcome;
}

/** The type of the xstate machine that `objectActor` creates. */
export type ObjectActor<
  Input,
  View,
  State extends string,
  Command extends EventObject,
> = StateMachine<
  Input & ObjectContext<View>,
  Command | Report,
  Record<string, undefined>,
  never,
  never,
  never,
  never,
  State | 'unknown' | 'gone',
  string,
  Input,
  NonReducibleUnknown,
  EventObject,
  MetaObject,
  { readonly states: Record<State | 'unknown' | 'gone', object> }
>;

/**
 * The events that the driver sends to the machine. `seen`: the object was read. `gone`: it does not exist. `refused`: a command or a read
 * has failed. `disconnected`: the managers reject this client.
 */
export type Report =
  | {
      readonly type: 'seen';
      readonly state: string;
      readonly view: unknown;
      readonly outcome: Outcome;
    }
  | { readonly type: 'gone'; readonly outcome: Outcome }
  | { readonly type: 'refused'; readonly error: SwarmError; readonly outcome: Outcome }
  | { readonly type: 'disconnected'; readonly error: SwarmError };

/** What a persisted snapshot keeps of a driver. */
interface DriverState<Command, Requested> {
  /** The number of "open" commands: those that are queued or sent, and have no response yet. */
  open: number;
  /** The last command that the managers have accepted. */
  applied?: Command;
  /** What the commands have requested, as last returned by `send`. Do not rename this field, because persisted snapshots contain it. */
  asked?: Requested | undefined;
  /** The outcome so far. It is reported only when no command is open. */
  outcome: Outcome;
}

/**
 * Creates an actor that follows one object. It starts in `unknown`, ends in `gone`, and fails with a `SwarmError` if the managers reject
 * the client.
 */
export function objectActor<
  Input extends WithSwarm,
  View,
  State extends string,
  Command extends EventObject,
  Requested = unknown,
>(
  kind: ObjectKind<Input, View, State, Command, Requested>,
): ObjectActor<Input, View, State, Command> {
  const commandTransitions = commandTransitionsOf(kind.id, kind.commands);
  const machine = setup({
    types: {
      context: {} as WithSwarm & ObjectContext<unknown>,
      events: {} as Report,
      input: {} as WithSwarm,
    },
    actors: { driver: driverOf(kind) },
    actions: {
      begin: assign({ error: undefined, outcome: 'pending' }),
      note: assign(({ event }) => ({
        ...('outcome' in event && { outcome: event.outcome }),
        ...('view' in event && { view: event.view }),
        ...('error' in event && { error: event.error }),
      })),
    },
  }).createMachine({
    id: kind.id,
    context: ({ input }) => ({ ...input, view: undefined, error: undefined, outcome: 'pending' }),
    invoke: {
      id: kind.id,
      src: 'driver',
      input: ({ context }) => ({ ...context, state: { open: 0, outcome: 'pending' } }),
    },
    initial: 'unknown',
    on: {
      ...commandTransitions,
      // An unknown command also goes to the driver, which refuses it. Otherwise the previous outcome would pass for its result.
      '*': {
        guard: ({ event }) => !event.type.startsWith('xstate.'),
        actions: ['begin', forwardTo(kind.id)],
      },
      seen: kind.states.map((state) => ({
        guard: ({ event }: { event: { readonly state: string } }) => event.state === state,
        target: `.${state}`,
        actions: 'note' as const,
      })),
      refused: { actions: 'note' },
      gone: { target: '.gone', actions: 'note' },
      disconnected: {
        actions: ({ event }) => {
          throw event.error;
        },
      },
    },
    states: {
      unknown: {},
      ...Object.fromEntries(kind.states.map((state) => [state, {}])),
      gone: { type: 'final' },
    },
  });
  // xstate cannot infer states and events from a table
  return machine as unknown as ObjectActor<Input, View, State, Command>;
}

/** Returns a transition for each command. It forwards the command to the driver, and enters the command's state if it has one. */
function commandTransitionsOf(
  driverId: string,
  statesByCommand: Readonly<Record<string, string | undefined>>,
): object {
  const transitions = Object.entries(statesByCommand).map(([type, state]) => {
    const actions = ['begin', forwardTo(driverId)];
    return [type, state ? { target: `.${state}`, actions } : { actions }] as const;
  });
  return Object.fromEntries(transitions);
}

type Driver<Command, Requested> = CallbackActorLogic<
  EventObject,
  WithSwarm & { state: DriverState<Command, Requested> }
>;

/** Wraps an `ObjectDriver` as the xstate callback actor that the machine invokes. */
function driverOf<Input extends WithSwarm, View, Command extends EventObject, Requested>(
  kind: ObjectKind<Input, View, string, Command, Requested>,
): Driver<Command, Requested> {
  const driver: Driver<Command, Requested> = fromCallback(({ input, sendBack, receive }) => {
    const { state, ...given } = input;
    requireConnection(given.swarm);
    const objectDriver = new ObjectDriver(kind, given as Input, state, sendBack);
    const fail = (error: unknown): void => objectDriver.fail(error, 'unknown');
    objectDriver.follow().catch(fail);
    receive((command) => {
      objectDriver.command(command as Command).catch(fail);
    });
    return () => objectDriver.stop();
  });
  // The driver mutates its state, so it is copied on persisting and restoring. Otherwise later changes would alter the snapshot.
  driver.getPersistedSnapshot = driver.restoreSnapshot = (snapshot: Snapshot<unknown>) => {
    const { input, ...otherFields } = snapshot as ReturnType<typeof driver.getInitialSnapshot>;
    return { ...otherFields, input: { ...input, state: { ...input.state } } };
  };
  return driver;
}

/** Reads an object after each of its changes, and sends commands in order. */
class ObjectDriver<Input extends WithSwarm, View, Command extends EventObject, Requested> {
  readonly #kind: ObjectKind<Input, View, string, Command, Requested>;
  readonly #input: Input;
  readonly #sendBack: (report: Report) => void;
  readonly #end = new AbortController();
  /** Reads take turns with commands, so no view predates a command that was applied. */
  readonly #turns = new Queue();
  readonly #state: DriverState<Command, Requested>;
  #poll: ReturnType<typeof setTimeout> | undefined;

  constructor(
    kind: ObjectKind<Input, View, string, Command, Requested>,
    input: Input,
    state: DriverState<Command, Requested>,
    sendBack: (report: Report) => void,
  ) {
    this.#kind = kind;
    this.#input = input;
    this.#state = state;
    this.#sendBack = sendBack;
  }

  /** Reads and reports the object after each change, until it is removed, the connection closes or the actor stops. */
  async follow(): Promise<void> {
    this.#abandonRestoredCommands();
    const read = () => this.#turns.run(() => this.#read());
    const options = { signal: this.#end.signal, awaitsLeader: true };
    // `#read` reports each view itself, so the loop has no body.
    for await (const _ of followObject(this.#input.swarm, read, options));
    if (this.#state.outcome === 'pending')
      throw new SwarmError('Unavailable', 'the connection was closed');
  }

  /**
   * Reports the outcome `unknown` if commands were open when the actor was persisted. They are not repeated: they may have been applied,
   * and a second rollback would undo the first.
   */
  #abandonRestoredCommands(): void {
    const hasOpenCommands = this.#state.open > 0;
    if (!hasOpenCommands) return;
    this.#state.open = 0;
    this.#state.outcome = 'pending';
    const text = 'the actor was persisted before its command had a response';
    this.fail(new SwarmError('Unavailable', text), 'unknown');
  }

  /** Sends a command after all earlier ones, and then reads the object to report the result. */
  command(command: Command): Promise<void> {
    const isIdle = this.#state.open === 0;
    const isEarlierPending = this.#state.applied !== undefined && this.#state.outcome === 'pending';
    // A command begins a new outcome, unless an earlier command is still open or pending. In that case they share one.
    const beginsOutcome = isIdle && !isEarlierPending;
    // The previous command's update may have been rolled back since the last read. This command would hide that, so read first.
    const mustReadFirst = isIdle && isEarlierPending;
    this.#state.open += 1;
    return this.#turns.run(async () => {
      if (beginsOutcome) {
        this.#state.outcome = 'pending';
        this.#state.asked = undefined;
      }
      let outage: unknown;
      try {
        if (mustReadFirst) await this.#read();
        await this.#send(command);
      } catch (error) {
        const isUnknown = hasCode(error, 'Unavailable') || isOutcomeUnknown(error);
        this.fail(error, isUnknown ? 'unknown' : 'refused');
        if (isOutage(error)) outage = error;
      } finally {
        this.#state.open -= 1;
      }
      // The read below would report the outcome only after the outage has ended, so the outcome is reported now.
      if (outage !== undefined) this.fail(outage, this.#state.outcome);
      await this.#read();
    });
  }

  async #send(command: Command): Promise<void> {
    const commandTypes = Object.keys(this.#kind.commands);
    if (!commandTypes.includes(command.type)) {
      const text = `a ${this.#kind.id} has no command "${command.type}"${didYouMean(command.type, commandTypes)}`;
      throw new SwarmError('InvalidArgument', text);
    }
    this.#state.asked = await this.#kind.send?.(
      this.#input,
      command,
      this.#state.asked,
      this.#end.signal,
    );
    this.#state.applied = command;
  }

  /** Reports an error with this outcome. If the managers reject the client itself, the actor fails and the driver stops. */
  fail(cause: unknown, outcome: Outcome): void {
    const error = cause instanceof SwarmError ? cause : new SwarmError('Unknown', String(cause));
    if (error.code !== 'Unauthenticated') {
      this.#recordOutcome(outcome);
      return this.#report({ type: 'refused', error, outcome: this.#outcomeToReport() });
    }
    this.#report({ type: 'disconnected', error });
    // xstate does not stop the children of an actor that has failed
    this.stop();
  }

  stop(): void {
    clearTimeout(this.#poll);
    this.#end.abort();
  }

  /**
   * Reads the object, and reports to the machine:
   * - If the object does not exist, it reports `gone`.
   * - If a command is still open, it reports no view, but records a rollback as the outcome.
   * - Otherwise it reports `seen`, with the view and the outcome. After a `remove`, the outcome is pending while the object exists.
   */
  async #read(): Promise<Reading<View> | undefined> {
    const reading = await this.#withLeader((signal) => this.#kind.read(this.#input, signal));
    const isRemoving = this.#state.applied?.type === 'remove';
    if (reading === undefined) {
      this.#reportGone(isRemoving);
      return undefined;
    }
    const { view } = reading;
    const observedOutcome = isRemoving ? 'pending' : await this.#outcomeIn(reading);
    const isIdle = this.#state.open === 0;
    // While commands are open, the outcome stays pending, because they may still repair a failure. Only a rollback is final.
    if (isIdle || observedOutcome === 'rolled-back') this.#recordOutcome(observedOutcome);
    if (isIdle) {
      const { outcome } = this.#state;
      this.#report({ type: 'seen', state: this.#kind.stateOf(view), view, outcome });
    }
    this.#pollWhilePending(Math.min(pollMs, reading.unprovenMs ?? pollMs));
    return reading;
  }

  /** Reports that the object does not exist. From then on only a `remove` command counts as a success, and nothing can remain pending. */
  #reportGone(isRemoving: boolean): void {
    this.#recordOutcome(isRemoving ? 'succeeded' : 'removed');
    const outcome = this.#outcomeToReport();
    const isOvertakenByRemoval = outcome === 'pending' || (outcome === 'succeeded' && !isRemoving);
    this.#report({ type: 'gone', outcome: isOvertakenByRemoval ? 'removed' : outcome });
  }

  /**
   * Returns the outcome that a read shows. A new success counts only after it has lasted long enough (`unprovenMs` is the time left), and
   * if no other client has overwritten the requested change.
   */
  async #outcomeIn({ view, unprovenMs }: Reading<View>): Promise<Outcome> {
    const outcome = this.#kind.outcomeOf(view, this.#state.applied);
    const isNewSuccess = outcome === 'succeeded' && this.#state.outcome === 'pending';
    if (!isNewSuccess) return outcome;
    if (unprovenMs !== undefined) return 'pending';
    const requested = this.#state.asked;
    if (requested === undefined) return 'succeeded';
    try {
      const isIntact = await this.#withLeader(async (signal) =>
        this.#kind.isIntact?.(this.#input, requested, signal),
      );
      return isIntact === false ? 'replaced' : 'succeeded';
    } catch (error) {
      // the actor still follows the object
      this.fail(error, 'unknown');
      return 'unknown';
    }
  }

  #withLeader<T>(read: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const { signal } = this.#end;
    return this.#input.swarm.withLeader(() => read(signal), signal);
  }

  /**
   * Polls while the outcome is pending. An outcome may depend on elapsed time, which causes no event, and the client may lack the
   * permission for the object's events.
   */
  #pollWhilePending(afterMs: number): void {
    clearTimeout(this.#poll);
    if (this.#state.outcome !== 'pending' || this.#end.signal.aborted) return;
    const fail = (error: unknown): void => this.fail(error, 'unknown');
    this.#poll = setTimeout(() => {
      this.#turns.run(() => this.#read()).catch(fail);
    }, afterMs);
  }

  /** Records `outcome` unless a final one is already recorded. */
  #recordOutcome(outcome: Outcome): void {
    if (this.#state.outcome === 'pending') this.#state.outcome = outcome;
  }

  /** Returns the recorded outcome, or `pending` while a command is open. */
  #outcomeToReport(): Outcome {
    return this.#state.open === 0 ? this.#state.outcome : 'pending';
  }

  #report(report: Report): void {
    if (!this.#end.signal.aborted) this.#sendBack(report);
  }
}

/**
 * Waits for an actor's outcome, and resolves with its view. Rejects unless the outcome is `succeeded`: with the error of a rejected command,
 * or else with a `SwarmError` whose code is `Aborted` and whose `reason` is the outcome.
 */
export async function succeeded<View>(
  actor: Pick<
    ActorRef<Snapshot<unknown> & { readonly context: ObjectContext<View> }, never>,
    'getSnapshot' | 'subscribe'
  >,
  options: { readonly signal?: AbortSignal } = {},
): Promise<View | undefined> {
  // an actor that has ended ignores commands, and `waitFor` would accept its last outcome
  const { status, error: failure } = actor.getSnapshot();
  if (status === 'error') throw failure;
  if (status === 'stopped') throw new SwarmError('Aborted', 'the actor was stopped', 'unknown');
  const { context } = await waitFor(
    actor as ActorRef<Snapshot<unknown> & { readonly context: ObjectContext<View> }, EventObject>,
    (snapshot) => snapshot.context.outcome !== 'pending',
    options,
  );
  const { outcome, view, error } = context;
  if (outcome === 'succeeded') return view;
  if (error !== undefined && (outcome === 'refused' || outcome === 'unknown')) throw error;
  const cause = (view as { readonly error?: string } | undefined)?.error;
  const what = outcome === 'removed' ? 'the object does not exist' : outcome;
  const text = `the change did not succeed: ${what}${cause === undefined ? '' : ` (${cause})`}`;
  throw new SwarmError('Aborted', text, outcome);
}
