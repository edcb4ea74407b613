import { headers, type Msg, type MsgHdrs } from 'nats';
import {
  CodecError,
  decodeBody,
  type Encoding,
  encodeBody,
  encodingHeader,
  encodingOf,
} from '../codec.ts';
import { encodeResponse, encodeMessage } from '../message.ts';
import {
  type Bus,
  BusError,
  type BusMessage,
  type SubscribeOptions,
  type Unsubscribe,
} from '../ports.ts';
import { subjects } from '../subjects.ts';
import type { WireFault } from '../wire-fault.ts';
import { toBusError } from './errors.ts';
import { connectLink, type LinkOptions, type NatsLink } from './link.ts';

export interface BusOptions extends LinkOptions {
  /** Receives errors without a caller, such as refusals by the server. `subject` is '' where there is none. */
  readonly onError: (error: Error, subject: string) => void;
  /** Aborts the first connection; afterwards it does nothing. */
  readonly signal?: AbortSignal;
}

/** Connects to the bus, retrying until it succeeds. Rejects only with the signal's reason. */
export async function connectBus(options: BusOptions): Promise<BusConnection> {
  const onError = (error: Error): void => options.onError(error, '');
  const link = await connectLink(options, onError, options.signal);
  return new BusConnection(link, options.onError);
}

/** Implements the `Bus` port on a reconnecting NATS connection, and encodes and decodes the message bodies. */
export class BusConnection implements Bus {
  readonly #link: NatsLink;
  readonly #onError: BusOptions['onError'];

  constructor(link: NatsLink, onError: BusOptions['onError']) {
    this.#link = link;
    this.#onError = onError;
  }

  publish(subject: string, body: unknown): void {
    const data = encodeMessage(subject, body, 'msgpack');
    if (this.#link.isConnected())
      this.#link.connection().publish(subject, data, { headers: msgpackHeader() });
  }

  /** Publishes JSON with additional headers, for bus clients. The message is dropped while there is no connection. */
  publishJson(subject: string, body: object, fields: Readonly<Record<string, string>>): void {
    const data = encodeMessage(subject, body, 'json');
    const header = headers();
    for (const [name, value] of Object.entries(fields)) header.append(name, value);
    if (this.#link.isConnected())
      this.#link.connection().publish(subject, data, { headers: header });
  }

  async request(subject: string, body: unknown, timeoutMs: number): Promise<unknown> {
    const data = encodeMessage(subject, body, 'msgpack');
    return decodeMessage(await this.#link.request(subject, data, timeoutMs, msgpackHeader()));
  }

  subscribe(
    subject: string,
    handler: (message: BusMessage) => void,
    options: SubscribeOptions = {},
  ): Unsubscribe {
    return this.#link.subscribe(
      subject,
      (error, message) => {
        if (error !== null) this.#onError(toBusError(error), subject);
        else this.#admit(message, handler, options);
      },
      options.queue,
    );
  }

  async flush(): Promise<void> {
    try {
      await this.#link.connection().flush();
    } catch (error) {
      throw toBusError(error);
    }
  }

  isConnected(): boolean {
    return this.#link.isConnected();
  }

  onConnection(listener: (connected: boolean) => void): Unsubscribe {
    return this.#link.onConnection(listener);
  }

  /** Sets the managers, as `host:port`, that later reconnects use. */
  setServers(servers: readonly string[]): void {
    this.#link.setServers(servers);
  }

  /** Reconnects, with the current certificate. */
  reconnect(): Promise<void> {
    return this.#link.reconnect();
  }

  close(): Promise<void> {
    return this.#link.close();
  }

  /** Runs the subscriber's `admits` check before the body is decoded, and then delivers, drops or refuses the message. */
  #admit(message: Msg, handler: (message: BusMessage) => void, options: SubscribeOptions): void {
    const admission = options.admits?.(message.subject, sizeOf(message)) ?? 'accept';
    if (admission === 'accept') this.#deliver(message, handler, options);
    else if (admission !== 'drop') refuseUnread(message, admission.refusal);
  }

  /** Decodes a message and calls the handler. It catches all errors, because the library would stop reading from the connection. */
  #deliver(
    message: Msg,
    handler: (message: BusMessage) => void,
    { bytesMax, mayRespondTo }: SubscribeOptions,
  ): void {
    try {
      requireAllowedReplySubject(message, mayRespondTo);
      handler(this.#read(message, bytesMax));
    } catch (error) {
      this.#onError(error as Error, message.subject);
      if (error instanceof CodecError) refuseUndecodable(message, error);
    }
  }

  /** Decodes a message. A request also gets the function that responds to it. Throws `CodecError`. */
  #read(message: Msg, bytesMax?: number): BusMessage {
    // The size is checked first and includes the headers, so that oversized headers are never parsed.
    if (bytesMax !== undefined && sizeOf(message) > bytesMax) throw tooLarge(bytesMax);
    const encoding = encodingOfMessage(message);
    const decoded = { subject: message.subject, body: decodeBody(message.data, encoding) };
    if (!isRequest(message)) return decoded;
    const reply = this.#replyFunction(message, encoding);
    const traceparent = message.headers?.get('traceparent') ?? '';
    // The reply subject of a JSON request is passed on, so that another manager can respond in this one's place.
    const inbox = encoding === 'json' ? message.reply : undefined;
    return { ...decoded, reply, ...(inbox && { inbox }), ...(traceparent && { traceparent }) };
  }

