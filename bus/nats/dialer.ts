import type { Socket } from 'node:net';
import { nextTick } from 'node:process';
import type { Writable } from 'node:stream';
import { createSecureContext, type SecureContext } from 'node:tls';
import { connect, errors, type NatsConnection } from 'nats';
import { searchMs } from '../../domain/orchestration/sessions/leader-search.ts';
import type { NKey } from '../../pki/mod.ts';
import { within } from '../../lib/async.ts';
import { pause, systemClock } from '../../lib/clock.ts';
import { firstToEnd } from '../../lib/scopes.ts';
import { firstGreeting } from './lifeline.ts';
import { authenticatorOf } from './users.ts';

/*
 * Opens connections to the bus. `Dialer` repeats these steps until one connection succeeds:
 * 1. It chooses a server: the next in turn or, among remote servers, the first that is reachable.
 * 2. It lets the NATS client library connect to that server.
 * 3. After a failure it pauses. `DialPace` computes the pause, and backs off while the servers are overloaded.
 * `patchConnection` then works around three weaknesses of the library on the new connection.
 */

/** PEM texts of a node's identity and of the roots it trusts. */
export interface BusTls {
  readonly cert: string;
  readonly key: string;
  readonly ca: string;
}

export interface DialOptions {
  /** `host:port` of each manager's bus. */
  readonly servers: readonly string[];
  /** Shown in the server's connection lists. */
  readonly name: string;
  /** Read for each connection, so that a renewed certificate is used from the next one on. */
  readonly tls: () => BusTls;
  /** One of the users that a daemon has on its own server; without it the certificate identifies the node. */
  readonly user?: NKey;
  /** The subject prefix under which responses arrive. A node may use only the prefix that contains its node ID. */
  readonly inboxPrefix?: string;
  /**
   * The servers are on other machines, which may be off. Each attempt then first finds a server that sends its greeting, the `INFO` line
   * with which nats-server opens every connection.
   */
  readonly isRemote?: boolean;
  /** True for a manager's agent, whose pauses between attempts stay short. */
  readonly isManager?: boolean;
  /** Time for one attempt to connect, ms; by default it depends on the attempts before. */
  readonly connectTimeoutMs?: number;
}

/** DNS name in every manager's certificate: at any address, only a manager is accepted as server. */
const serverName = 'swarm-manager';
/** The connect timeout for a server on this machine, where only load can cause a delay. */
const localTimeoutMs = 10_000;
/** How often an error is reported while no server responds. */
const reportEveryMs = 10_000;
/** A silent loss of the server is noticed after at most three ping intervals. */
const pingIntervalMs = 5_000;

/**
 * Connects to the bus, trying one server after the other until an attempt succeeds. The client library's automatic reconnect is not
 * used: if the socket of an attempt was closed, the library would wait for the attempt's timeout and would not report the reason.
 */
export class Dialer {
  readonly #options: DialOptions;
  readonly #onError: (error: Error) => void;
  readonly #pace: DialPace;
  readonly #tls: object;
  #servers: readonly string[];
  /** The server to try next; nodes begin at different ones. */
  #nextServerIndex = Math.floor(Math.random() * 1_000);
  #consecutiveTimeouts = 0;

  /** Creates a dialer that reports every failed attempt to `onError`. */
  constructor(options: DialOptions, onError: (error: Error) => void) {
    this.#options = options;
    this.#onError = onError;
    this.#tls = tlsOptions(options.tls);
    this.#servers = options.servers;
    this.#pace = new DialPace(callerOf(options));
  }

  setServers(servers: readonly string[]): void {
    this.#servers = servers;
  }

  get servers(): readonly string[] {
    return this.#servers;
  }

  /** Starts with this server the next time. */
  prefer(server: string): void {
    const index = this.#servers.indexOf(server);
    if (index >= 0) this.#nextServerIndex = index;
  }

