import { type FeedResponse, feedResponseFrom } from '../../../bus/feed-bodies.ts';
import { BusError } from '../../../bus/ports.ts';
import type { TunnelStreamRequest, TunnelTarget } from '../../../bus/tunnel-bodies.ts';
import { faultOf } from '../../../bus/wire-fault.ts';
import { Fault } from '../../../domain/common/errors.ts';
import { limits } from '../../../domain/common/limits.ts';
import { pause } from '../../../lib/clock.ts';
import type { ByteStream } from '../../byte-stream.ts';
import { ask as askActor, type Reach, tell } from '../../mailboxes.ts';

export interface TunnelPorts extends Reach {
  readonly newId: () => string;
}

/** How long the node waits for bytes before it replies, and how late the reply may be, ms. */
const holdMs = 10_000;
const lateMs = 3_000;
/** The longest network outage that a tunnel must survive, and the time that the bus may need to reconnect after it, ms. */
const outageMs = 10_000;
const reconnectMs = 10_000;
/** How long a request is retried, ms. An outage may begin just before the node would have replied. */
const retryForMs = holdMs + outageMs + reconnectMs;
const retryMs = 200;
/**
 * Interval at which the tunnel's lease on the node is renewed, ms. The node closes a tunnel after 30 s without a request, which must
 * outlast an outage plus two of these intervals.
 */
const keepEveryMs = 4_000;

/** Connects to a node's engine or to a port of its tasks. Rejects with a `Fault`, `Unavailable` without a reply. */
export async function openTunnel(
  ports: TunnelPorts,
  nodeId: string,
  to?: TunnelTarget,
): Promise<ByteStream> {
  const tunnel = new Tunnel(ports, nodeId);
  try {
    await tunnel.open(to);
    return tunnel;
  } catch (error) {
    tunnel.close();
    throw error;
  }
}

/** Exchanges bytes with the node's agent, one numbered request at a time in each direction, so that lost requests can be repeated. */
class Tunnel implements ByteStream {
  readonly incoming: AsyncIterable<Uint8Array>;
  readonly #ports: TunnelPorts;
  readonly #nodeId: string;
  readonly #stream: string;
  readonly #scope = new AbortController();
  #seqWritten = 0;

  constructor(ports: TunnelPorts, nodeId: string) {
    this.#ports = ports;
    this.#nodeId = nodeId;
    this.#stream = ports.newId();
    this.incoming = this.#receive();
    // without renewals the node ends the connection itself
    this.#renewLease().catch(() => this.#scope.abort());
  }

  async open(to: TunnelTarget | undefined): Promise<void> {
    const request: TunnelStreamRequest = { ask: 'open', stream: this.#stream, ...(to && { to }) };
    await this.#request(request, holdMs, outageMs + reconnectMs);
  }

  async write(data: Uint8Array): Promise<void> {
    for (let at = 0; at < data.length; at += limits.logResponseBytesMax)
      await this.#send(data.subarray(at, at + limits.logResponseBytesMax), false);
  }
  end(): Promise<void> {
    return this.#send(new Uint8Array(), true);
  }
  close(): void {
    if (this.#scope.signal.aborted) return;
    this.#scope.abort();
    this.#notify({ ask: 'close', stream: this.#stream });
  }

  async *#receive(): AsyncGenerator<Uint8Array> {
    const about = { stream: this.#stream, bytes: limits.logResponseBytesMax, holdMs };
    for (let seq = 1; ; seq++) {
      const { frames, end } = await this.#request({ ask: 'next', seq, ...about }, holdMs + lateMs);
      if (frames.length > 0) yield frames;
      if (end) return;
    }
  }

  async #send(data: Uint8Array, end: boolean): Promise<void> {
    this.#seqWritten += 1;
    const seq = this.#seqWritten;
    // A write is retried without limit, because the receiver may leave its input unread for any time. `#receive` detects a lost node.
    const retryLimitMs = Number.POSITIVE_INFINITY;
    await this.#request(
      { ask: 'write', stream: this.#stream, seq, data, end },
      holdMs,
      retryLimitMs,
    );
  }

  async #request(
    request: TunnelStreamRequest,
    timeoutMs: number,
    retryLimitMs = retryForMs,
  ): Promise<Extract<FeedResponse, { readonly ok: true }>> {
    const { clock } = this.#ports;
    const response = feedResponseFrom(
      await this.#sendWithRetry(request, timeoutMs, clock.now() + retryLimitMs),
    );
    if (response === undefined)
      throw new Fault('Internal', `node ${this.#nodeId} sent an invalid response`);
    if (!response.ok) throw faultOf(response.error);
    return response;
  }

  async #sendWithRetry(
    request: TunnelStreamRequest,
    timeoutMs: number,
    giveUpAt: number,
  ): Promise<unknown> {
    const { clock } = this.#ports;
    const { signal } = this.#scope;
    for (;;) {
      // The last attempt begins at the deadline, because every earlier attempt may have been lost in the outage.
      const leftMs = giveUpAt - clock.now();
      const isLast = leftMs <= 0;
      const attemptMs = isLast ? timeoutMs : Math.min(timeoutMs, Math.ceil(leftMs));
      try {
        return await askActor(this.#ports, this.#address, 'tunnels', request, attemptMs);
      } catch (error) {
        if (!(error instanceof BusError)) throw error;
        if (signal.aborted || isLast)
          throw new Fault(
            'Unavailable',
            `node ${this.#nodeId} is not responding: ${error.message}`,
          );
        await pause(clock, retryMs, signal);
      }
    }
  }

  async #renewLease(): Promise<void> {
    const { signal } = this.#scope;
    for (;;) {
      await pause(this.#ports.clock, keepEveryMs, signal);
      if (signal.aborted) return;
      this.#notify({ ask: 'keep', stream: this.#stream });
    }
  }

  #notify(request: TunnelStreamRequest): void {
    tell(this.#ports, this.#address, 'tunnels', request);
  }

  get #address(): string {
    return `agent/${this.#nodeId}/tunnels`;
  }
}