  /** Returns a function that responds to a request in the request's encoding. It reports errors instead of throwing them. */
  #replyFunction(request: Msg, encoding: Encoding): (body: unknown) => void {
    const options = encoding === 'msgpack' ? { headers: msgpackHeader() } : {};
    const onError = (error: Error): void => this.#onError(error, request.subject);
    return (body) => {
      try {
        request.respond(encodeResponse(request.subject, body, encoding, onError), options);
      } catch (error) {
        onError(error as Error);
      }
    };
  }
}

/** Returns the size of everything that the sender controls: subject, reply subject, headers and body. */
const sizeOf = (message: Msg): number => (message as Msg & { size(): number }).size();

const isRequest = ({ reply }: Msg): boolean => reply !== undefined && reply !== '';

/** Throws for a request with a reply subject that its sender may not subscribe to. */
function requireAllowedReplySubject(
  message: Msg,
  mayRespondTo: SubscribeOptions['mayRespondTo'],
): void {
  if (!isRequest(message)) return;
  const { subject, reply = '' } = message;
  const isInbox = subjects.isAllowedReply(subject, reply);
  const isAllowed = isInbox && mayRespondTo?.(subjects.inboxOwner(reply)) !== false;
  if (!isAllowed)
    throw new BusError('refused', `reply subject not allowed: ${reply.slice(0, 100)}`);
}

/** Responds with the refusal of the `admits` check, provided that the message has an allowed reply subject. */
function refuseUnread(message: Msg, refusal: WireFault): void {
  if (subjects.isAllowedReply(message.subject, message.reply ?? ''))
    message.respond(encodeBody({ ok: false, error: refusal }, 'json'));
}

/** Responds to an undecodable request with an error. It uses JSON, which every sender can read. */
function refuseUndecodable(message: Msg, { message: reason }: CodecError): void {
  if (!isRequest(message)) return;
  const error: WireFault = {
    code: 'InvalidArgument',
    message: `unreadable body: ${reason}`,
    origin: 'manager',
  };
  message.respond(encodeBody({ ok: false, error }, 'json'));
}

function decodeMessage(message: Msg): unknown {
  try {
    return decodeBody(message.data, encodingOfMessage(message));
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
    throw new BusError('refused', `unreadable answer: ${error.message}`);
  }
}

const tooLarge = (bytesMax: number): CodecError =>
  new CodecError('too-large', `the message exceeds ${bytesMax} bytes, including headers`);

const encodingOfMessage = (message: Msg): Encoding =>
  encodingOf(message.headers?.get(encodingHeader));

/** Creates the headers of a msgpack message. They are not shared, because the library may add to them. */
function msgpackHeader(): MsgHdrs {
  const header = headers();
  header.set(encodingHeader, 'msgpack');
  return header;
}
