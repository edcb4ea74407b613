import { fromCallback } from 'xstate';
import type { FeedResponse, FeedRequest } from '../../bus/feed-bodies.ts';
import type { TunnelWrite } from '../../bus/tunnel-bodies.ts';
import { errorText, type FaultCode } from '../../domain/common/errors.ts';
import { background } from '../../lib/report.ts';
import { Supervisor } from '../../supervisors/supervisor.ts';
import type { Message } from '../mailboxes.ts';
import { feedLogic, type StreamPorts } from './feed.machine.ts';
import type { AgentPartPorts } from './ports/agent.ts';

interface Opening {
  /** The request's kind. `ask` is its name on the wire. */
  readonly ask: 'open';
  readonly stream: string;
}

/** A kind of stream (a "feed") that managers pull from this node: container logs or tunneled connections. */
export interface FeedKind<Open extends Opening> {
  /** Last part of its actors' addresses. */
  readonly name: string;
  /** Maximum number of concurrent streams. */
  readonly max: number;
  /** Parses a message body. Returns undefined if it is not a request for this kind of stream. */
  readonly parseRequest: (body: unknown) => FeedRequest | TunnelWrite | Open | undefined;
  readonly open: (request: Open, scope: AbortSignal) => Opened;
}
/** A stream, and what must be ready before the manager may read it. */
type Opened = StreamPorts & {
  readonly ready?: Promise<unknown>;
  /** Resolves with all of a short stream, which saves the manager several requests. */
  readonly whole?: Promise<FeedResponse | undefined>;
};

/** How long to wait for a whole stream, ms. A stream that takes longer is read piece by piece. */
const wholeWaitMs = 1_000;

/** Handles managers' requests for this node's streams. A stream expires if it is not requested for a while. */
export class FeedHandler<Open extends Opening> {
  readonly #ports: AgentPartPorts;
  readonly #kind: FeedKind<Open>;
  readonly #feeds: Supervisor;

  constructor(ports: AgentPartPorts, kind: FeedKind<Open>) {
    const { clock, log, nodeId, registry, scope } = ports;
    this.#ports = ports;
    this.#kind = kind;
    this.#feeds = new Supervisor({
      clock,
      report: log,
      address: `agent/${nodeId}/${kind.name}`,
      registry,
    });
    const end = (): void => background(this.#feeds.stopAll(), log, 'streams_not_stopped');
    scope.addEventListener('abort', end, { once: true });
  }

  handle(body: unknown, reply: (response: FeedResponse) => void): void {
    if (this.#ports.scope.aborted) return reply(refusal('Unavailable', 'the agent has stopped'));
    const request = this.#kind.parseRequest(body);
    if (request === undefined)
      return reply(refusal('InvalidArgument', 'not a request for a stream'));
    if (request.ask === 'open') return this.#open(request, reply);
    const feed = this.#feeds.get(request.stream);
    if (feed === undefined) return reply(refusal('NotFound', 'unknown stream'));
    // `next` reads data and `write` sends data. The other requests keep the stream from expiring, or close it.
    if (request.ask === 'next' || request.ask === 'write')
      feed.send({ type: request.ask, request: { ...request, reply } });
    else feed.send({ type: request.ask, reply });
  }

  /**
   * Opens a stream and replies to the manager:
   * - If the stream is complete (`whole`) within `wholeWaitMs`, the reply contains all data, and the stream is closed.
   * - If the stream has `ready`, the reply waits for that promise, and reports a rejection as an error.
   * - Otherwise the reply only confirms that the stream is open.
   */
  #open(request: Open, reply: (response: FeedResponse) => void): void {
    const { max, name } = this.#kind;
    const replyOpened = (): void =>
      reply({ ok: true, at: this.#ports.wallNow(), frames: new Uint8Array(), end: false });
    // The stream exists already if the manager repeats its request.
    if (this.#feeds.get(request.stream) !== undefined) return replyOpened();
    if (this.#feeds.size >= max) {
      const text = `the node has reached its limit of ${max} streams of this kind (${name}); close some first`;
      return reply(refusal('ResourceExhausted', text));
    }
    const { ready, whole } = this.#startActor(request) ?? {};
    if (whole !== undefined) {
      const replied = this.#withTimeout(whole).then((response) => {
        if (response === undefined) return replyOpened();
        reply(response);
        this.#feeds.get(request.stream)?.send({ type: 'close' });
      });
      return background(replied, this.#ports.log, 'log_not_read');
    }
    if (ready === undefined) return replyOpened();
    ready.then(replyOpened, (error: unknown) => reply(refusal('Unavailable', errorText(error))));
  }

  /** Starts a stream's actor, and returns the stream. Opening needs the actor's scope, so it happens in a callback that runs at once. */
  #startActor(request: Open): Opened | undefined {
    const { open } = this.#kind;
    let stream: Opened | undefined;
    const logic = feedLogic(() => stream as Opened);
    this.#feeds.start(request.stream, logic, (scope) => {
      stream = open(request, scope);
    });
    return stream;
  }

  /** Resolves with the whole stream, or with undefined after `wholeWaitMs`. */
  #withTimeout(whole: Promise<FeedResponse | undefined>): Promise<FeedResponse | undefined> {
    const { clock } = this.#ports;
    return new Promise((resolve, reject) => {
      const timer = clock.setTimeout(() => resolve(undefined), wholeWaitMs);
      whole.finally(() => clock.clearTimeout(timer)).then(resolve, reject);
    });
  }
}

/** The actor that passes each message in its mailbox to a `FeedHandler`. */
export const feedHandlerLogic = fromCallback<Message, Pick<FeedHandler<Opening>, 'handle'>>(
  ({ input: handler, receive }) => {
    receive(({ body, reply }) => handler.handle(body, (response) => reply?.(response)));
  },
);

/** Builds the error response to a request for a stream. */
export const refusal = (code: FaultCode, message: string): FeedResponse => ({
  ok: false,
  error: { code, message, origin: 'manager' },
});
