import { assign, fromCallback, setup } from 'xstate';
import { Incompatible } from '../../../domain/store/format/format.ts';
import { type Backoff, backoffMs } from '../../../lib/async.ts';
import { provided, providedStep } from '../../../supervisors/provided.ts';
import type { LogMembership } from './log-membership.ts';

// The state machine of a manager. It runs two parts: `server` (the embedded nats-server) and `log` (the manager's work on the state log).
// A "generation" is one JetStream stream of the state log. The "log membership" names this manager's generation, and says whether the
// manager is still founding or joining it. To "move" is to restart both parts, usually with a new log membership.

/** The events that the running steps send to the machine. */
export type ManagerLifeEvent =
  /** nats-server is ready. */
  | { readonly type: 'serverUp' }
  /** The manager must restart: with another log membership, or with what is on its disk now. */
  | { readonly type: 'moved' }
  /** The manager has stopped working. */
  | { readonly type: 'crashed'; readonly error: unknown }
  /** This generation of the log has ended. */
  | { readonly type: 'closed' }
  /** The log's servers are lost, and no other manager has become a voter yet. */
  | { readonly type: 'stranded' };

type Part = 'server' | 'log';
/** The part that has failed, and its error. */
export interface PartFailure {
  readonly part: Part;
  readonly error: unknown;
}

interface Context {
  readonly membership: LogMembership;
  /** Consecutive failures of each part. */
  readonly failures: Readonly<Record<Part, number>>;
  /** Why this version cannot run the manager; '' while it can. */
  readonly unsupported: string;
}

/** Pauses between attempts to run a part. Failures are consecutive until a part has run for `quietMs`. */
const restarts: Backoff = { firstMs: 100, maxMs: 8_000 };
const quietMs = 16_000;

const manager = setup({
  types: {
    context: {} as Context,
    events: {} as ManagerLifeEvent,
    input: {} as LogMembership,
  },
  actors: {
    /** Sends the events of the steps. */
    events: fromCallback<ManagerLifeEvent>(() => undefined),
    /** Requests a log membership from the other managers. The result arrives as the event `moved`, so there is no `onDone`. */
    findLog: providedStep(),
    /** Resolves when the server may start with what is on the disk. */
    checkDisk: providedStep(),
    /** Runs the server. Rejects with the reason when it ends. */
    runServer: providedStep(),
    /** Connects to the server, creates the log or fetches the state from another manager, and loads the state. */
    openLog: providedStep<LogMembership>(),
    /** Resolves when this manager has a whole copy of the log, and is a voter. */
    joinLog: providedStep(),
    /** Runs the background jobs of a manager that has joined the log. */
    serve: providedStep(),
    /** Moves to the next generation of the log after this one was closed. */
    handOver: providedStep(),
    /** Continues alone, in the next generation. */
    retreat: providedStep(),
    /** Stops the manager, but not its server. */
    closeLog: providedStep(),
    /** Stops the manager and its server, and writes the new log membership to the disk. */
    move: providedStep<LogMembership>(),
  },
  actions: {
    startManager: () => undefined,
    reportFailure: provided<PartFailure & { readonly inMs: number }>(),
    reportUnsupported: provided<{ readonly why: string }>(),
    enter: assign((_, membership: LogMembership) => ({ membership })),
    countFailure: assign(({ context }, { part, error }: PartFailure) => ({
      failures: { ...context.failures, [part]: context.failures[part] + 1 },
      ...(part === 'log' && {
        unsupported: error instanceof Incompatible ? error.message : '',
      }),
    })),
    forgetFailures: assign(({ context }, part: Part) => ({
      failures: { ...context.failures, [part]: 0 },
    })),
  },
  guards: {
    hasGeneration: ({ context }) => context.membership.generation > 0,
    isJoining: ({ context }) => context.membership.joining === true,
    isUnsupported: ({ context }) => context.unsupported !== '',
  },
  delays: {
    quiet: quietMs,
    serverPause: ({ context }) => backoffMs(restarts, context.failures.server),
    logPause: ({ context }) => backoffMs(restarts, context.failures.log),
  },
});

