import type { FeedResponse } from '../../bus/feed-bodies.ts';
import {
  type TunnelStreamRequest,
  tunnelStreamRequestFrom,
  type TunnelTarget,
} from '../../bus/tunnel-bodies.ts';
import { errorText, Fault } from '../../domain/common/errors.ts';
import { limits } from '../../domain/common/limits.ts';
import { background } from '../../lib/report.ts';
import type { ByteStream } from '../byte-stream.ts';
import { FeedHandler, refusal } from './feed-handler.ts';
import type { WriteRequest } from './feed.machine.ts';
import { Feed } from './feed.ts';
import type { AgentPartPorts } from './ports/agent.ts';

/** Connects to a port of a task of this node, or to its engine. */
export type Connect = (to: TunnelTarget | undefined) => Promise<ByteStream>;

export interface TunnelHandlerPorts extends AgentPartPorts {
  readonly connect: Connect;
}
type Open = Extract<TunnelStreamRequest, { readonly ask: 'open' }>;

/** Tunnels managers to this node's engine and its tasks' ports. That grants nothing new: they can already run any container here. */
export const tunnelHandler = (ports: TunnelHandlerPorts): FeedHandler<Open> =>
  new FeedHandler(ports, {
    name: 'tunnel',
    max: limits.tunnelsMax,
    parseRequest: tunnelStreamRequestFrom,
    open: ({ to }, scope) => {
      const ready = ports.connect(to);
      const close = (): void =>
        background(
          ready.then((stream) => stream.close()),
          ports.log,
          'tunnel_not_closed',
        );
      scope.addEventListener('abort', close, { once: true });
      const feed = new Feed(ports.wallNow);
      const writer = new Writer(ready, ports.wallNow);
      return {
        ready,
        feed,
        read: (onFirst) =>
          background(feed.fill(incomingOf(ready), faultOf, onFirst), ports.log, 'tunnel_not_read'),
        write: (request) => background(writer.take(request), ports.log, 'tunnel_not_written'),
      };
    },
  });

async function* incomingOf(ready: Promise<ByteStream>): AsyncGenerator<Uint8Array> {
  yield* (await ready).incoming;
}

const faultOf = (error: unknown): Fault => new Fault('Unavailable', errorText(error));

/** Writes each piece once and in order, however often it is sent. */
class Writer {
  readonly #to: Promise<ByteStream>;
  readonly #wallNow: () => number;
  #seq = 0;
  #last: Promise<FeedResponse> | undefined;

  constructor(to: Promise<ByteStream>, wallNow: () => number) {
    this.#to = to;
    this.#wallNow = wallNow;
  }

  async take({ seq, data, end, reply }: WriteRequest): Promise<void> {
    if (seq === this.#seq + 1) {
      this.#seq = seq;
      this.#last = this.#write(data, end);
    }
    const response = seq === this.#seq ? await this.#last : undefined;
    reply(response ?? refusal('NotFound', 'a previous piece is missing'));
  }

  async #write(data: Uint8Array, end: boolean): Promise<FeedResponse> {
    try {
      const stream = await this.#to;
      if (data.length > 0) await stream.write(data);
      if (end) await stream.end();
      return { ok: true, at: this.#wallNow(), frames: new Uint8Array(), end };
    } catch (error) {
      return refusal('Unavailable', errorText(error));
    }
  }
}
