import { assign, fromPromise, setup } from 'xstate';
import { provided, providedStep } from '../../supervisors/provided.ts';
import { shortErrorText } from './task-status.ts';

export interface EnginePorts {
  /** Resolves when the engine responds, rejects with its error. May never settle. */
  readonly check: (signal: AbortSignal) => Promise<void>;
  /** Receives the error when the engine is considered unavailable, and undefined each time it responds. */
  readonly onState: (error: string | undefined) => void;
}

/** Pause between two pings, and after a ping that failed, ms. */
const restMs = 2_000;
const retryMs = 500;
/** Timeout of a ping, ms. */
const pingTimeoutMs = 2_000;
/** The engine counts as unavailable after this time without a response, ms. Most engine restarts take less. */
const awayMs = 5_000;

const pingTimeoutMessage = `the engine is unavailable: no response to a ping in ${pingTimeoutMs / 1_000} s`;

/** Child states that ping until the engine responds. The action `note` stores the error of a failed ping. */
const pinging = {
  initial: 'waiting',
  states: {
    waiting: {
      invoke: {
        src: 'check',
        onDone: '#engine.resting',
        onError: {
          target: 'pausing',
          actions: {
            type: 'note',
            params: ({ event }: { event: { error: unknown } }) => ({
              error: shortErrorText(event.error),
            }),
          },
        },
      },
      after: {
        pingTimeoutMs: {
          target: 'pausing',
          actions: { type: 'note', params: { error: pingTimeoutMessage } },
        },
      },
    },
    pausing: { after: { retryMs: 'waiting' } },
  },
} as const;

/** Pings the Docker Engine to detect outages. A killed engine refuses connections, and a hung one never responds. */
export const engineMachine = setup({
  // the error of the last ping
  types: { context: {} as { readonly error: string } },
  actors: { check: providedStep() },
  actions: {
    note: assign((_, { error }: { error: string }) => ({ error })),
    reportAway: provided(),
    reportBack: provided(),
  },
  delays: { restMs, retryMs, pingTimeoutMs, awayMs },
}).createMachine({
  id: 'engine',
  context: { error: '' },
  initial: 'doubtful',
  states: {
    // The engine has responded to the last ping.
    resting: { entry: 'reportBack', after: { restMs: 'doubtful' } },
    // A ping is unanswered or has failed, but not for long enough to report an outage.
    doubtful: { ...pinging, after: { awayMs: 'away' } },
    away: { ...pinging, entry: 'reportAway' },
  },
});

export const engineLogic = ({ check, onState }: EnginePorts) =>
  engineMachine.provide({
    actors: { check: fromPromise(({ signal }) => check(signal)) },
    actions: {
      reportAway: ({ context }) => onState(context.error),
      reportBack: () => onState(undefined),
    },
  });