/** Returns the transition for a part's failure, which counts and reports it. */
const failed = (part: Part, target: string) =>
  ({
    target,
    actions: [
      {
        type: 'countFailure',
        params: ({ event }: { event: { readonly error: unknown } }) => ({
          part,
          error: event.error,
        }),
      },
      {
        type: 'reportFailure',
        params: ({ context, event }: { context: Context; event: { readonly error: unknown } }) => ({
          part,
          error: event.error,
          inMs: backoffMs(restarts, context.failures[part]),
        }),
      },
    ],
  }) as const;

/** The states of nats-server. It restarts independently of the manager, whose connections come back by themselves. */
const server = manager.createStateConfig({
  initial: 'checkingDisk',
  states: {
    checkingDisk: {
      invoke: { src: 'checkDisk', onDone: 'running', onError: failed('server', 'resting') },
    },
    running: {
      invoke: {
        src: 'runServer',
        onDone: 'resting',
        onError: failed('server', 'resting'),
      },
      initial: 'startingServer',
      states: {
        startingServer: { on: { serverUp: 'up' } },
        up: { after: { quiet: { actions: { type: 'forgetFailures', params: 'server' } } } },
      },
    },
    resting: { after: { serverPause: 'checkingDisk' } },
  },
});

/** The states of the manager's part in the state log: it opens the log, joins it if necessary, and serves. A failure starts it again. */
const log = manager.createStateConfig({
  initial: 'followingLog',
  states: {
    followingLog: {
      invoke: {
        src: 'openLog',
        onDone: {
          target: 'running',
          actions: { type: 'enter', params: ({ event }) => event.output },
        },
        onError: failed('log', 'closing'),
      },
      on: { crashed: failed('log', 'closing') },
    },
    running: {
      entry: 'startManager',
      initial: 'choosing',
      on: {
        crashed: failed('log', 'closing'),
        closed: '.handingOver',
        stranded: '.retreating',
      },
      after: { quiet: { actions: { type: 'forgetFailures', params: 'log' } } },
      states: {
        choosing: {
          always: [{ guard: 'isJoining', target: 'joiningLog' }, { target: 'serving' }],
        },
        joiningLog: {
          invoke: { src: 'joinLog', onDone: 'serving', onError: failed('log', '#closing') },
        },
        serving: { invoke: { src: 'serve', onError: failed('log', '#closing') } },
        handingOver: { invoke: { src: 'handOver', onError: failed('log', '#closing') } },
        retreating: { invoke: { src: 'retreat', onError: failed('log', '#closing') } },
      },
    },
    closing: {
      id: 'closing',
      invoke: {
        src: 'closeLog',
        onDone: [{ guard: 'isUnsupported', target: 'unsupported' }, { target: 'resting' }],
      },
    },
    resting: { after: { logPause: 'followingLog' } },
    /** This version cannot run the manager. Until another is installed, the server still stores the log and the agent still runs tasks. */
    unsupported: {
      entry: {
        type: 'reportUnsupported',
        params: ({ context }) => ({ why: context.unsupported }),
      },
    },
  },
});

/** A manager's lifecycle. Its nats-server and its part in the state log restart separately. A new log membership restarts both. */
export const managerMachine = manager.createMachine({
  id: 'manager',
  context: ({ input }) => ({
    membership: input,
    failures: { server: 0, log: 0 },
    unsupported: '',
  }),
  invoke: { src: 'events' },
  initial: 'starting',
  on: { moved: '.moving' },
  states: {
    starting: { always: [{ guard: 'hasGeneration', target: 'placed' }, { target: 'findingLog' }] },
    findingLog: { invoke: { src: 'findLog' } },
    /** The manager knows which generation of the log it belongs to, so its server and its log can run. */
    placed: { type: 'parallel', states: { server, log } },
    moving: {
      // Further moves are ignored, because the step stores whichever membership was chosen last.
      on: { moved: {} },
      invoke: {
        src: 'move',
        onDone: {
          target: 'starting',
          actions: { type: 'enter', params: ({ event }) => event.output },
        },
      },
    },
  },
});
