import type { AdmissionResult } from '../../bus/ports.ts';
import type { WireFault } from '../../bus/wire-fault.ts';
import { TokenBucket } from '../../domain/common/bucket.ts';
import { limits } from '../../domain/common/limits.ts';

const messages = { burst: limits.clientMessagesBurst, perS: limits.clientMessagesPerS } as const;
const bytes = { burst: limits.clientBytesBurst, perS: limits.clientBytesPerS } as const;
const refusals = { burst: limits.clientRefusalsBurst, perS: limits.clientRefusalsPerS } as const;

const refusal: WireFault = {
  code: 'ResourceExhausted',
  message:
    `this client sends more than ${limits.clientMessagesPerS} messages or ${limits.clientBytesPerS / 2 ** 20} MiB per second: ` +
    'send less and wait for responses, or it is disconnected for a while',
  origin: 'manager',
  reason: 'too-fast',
};

/** The cost of one message from a client that already has the maximum of open requests, and so is not waiting for responses. */
const overLimitCost = 5;

export interface ClientBoundsPorts {
  /** ms, monotonic */
  readonly now: () => number;
  /** Returns the number of the client's requests that have no response yet. */
  readonly openRequestsOf: (client: string) => number;
  /** Disconnects the client. It is called only once for a client, until `forget` is called. */
  readonly cutOff: (client: string) => void;
}

interface Sender {
  readonly messages: TokenBucket;
  readonly bytes: TokenBucket;
  readonly refusals: TokenBucket;
  isCutOff: boolean;
}

/** Limits what each client sends to this manager. Further messages are refused unread; a client that continues is disconnected. */
export class ClientBounds {
  readonly #ports: ClientBoundsPorts;
  readonly #senders = new Map<string, Sender>();

  constructor(ports: ClientBoundsPorts) {
    this.#ports = ports;
  }

  /** Applies the rate limits to a message. */
  admit(client: string, size: number): AdmissionResult {
    const { now: clock, openRequestsOf, cutOff } = this.#ports;
    const now = clock();
    const sender = this.#sender(client, now);
    if (sender.isCutOff) return 'drop';
    const count = openRequestsOf(client) < limits.clientRequestsMax ? 1 : overLimitCost;
    if (sender.messages.take(count, now) && sender.bytes.take(size, now)) return 'accept';
    // Refusals have a rate limit of their own. A client that exceeds that one too is disconnected.
    if (sender.refusals.take(1, now)) return { refusal };
    sender.isCutOff = true;
    cutOff(client);
    return 'drop';
  }

  forget(client: string): void {
    this.#senders.delete(client);
  }

  #sender(client: string, now: number): Sender {
    const known = this.#senders.get(client);
    if (known !== undefined) return known;
    const sender = {
      messages: new TokenBucket(messages, now),
      bytes: new TokenBucket(bytes, now),
      refusals: new TokenBucket(refusals, now),
      isCutOff: false,
    };
    this.#senders.set(client, sender);
    return sender;
  }
}
