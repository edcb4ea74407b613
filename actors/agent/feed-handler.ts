import { fromCallback } from 'xstate';
import type { FeedAnswer, FeedAsk } from '../../bus/feed-bodies.ts';
import type { TunnelWrite } from '../../bus/tunnel-bodies.ts';
import { errorText, type FaultCode } from '../../domain/common/errors.ts';
import { background } from '../../lib/report.ts';
import { Supervisor } from '../../supervisors/supervisor.ts';
import type { Message } from '../mailboxes.ts';
import { feedLogic, type StreamPorts } from './feed.machine.ts';
import type { AgentPartPorts } from './ports/agent.ts';

interface Opening {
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
  readonly askFrom: (body: unknown) => FeedAsk | TunnelWrite | Open | undefined;
  readonly open: (ask: Open, scope: AbortSignal) => Opened;
}
/** A stream, and what must be ready before the manager may read it. */
type Opened = StreamPorts & {
  readonly ready?: Promise<unknown>;
  /** Resolves with all of a short stream, which saves the manager several requests. */
  readonly whole?: Promise<FeedAnswer | undefined>;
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

  answer(body: unknown, reply: (answer: FeedAnswer) => void): void {
    if (this.#ports.scope.aborted) return reply(refusal('Unavailable', 'the agent has stopped'));
    const ask = this.#kind.askFrom(body);
    if (ask === undefined) return reply(refusal('InvalidArgument', 'not a request for a stream'));
    if (ask.ask === 'open') return this.#open(ask, reply);
    const feed = this.#feeds.get(ask.stream);
    if (feed === undefined) return reply(refusal('NotFound', 'unknown stream'));
    if (ask.ask === 'next' || ask.ask === 'write')
      feed.send({ type: ask.ask, ask: { ...ask, reply } });
    else feed.send({ type: ask.ask, reply });
  }

  #open(ask: Open, reply: (answer: FeedAnswer) => void): void {
    const { max, name, open } = this.#kind;
    const opened = (): void =>
      reply({ ok: true, at: this.#ports.wallNow(), frames: new Uint8Array(), end: false });
    if (this.#feeds.get(ask.stream) !== undefined) return opened();
    if (this.#feeds.size >= max) {
      const text = `the node has reached its limit of ${max} streams of this kind (${name}); close some first`;
      return reply(refusal('ResourceExhausted', text));
    }
    let ports: Opened | undefined;
    const logic = feedLogic(() => ports as Opened);
    this.#feeds.start(ask.stream, logic, (scope) => {
      ports = open(ask, scope);
    });
    const { ready, whole } = (ports as Opened | undefined) ?? {};
    if (whole !== undefined)
      return background(
        this.#inTime(whole).then((answer) => {
          if (answer === undefined) return opened();
          reply(answer);
          this.#feeds.get(ask.stream)?.send({ type: 'close' });
        }),
        this.#ports.log,
        'log_not_read',
      );
    if (ready === undefined) return opened();
    ready.then(opened, (error: unknown) => reply(refusal('Unavailable', errorText(error))));
  }

  #inTime(whole: Promise<FeedAnswer | undefined>): Promise<FeedAnswer | undefined> {
    const { clock } = this.#ports;
    return new Promise((resolve, reject) => {
      const timer = clock.setTimeout(() => resolve(undefined), wholeWaitMs);
      whole.finally(() => clock.clearTimeout(timer)).then(resolve, reject);
    });
  }
}

export const feedHandlerLogic = fromCallback<Message, Pick<FeedHandler<Opening>, 'answer'>>(
  ({ input: handler, receive }) => {
    receive(({ body, reply }) => handler.answer(body, (answer) => reply?.(answer)));
  },
);

export const refusal = (code: FaultCode, message: string): FeedAnswer => ({
  ok: false,
  error: { code, message, origin: 'manager' },
});
