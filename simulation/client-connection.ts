import { errors, type Msg, type NatsConnection, type Status } from '@nats-io/nats-core';
import { subjectsOf } from '../api/clients/subjects.ts';
import { type Bus, BusError, type BusMessage } from '../bus/ports.ts';
import { subjects } from '../bus/subjects.ts';
import { mayReachActors } from '../domain/interface/clients/permissions.ts';
import type { Client } from '../domain/model/client.ts';
import { plainFields } from '../domain/common/same-data.ts';
import { matches } from './network.ts';

type Headers = Readonly<Record<string, string>>;

/** The body field that carries a message's headers, because the `Bus` port has none. */
const headersField = 'simulated headers';
/** Wraps a body together with NATS headers. `messageOf` separates them again for the receiver. */
export const withHeaders = (body: object, headers: Headers): object => ({
  [headersField]: headers,
  body,
});

/**
 * Implements, on a `Bus`, the part of a NATS connection that the SDK uses. It checks subjects as nats-server does for this client.
 * Closing it calls `onClose`, which is responsible for closing the bus.
 */
export function connectionOn(bus: Bus, client: Client, onClose: () => void): NatsConnection {
  const { publishes, subscribes } = subjectsOf(client);
  // In the simulation, no server maps the subjects of actors and no manager relays requests to actors. So a client that may reach
  // actors is allowed to publish to their subjects directly.
  const direct = mayReachActors(client)
    ? [subjects.actor('*', '*', 'send'), subjects.actor('*', '*', 'get')]
    : [];
  const allowed = {
    publish: [subjects.client(client.id, '>'), ...publishes, ...direct],
    subscription: [subjects.leader, ...subscribes],
  };
  const refusal = (operation: keyof typeof allowed, subject: string): Error | undefined =>
    allowed[operation].some((pattern) => matches(pattern.split('.'), subject.split('.')))
      ? undefined
      : new errors.PermissionViolationError(
          `Permissions Violation for ${operation} to "${subject}"`,
          operation,
          subject,
        );
  const statuses = new Statuses(bus);
  const connection = {
    async request(subject: string, text: string, { timeout }: { readonly timeout: number }) {
      const refused = refusal('publish', subject);
      if (refused !== undefined) throw refused;
      const body = await bus.request(subject, JSON.parse(text), timeout).catch((error: unknown) => {
        const isTooLarge = error instanceof BusError && error.code === 'too-large';
        throw isTooLarge ? new errors.InvalidArgumentError(error.message) : error;
      });
      return messageOf({ subject, body });
    },
    publish(subject: string, text: string): void {
      if (refusal('publish', subject) === undefined) bus.publish(subject, JSON.parse(text));
    },
    subscribe(
      subject: string,
      options: { readonly callback: (error: null, message: Msg) => void },
    ) {
      const deliver = (message: BusMessage): void => options.callback(null, messageOf(message));
      const isAllowed = refusal('subscription', subject) === undefined;
      return { unsubscribe: isAllowed ? bus.subscribe(subject, deliver) : () => undefined };
    },
    flush: () => bus.flush(),
    status: () => statuses,
    closed: () => statuses.ended,
    isClosed: () => statuses.isEnded,
    async close(): Promise<void> {
      statuses.end();
      onClose();
    },
  };
  return connection as unknown as NatsConnection;
}

function messageOf({ subject, body, reply }: BusMessage): Msg {
  const fields = plainFields(body);
  const headers = fields?.[headersField] as Headers | undefined;
  const text = JSON.stringify(headers === undefined ? body : fields?.['body']);
  const message = {
    subject,
    headers: new Map(Object.entries(headers ?? {})),
    json: (): unknown => JSON.parse(text),
    respond: (response: string): void => reply?.(JSON.parse(response)),
  };
  return message as unknown as Msg;
}

/** A connection's disconnect and reconnect events, for one reader. */
class Statuses implements AsyncIterable<Status> {
  readonly #waiting: Status[] = [];
  readonly #unfollow: () => void;
  #wake = (): void => undefined;
  #resolve = (): void => undefined;
  readonly ended = new Promise<void>((resolve) => (this.#resolve = resolve));
  isEnded = false;

  constructor(bus: Bus) {
    this.#unfollow = bus.onConnection((isConnected) => {
      this.#waiting.push({ type: isConnected ? 'reconnect' : 'disconnect', server: 'simulated' });
      this.#wake();
    });
  }

  end(): void {
    this.isEnded = true;
    this.#unfollow();
    this.#wake();
    this.#resolve();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Status, void> {
    while (!this.isEnded) {
      const next = this.#waiting.shift();
      if (next === undefined) await new Promise<void>((resolve) => (this.#wake = resolve));
      else yield next;
    }
  }
}