  /**
   * Retries until it is connected, and rejects only with the signal's reason.
   * @param pauseFirst Pauses before the first attempt. Set it if other nodes lost their connections too, so that the attempts spread out.
   */
  async connect(signal: AbortSignal, pauseFirst: boolean): Promise<NatsConnection> {
    if (pauseFirst) await pause(systemClock, this.#pace.next(), signal);
    else this.#pace.start();
    let usesLibraryRetry = false;
    for (;;) {
      signal.throwIfAborted();
      try {
        const connection = await this.#attempt(usesLibraryRetry, signal);
        this.#pace.reset();
        this.#consecutiveTimeouts = 0;
        patchConnection(connection);
        return connection;
      } catch (error) {
        signal.throwIfAborted();
        this.#onError(error as Error);
        const isTimeout = error instanceof errors.TimeoutError;
        this.#consecutiveTimeouts = isTimeout ? this.#consecutiveTimeouts + 1 : 0;
        // A local timeout means that the server accepts connections but stays silent. The library leaks the socket of such an attempt,
        // except in its own retry loop, so the next attempt uses that loop. A remote server has already sent its greeting, and ends a
        // stuck attempt itself.
        usesLibraryRetry = isTimeout && !this.isRemote;
      }
      await pause(systemClock, this.#pace.next(), signal);
    }
  }

  get isRemote(): boolean {
    return this.#options.isRemote === true;
  }

  /**
   * Chooses the server for the next attempt, and advances the round-robin position. A local dialer takes the next server in turn.
   * A remote dialer waits until any server sends its greeting, and reports an error every `reportEveryMs` while no server does.
   */
  async #chooseServer(signal: AbortSignal): Promise<string | undefined> {
    const turn = this.#nextServerIndex++;
    const serversInTurn = (): readonly string[] => {
      const first = turn % this.#servers.length;
      return [...this.#servers.slice(first), ...this.#servers.slice(0, first)];
    };
    while (this.isRemote) {
      const found = new AbortController();
      const searchScope = firstToEnd([signal, found.signal]);
      const reportDue = pause(systemClock, reportEveryMs, searchScope);
      const reachableServer = await firstGreeting(serversInTurn, reportDue);
      found.abort();
      signal.throwIfAborted();
      if (reachableServer !== undefined) {
        this.#pace.start();
        return reachableServer;
      }
      this.#onError(new Error(`cannot reach a manager's bus at ${this.#servers.join(', ')}`));
    }
    return serversInTurn()[0];
  }

  /** Dials once, or repeatedly if `usesLibraryRetry` is set. The signal aborts it at once, and a late connection is closed. */
  async #attempt(usesLibraryRetry: boolean, signal: AbortSignal): Promise<NatsConnection> {
    const server = await this.#chooseServer(signal);
    const connecting = this.#dial(server, usesLibraryRetry, signal);
    try {
      return await within(signal, connecting);
    } catch (error) {
      connecting.then(
        (late) => late.close(),
        () => {},
      );
      throw error;
    }
  }

  /** Returns the timeout of the next attempt. For remote servers, it depends on the number of consecutive timeouts. */
  #timeoutMs(): number {
    const { connect: limits } = searchMs;
    if (!this.isRemote) return localTimeoutMs;
    return limits[Math.min(this.#consecutiveTimeouts, limits.length - 1)] ?? localTimeoutMs;
  }

  #dial(
    server: string | undefined,
    usesLibraryRetry: boolean,
    signal: AbortSignal,
  ): Promise<NatsConnection> {
    const { name, user, inboxPrefix } = this.#options;
    return connect({
      servers: usesLibraryRetry || server === undefined ? [...this.#servers] : server,
      name,
      tls: this.#tls,
      ...(user === undefined ? {} : { authenticator: authenticatorOf(user) }),
      ...(inboxPrefix === undefined ? {} : { inboxPrefix }),
      timeout: this.#options.connectTimeoutMs ?? this.#timeoutMs(),
      reconnect: false,
      waitOnFirstConnect: usesLibraryRetry,
      reconnectDelayHandler: () => 1,
      reconnectToServer: ([nextServer]) => {
        // Throwing here is the documented way to end the library's retry loop before it has connected.
        signal.throwIfAborted();
        if (nextServer === undefined || !usesLibraryRetry) return null;
        return { server: nextServer, delay: this.#pace.next() };
      },
      // The list of managers comes from the cluster state, so the addresses that a server announces are ignored.
      ignoreClusterUpdates: true,
      ignoreAuthErrorAbort: true,
      pingInterval: pingIntervalMs,
      maxPingOut: 2,
      noAsyncTraces: true,
    });
  }
}

/** Returns the TLS options of a connection. The library passes them to node:tls, although its types lack them. */
function tlsOptions(readPems: () => BusTls): object {
  let cached: (BusTls & { readonly context: SecureContext }) | undefined;
  return {
    servername: serverName,
    /** Returns the cached context. The library reads it for each attempt, and parsing the PEM would cost more than the handshake. */
    get secureContext(): SecureContext {
      const { cert, key, ca } = readPems();
      if (cached?.cert !== cert || cached.key !== key || cached.ca !== ca)
        cached = { cert, key, ca, context: createSecureContext({ cert, key, ca }) };
      return cached.context;
    },
  };
}

/** Applies the workarounds below to a new connection of the client library. */
function patchConnection(connection: NatsConnection): void {
  const socket = socketOf(connection);
  keepErrorListener(socket);
  coalesceWrites(socket);
  failFlushesAtEnd(connection);
}

/** Returns a connection's socket, which the library's types do not expose. */
export function socketOf(connection: NatsConnection): Socket {
  const { protocol } = connection as unknown as {
    readonly protocol: { readonly transport: { readonly socket: Socket } };
  };
  return protocol.transport.socket;
}

/** Keeps an 'error' listener on the socket. The library removes all before it closes one, and an unhandled error would be fatal. */
function keepErrorListener(socket: Socket): void {
  const removeAllListeners = socket.removeAllListeners.bind(socket);
  socket.removeAllListeners = (event?: string | symbol) => {
    removeAllListeners(event);
    // the library notices the failure when it reads, or by its heartbeat
    return socket.on('error', () => {});
  };
}

/** Makes pending flushes reject when the connection closes. The library does that only when it reconnects by itself. */
function failFlushesAtEnd(connection: NatsConnection): void {
  const flush = connection.flush.bind(connection);
  const waiting = new Set<(error: Error) => void>();
  const fail = (): void => {
    for (const reject of waiting) reject(new errors.ClosedConnectionError());
  };
  connection.closed().then(fail, fail);
  connection.flush = () =>
    new Promise((resolve, reject) => {
      waiting.add(reject);
      flush()
        .then(resolve, reject)
        .finally(() => waiting.delete(reject));
    });
}

/**
 * Coalesces all socket writes of one turn of the event loop into one. The client library writes after each microtask
 * that has published something, and each write is a TLS record, a system call, and a read at the server.
 */
export function coalesceWrites(socket: Pick<Writable, 'cork' | 'uncork' | 'write'>): void {
  const write = socket.write.bind(socket);
  let isCorked = false;
  const uncork = (): void => {
    isCorked = false;
    socket.uncork();
  };
  Object.assign(socket, {
    write: (...args: Parameters<typeof write>): boolean => {
      if (!isCorked) {
        isCorked = true;
        socket.cork();
        nextTick(uncork); // after all microtasks that are due
      }
      return write(...args);
    },
  });
}

/** Pause before an attempt to connect, ms: at least this long, plus a random part of `spreadMs`. */
const waitMsMin = 50;
/**
 * The range of the random pause, indexed by the number of consecutive slow attempts (longer than `slowMs`). A quick failure needs no
 * backoff, as it only means that no server listens there. A slow failure means that the server is overloaded. Retrying sooner would
 * make the overload permanent: thousands of nodes would time out repeatedly.
 */
const spreadMs = searchMs.connectSpread;
const slowMs = 1_000;
/** The daemon connects to its own server first: until its auth callout is served, no other connection succeeds. */
const daemonWaitMs = 10;

/**
 * Who is connecting: a `daemon` to its own nats-server, the agent of a `manager`, or the agent of a `worker`.
 * Only workers back off. During an election the auth callout is not served and attempts time out; a backoff of a manager's
 * agent would then delay its join, and managers are too few to overload a server.
 */
export type DialCaller = 'daemon' | 'manager' | 'worker';

function callerOf({ user, isManager }: DialOptions): DialCaller {
  if (user !== undefined) return 'daemon';
  return isManager === true ? 'manager' : 'worker';
}

/** Computes the pauses between connection attempts. */
export class DialPace {
  readonly #caller: DialCaller;
  readonly #now: () => number;
  readonly #random: () => number;
  /** The index into `spreadMs`. It rises with each consecutive slow attempt of a worker. */
  #backoffStep = 0;
  /** When the latest attempt started, or will start. It is undefined after a success. */
  #dialledAt: number | undefined;

  constructor(caller: DialCaller, now = (): number => performance.now(), random = Math.random) {
    this.#caller = caller;
    this.#now = now;
    this.#random = random;
  }

  /** Returns how long to wait before the next attempt, ms. It also updates the backoff, and records when that attempt will start. */
  next(): number {
    const now = this.#now();
    const isSlow = this.#dialledAt !== undefined && now - this.#dialledAt > slowMs;
    const backsOff = isSlow && this.#caller === 'worker';
    this.#backoffStep = backsOff ? Math.min(this.#backoffStep + 1, spreadMs.length - 1) : 0;
    const spread = this.#random() * (spreadMs[this.#backoffStep] ?? 0);
    const wait = this.#caller === 'daemon' ? daemonWaitMs : waitMsMin + spread;
    this.#dialledAt = now + wait;
    return wait;
  }

  /** Records that an attempt starts without a pause. */
  start(): void {
    this.#dialledAt = this.#now();
  }

  /** Resets the backoff after a successful attempt. */
  reset(): void {
    this.#backoffStep = 0;
    this.#dialledAt = undefined;
  }
}
