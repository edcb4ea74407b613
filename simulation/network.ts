import { decodeBody } from '../bus/codec.ts';
import { encodeResponse, encodeMessage } from '../bus/message.ts';
import {
  type Bus,
  BusError,
  type BusMessage,
  type SubscribeOptions,
  type Unsubscribe,
} from '../bus/ports.ts';
import type { VirtualClock } from './virtual-clock.ts';
import { type Direction, Mishaps, operationOf } from './mishaps.ts';
import type { SimProcess } from './process.ts';
import { Random } from './random.ts';
import { Servers } from './servers.ts';

/** The latency of every connection in the simulated network. */
export interface Link {
  /** The bounds of the one-way latency. */
  readonly latencyMinMs: number;
  readonly latencyMaxMs: number;
}
interface Subscription {
  readonly owner: SimBus;
  readonly subject: string;
  readonly pattern: readonly string[];
  readonly handler: (message: BusMessage) => void;
  readonly options: SubscribeOptions;
}

/**
 * The bus of the simulated cluster. Each connection is a first-in-first-out pipe to a server and one back, with
 * a random latency for each message. Bodies go through the real codec. Messages in transit are lost when a connection or the route
 * between two servers is cut, and any message, request or response may be lost at random (`lossRate`). A server does not notice
 * that its route to another server is cut, so messages for the other server are lost, not refused.
 */
export class SimNetwork {
  readonly clock: VirtualClock;
  readonly random: Random;
  readonly link: Link;
  readonly servers: Servers;
  /** Probability that a message is lost. */
  lossRate = 0;
  /** The number of messages and responses sent so far, counted once for each receiver. */
  messages = 0;
  /** Additional faults for the messages of cluster and node commands. */
  readonly mishaps: Mishaps;
  readonly #buses = new Set<SimBus>();
  readonly #subscriptions = new Set<Subscription>();
  /** The subscriptions without wildcards, by subject. `#wild` has all others. */
  readonly #exact = new Map<string, Set<Subscription>>();
  readonly #wild = new Set<Subscription>();

