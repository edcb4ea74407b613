import { assign, fromPromise, setup } from 'xstate';
import type { PortResponse, ProbeResult } from '../../domain/model/sockets.ts';
import { afterProbe, type ProbeRecord } from '../../domain/proxy/probe-record.ts';
import type { Clock } from '../../lib/clock.ts';

export interface ProbePorts {
  readonly clock: Pick<Clock, 'now'>;
  /** Sends one probe through a proxy. Rejects if no proxy could send the probe, in which case nothing is learned about the task. */
  readonly sendProbe: (isMalformed: boolean) => Promise<ProbeResult>;
  readonly onResponse: (response: PortResponse) => void;
}

interface Context extends ProbePorts, ProbeRecord {
  readonly sentAt: number;
  /** Timeout of the second, concurrent probe. It doubles each time, because a slow application still works on abandoned probes. */
  readonly secondLimitMs: number;
}
type Outcome = { readonly event: { readonly output: ProbeResult } };

/** How long the first probe may stay unanswered before a second one is sent beside it, ms. */
const secondProbeAfterMs = 5_000;
const record = { type: 'record', params: ({ event }: Outcome) => event.output } as const;

/**
 * Probes one port of a routed task (a backend of the HTTPS proxy) through a proxy, to learn whether it responds to HTTP requests.
 * The event `again` triggers a probe at once. `response.state` is `awaited` until the port has responded, and `given` once it has
 * responded. `isServerUp` means that the HTTP server responds, although the application behind the server is silent.
 * After a probe, the machine reports the result and pauses for `restMs` in the state `resting`.
 */
export const probeMachine = setup({
  types: {
    context: {} as Context,
    input: {} as ProbePorts & Pick<ProbeRecord, 'response'>,
    events: {} as { readonly type: 'again' },
  },
  actors: {
    sendProbe: fromPromise<ProbeResult, ProbePorts>(({ input }) => input.sendProbe(false)),
    sendMalformedProbe: fromPromise<ProbeResult, ProbePorts>(({ input }) => input.sendProbe(true)),
  },
  actions: {
    record: assign(({ context }, result: ProbeResult) =>
      afterProbe(context, result, context.clock.now() - context.sentAt),
    ),
    note: assign(({ context: { response } }, facts: Pick<PortResponse, 'isServerUp'>) => ({
      response: { port: response.port, state: response.state, ...facts },
    })),
    report: ({ context }) => context.onResponse(context.response),
  },
  delays: {
    second: secondProbeAfterMs,
    // Until the port has responded, the retry comes sooner, because a deploy may be waiting for it.
    unsent: ({ context }) => (context.response.state === 'given' ? 60_000 : 3_000),
    rest: ({ context }) => context.restMs,
    secondLimit: ({ context }) => Math.min(context.secondLimitMs, 60_000),
  },
}).createMachine({
  id: 'probe',
  context: ({ input }) => ({ ...input, sentAt: 0, restMs: 0, secondLimitMs: secondProbeAfterMs }),
  initial: 'asking',
  states: {
    // No proxy has sent the probe, so nothing was learned about the task.
    unsent: { after: { unsent: 'asking' } },
    resting: { entry: 'report', after: { rest: 'asking' }, on: { again: 'asking' } },
    asking: {
      entry: assign({ sentAt: ({ context }) => context.clock.now() }),
      invoke: {
        src: 'sendProbe',
        input: ({ context }) => context,
        onDone: { target: 'resting', actions: record },
        onError: 'unsent',
      },
      on: { again: '.twice' },
      // The first probe stays open in all child states, because a slow application will still respond to it. An application that was not
      // ready when the first probe arrived may respond only to a later probe, which the state `twice` sends.
      initial: 'once',
      states: {
        once: {
          after: {
            // Only a port that has yet to respond gets a second probe, and only once its server is known to be up.
            second: [
              { guard: ({ context }) => context.response.state !== 'awaited' },
              { guard: ({ context }) => context.response.isServerUp === true, target: 'twice' },
              { target: 'malformed' },
            ],
          },
        },
        // Sends a malformed request, which an HTTP server rejects without calling the application. The server needs a free worker for
        // that, so waiting for the rejection keeps further probes from piling up in the server's queue.
        malformed: {
          entry: [{ type: 'note', params: {} }, 'report'],
          invoke: {
            src: 'sendMalformedProbe',
            input: ({ context }) => context,
            onDone: {
              guard: ({ event }) => event.output === 'response',
              target: 'twice',
              actions: [{ type: 'note', params: { isServerUp: true } }, 'report'],
            },
            onError: 'once',
          },
        },
        twice: {
          exit: assign({ secondLimitMs: ({ context }) => context.secondLimitMs * 2 }),
          invoke: {
            src: 'sendProbe',
            input: ({ context }) => context,
            onDone: {
              guard: ({ event }) => event.output === 'response',
              target: '#probe.resting',
              actions: [assign({ sentAt: ({ context }) => context.clock.now() }), record],
            },
            onError: 'once',
          },
          after: { secondLimit: 'once' },
        },
      },
    },
  },
});