  constructor(
    clock: VirtualClock,
    random: Random,
    link: Link,
    servers: Servers = new Servers(['server']),
    mishaps = new Mishaps(new Random(0)),
  ) {
    this.mishaps = mishaps;
    this.clock = clock;
    this.random = random;
    this.link = link;
    this.servers = servers;
    servers.onChange(() => {
      for (const bus of this.#buses) bus.refresh();
    });
  }

  /** Opens a connection to one of these servers. It closes when its process dies. */
  connect(process: SimProcess, servers: readonly string[] = this.servers.ids): SimBus {
    const bus = new SimBus(this, process, servers);
    this.#buses.add(bus);
    process.onDeath(() => bus.end());
    return bus;
  }
  /** Removes a permanently closed connection and its subscriptions. */
  forget(bus: SimBus): void {
    this.#buses.delete(bus);
    for (const subscription of this.#subscriptions)
      if (subscription.owner === bus) this.#remove(subscription);
  }

  add(subscription: Subscription): Unsubscribe {
    this.#subscriptions.add(subscription);
    const { subject } = subscription;
    if (isWild(subject)) this.#wild.add(subscription);
    else {
      const sameSubject = this.#exact.get(subject);
      if (sameSubject === undefined) this.#exact.set(subject, new Set([subscription]));
      else sameSubject.add(subscription);
    }
    return () => this.#remove(subscription);
  }
  #remove(subscription: Subscription): void {
    this.#subscriptions.delete(subscription);
    this.#wild.delete(subscription);
    this.#exact.get(subscription.subject)?.delete(subscription);
  }

  /** Sends a message to every matching subscriber, and returns their number. */
  route(from: SimBus, subject: string, data: Uint8Array, reply?: BusMessage['reply']): number {
    const targets = this.#targets(subject, from.server);
    const arrivesAt = from.up.next();
    for (const target of targets)
      this.carry(from, target.owner, arrivesAt, () =>
        this.#deliver(from, target, subject, data, reply),
      );
    return targets.length;
  }

  /** Passes a message that has arrived to a subscription's handler, unless the subscription has ended or refuses it. */
  #deliver(
    from: SimBus,
    target: Subscription,
    subject: string,
    data: Uint8Array,
    reply: BusMessage['reply'],
  ): void {
    if (!this.#subscriptions.has(target)) return;
    const { admits, bytesMax } = target.options;
    if (admits?.(subject, data.length) === 'drop') return;
    if (bytesMax !== undefined && data.length > bytesMax) return;
    const message = { subject, body: decodeBody(data, 'msgpack') };
    const { owner } = target;
    const respond = (response: unknown): void => {
      const canRespond = owner.isConnected() && !owner.isMute && this.#linked(owner, from);
      if (canRespond) reply?.(response);
    };
    target.handler(reply === undefined ? message : { ...message, reply: respond });
  }

  /**
   * Runs `arrive` at the receiver `to`, unless the message is lost on the way.
   * @param fromMs the time at which the message leaves the server for the receiver
   */
  carry(from: SimBus, to: SimBus, fromMs: number, arrive: () => void): void {
    this.messages += 1;
    const connection = to.connection;
    const lost =
      this.random.chance(this.lossRate) || from.isMute || to.isDeaf || !this.#linked(from, to);
    const due = to.down.next(fromMs);
    if (lost) return;
    this.clock.setTimeout(() => {
      const isSameConnection = to.isConnected() && to.connection === connection;
      if (isSameConnection && this.#linked(from, to)) to.process.take(arrive);
    }, due - this.clock.now());
  }

  /** Reports whether the servers of two connections reach each other. The sender itself may have disconnected since it sent. */
  #linked(from: SimBus, to: SimBus): boolean {
    return from.server === to.server || this.servers.linked(from.server, to.server);
  }

  /**
   * Returns the subscriptions that receive a message. Only one member of each queue group receives it: as in NATS, preferably a member
   * that is connected to the sender's server.
   */
  #targets(subject: string, server: string): readonly Subscription[] {
    const tokens = subject.split('.');
    const found = [
      ...(this.#exact.get(subject) ?? []),
      ...[...this.#wild].filter(({ pattern }) => matches(pattern, tokens)),
    ];
    const connected = found.filter(({ owner }) => owner.isConnected());
    return connected.filter((one) => {
      if (one.options.queue === undefined) return true;
      const group = connected.filter(({ options }) => options.queue === one.options.queue);
      return one === (group.find(({ owner }) => owner.server === server) ?? group[0]);
    });
  }
}

const isWild = (subject: string): boolean => subject.includes('*') || subject.includes('>');

/** One direction of a connection. It draws each message's arrival time, never earlier than the previous one's, to keep their order. */
class Pipe {
  readonly #network: SimNetwork;
  #lastArrivalMs = 0;

  constructor(network: SimNetwork) {
    this.#network = network;
  }

  next(fromMs = this.#network.clock.now()): number {
    const { random, link } = this.#network;
    const due = fromMs + random.between(link.latencyMinMs, link.latencyMaxMs);
    this.#lastArrivalMs = Math.max(this.#lastArrivalMs, due);
    return this.#lastArrivalMs;
  }
}

/**
 * One simulated connection to the bus. It is connected while its end is reachable (`setReachable`) and its server is up. When it loses
 * either, its pending requests fail, and `refresh` reconnects it to any running server as soon as that is possible. `end` is final.
 */
export class SimBus implements Bus {
  /** `up` carries messages to the server, and `down` from it. */
  readonly up: Pipe;
  readonly down: Pipe;
  readonly #network: SimNetwork;
  readonly process: SimProcess;
  #servers: readonly string[];
  readonly #listeners = new Set<(connected: boolean) => void>();
  /** The callbacks that fail the pending requests and flushes when the connection is lost. */
  readonly #pendingFailures = new Set<(error: BusError) => void>();
  #reachable = true;
  #connected = false;
  #reconnecting = false;
  /** The current server, or the most recent server while disconnected. */
  server = '';
  /** These simulate a half-open connection: it silently loses what it sends (`isMute`) or what is sent to it (`isDeaf`). */
  isMute = false;
  isDeaf = false;
  /** Reports whether this end can both send and receive. */
  get isOpen(): boolean {
    return this.isConnected() && !this.isMute && !this.isDeaf;
  }
  /** Increases at every connect and disconnect, so that a message sent to an earlier connection does not arrive on a later connection. */
  connection = 0;

  constructor(network: SimNetwork, process: SimProcess, servers: readonly string[]) {
    this.#network = network;
    this.process = process;
    this.#servers = servers;
    this.up = new Pipe(network);
    this.down = new Pipe(network);
    const running = this.#runningServers();
    this.#connected = running.length > 0;
    if (this.#connected) this.server = network.random.pick(running);
  }

  publish(subject: string, body: unknown): void {
    const data = encodeMessage(subject, body, 'msgpack');
    if (this.#connected) this.#network.route(this, subject, data);
  }

  request(subject: string, body: unknown, timeoutMs: number): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const data = encodeMessage(subject, body, 'msgpack');
      if (!this.#connected) return reject(new BusError('disconnected', 'not connected'));
      const { clock } = this.process;
      // The request is pending while `fail` is in `#pendingFailures`. Its response, its timeout or a disconnect ends that.
      const end = (): void => {
        clock.clearTimeout(timer);
        this.#pendingFailures.delete(fail);
      };
      const fail = (error: BusError): void => {
        end();
        reject(error);
      };
      const timer = clock.setTimeout(() => fail(new BusError('timeout', subject)), timeoutMs);
      this.#pendingFailures.add(fail);
      // Delivers a response to this connection, unless the request has already timed out or failed.
      const sendBack = (arrive: () => void): void =>
        this.#network.carry(this, this, this.#network.clock.now(), () => {
          if (this.#pendingFailures.has(fail)) arrive();
        });
      const { mishaps } = this.#network;
      const operation = mishaps.rate === 0 ? undefined : operationOf(subject, body);
      // Sends the request or its response on, unless an injected fault (a "mishap") delays or drops it.
      const sendUnlessHit = (direction: Direction, send: () => void): void => {
        const fate = mishaps.draw(operation, direction);
        if (fate === 'late') this.#network.clock.setTimeout(send, mishaps.lateMs(timeoutMs));
        else if (fate === undefined) send();
      };
      const reply = (response: unknown): void => {
        const encoded = encodeResponse(subject, response, 'msgpack', () => undefined);
        sendUnlessHit('answer', () =>
          sendBack(() => {
            end();
            resolve(decodeBody(encoded, 'msgpack'));
          }),
        );
      };
      sendUnlessHit('request', () => {
        if (this.#connected && this.#network.route(this, subject, data, reply) === 0)
          sendBack(() => fail(new BusError('no-responder', subject)));
      });
    });
  }

  subscribe(
    subject: string,
    handler: (message: BusMessage) => void,
    options: SubscribeOptions = {},
  ): Unsubscribe {
    const pattern = subject.split('.');
    return this.#network.add({ owner: this, subject, pattern, handler, options });
  }

  flush(): Promise<void> {
    return new Promise((resolve, reject) => {
      if (!this.#connected) return reject(new BusError('disconnected', 'not connected'));
      this.#pendingFailures.add(reject);
      this.#network.carry(this, this, this.up.next(), () => {
        this.#pendingFailures.delete(reject);
        resolve();
      });
    });
  }

  isConnected(): boolean {
    return this.#connected;
  }

  onConnection(listener: (connected: boolean) => void): Unsubscribe {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Cuts this connection, or lets it be made again. */
  setReachable(reachable: boolean): void {
    this.#reachable = reachable;
    this.refresh();
  }

  /** Closes the connection permanently. */
  end(): void {
    this.setReachable(false);
    this.#network.forget(this);
  }
  close(): Promise<void> {
    this.end();
    return Promise.resolve();
  }
  /** Sets the servers that the next connection may use. */
  choose(servers: readonly string[]): void {
    this.#servers = servers;
    this.refresh();
  }

  /** Drops the connection and reconnects to this server. */
  moveTo(server: string): void {
    if (!this.#reachable || !this.#runningServers().includes(server)) return;
    if (this.#connected) this.#setConnected(false);
    this.server = server;
    this.#setConnected(true);
  }

  /** Simulates the server closing the connection, and accepting it again after `backMs`. */
  bounce(backMs: number): void {
    if (!this.#connected) return;
    this.#setConnected(false);
    this.#network.clock.setTimeout(() => this.refresh(), backMs);
  }

  /** Disconnects or reconnects, according to whether this end is reachable and which servers are up. */
  refresh(): void {
    const { servers } = this.#network;
    const canStayConnected = this.#reachable && servers.isUp(this.server);
    if (this.#connected && !canStayConnected) this.#setConnected(false);
    if (!this.#connected && this.#reachable && this.#runningServers().length > 0) this.#reconnect();
  }

  #runningServers(): readonly string[] {
    return this.#servers.filter((id) => this.#network.servers.isUp(id));
  }

  /** Reconnects: at once if there is only one server, and otherwise after a random delay for finding one. */
  #reconnect(): void {
    const { clock, random } = this.#network;
    const connect = (): void => {
      this.#reconnecting = false;
      const running = this.#runningServers();
      if (this.#connected || !this.#reachable || running.length === 0) return;
      this.server = random.pick(running);
      this.#setConnected(true);
    };
    if (this.#servers.length === 1) return connect();
    if (this.#reconnecting) return;
    this.#reconnecting = true;
    clock.setTimeout(connect, random.between(20, 500));
  }

  #setConnected(connected: boolean): void {
    this.#connected = connected;
    this.connection++;
    this.process.take(() => {
      if (!connected)
        for (const fail of this.#pendingFailures)
          fail(new BusError('disconnected', 'connection lost'));
      for (const listener of this.#listeners) listener(connected);
    });
  }
}

/** Matches the tokens of a NATS subject against a pattern, in which `*` stands for one token and `>` for all remaining ones. */
export function matches(pattern: readonly string[], subject: readonly string[]): boolean {
  for (const [i, token] of pattern.entries()) {
    if (token === '>') return subject.length > i;
    if (subject[i] === undefined || (token !== '*' && token !== subject[i])) return false;
  }
  return pattern.length === subject.length;
}
