import { createSocket, type SocketOptions, type Socket as UdpSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { heldDns } from '../../domain/orchestration/network/container-dns.ts';
import { limits } from '../../domain/common/limits.ts';
import { background, type Report } from '../../lib/report.ts';
import { resolveQuery, serverFailureResponse, isKnown } from './response.ts';
import { queryUpstreams } from './forward.ts';
import type { NameSource } from './ports.ts';
import { readMessages, withLength } from './stream.ts';

export interface ResponderOptions {
  readonly names: NameSource;
  /** Uniform in [0, 1). */
  readonly random: () => number;
  /** The port to listen on; 53 by default. */
  readonly port?: number;
  /** Receives internal errors that prevented a response. */
  readonly report?: Report;
}

interface Listener {
  readonly udp: UdpSocket;
  readonly tcp: Server;
}

interface IncomingQuery {
  readonly client: string;
  readonly message: Buffer;
  readonly transport: 'udp' | 'tcp';
  readonly reply: (message: Buffer) => void;
}

/** File descriptors of the "held" sockets: DNS sockets that systemd keeps open, so that queries wait there while the daemon restarts. */
export type HeldSockets = Readonly<Record<'udp' | 'tcp', number>>;

const idleMs = 10_000;
const drainLimitMs = 1_000;

/** A lookup that returns the address unchanged. Node.js would otherwise resolve the client's address before each response. */
const skipLookup: SocketOptions['lookup'] = (address, _options, done) => done(null, address, 4);

/** Pauses a UDP socket through Node's internals, as there is no public way. If that fails, only the last moment's queries are lost. */
function stopReading(socket: UdpSocket): void {
  for (const symbol of Object.getOwnPropertySymbols(socket)) {
    const state = Reflect.get(socket, symbol) as { handle?: { recvStop?(): void } } | undefined;
    state?.handle?.recvStop?.();
  }
}

/** Resolves the cluster's names for containers, and forwards others to the container's name servers. */
export class DnsResponder {
  readonly #options: ResponderOptions;
  readonly #listeners = new Map<string, Listener>();
  /** Number of forwarded queries without a response. */
  #pendingForwards = 0;

  constructor(options: ResponderOptions) {
    this.#options = options;
  }

  /**
   * Starts listening at an address of this machine. Rejects if that fails; a second call does nothing. With held sockets, queries are
   * redirected to those, and the port stays free for a server that listens on all addresses.
   */
  async listen(address: string): Promise<void> {
    if (this.#listeners.has(heldDns.address) || this.#listeners.has(address)) return;
    const { port = 53 } = this.#options;
    const { udp, tcp } = this.#open(address);
    try {
      const bound = once(udp, 'listening');
      udp.bind(port, address);
      await bound;
      tcp.listen(udp.address().port, address);
      await once(tcp, 'listening');
    } catch (error) {
      await this.close(address);
      throw error;
    }
  }

  /** Answers on sockets that outlive this process, beginning with the queries that have waited there. */
  serveHeld(sockets: HeldSockets): void {
    const { udp, tcp } = this.#open(heldDns.address);
    udp.bind({ fd: sockets.udp });
    tcp.listen({ fd: sockets.tcp });
  }

  /** Leaves new queries in the held sockets for the next daemon, and waits briefly for the responses to forwarded ones. */
  async drain(): Promise<void> {
    const held = this.#listeners.get(heldDns.address);
    if (held === undefined) return;
    held.tcp.close();
    stopReading(held.udp);
    const deadline = performance.now() + drainLimitMs;
    do await sleep(10);
    while (this.#pendingForwards > 0 && performance.now() < deadline);
  }

  #open(address: string): Listener {
    const udp = createSocket({ type: 'udp4', lookup: skipLookup });
    const tcp = createServer((socket) => this.#serve(socket));
    tcp.maxConnections = limits.dnsConnectionsMax;
    const listener = { udp, tcp };
    this.#listeners.set(address, listener);
    udp.on('message', (message, from) => {
      const reply = (response: Buffer): void => {
        // the network may have been removed meanwhile
        if (this.#listeners.get(address) === listener) udp.send(response, from.port, from.address);
      };
      this.#handle({ client: from.address, message, transport: 'udp', reply });
    });
    // Later errors, such as a container that ends before its response, must not end the server.
    udp.on('error', () => undefined);
    tcp.on('error', () => undefined);
    return listener;
  }

  /** Returns the listening port, for tests that let the system choose one. */
  portOf(address: string): number | undefined {
    return this.#listeners.get(address)?.udp.address().port;
  }

  async close(address: string): Promise<void> {
    const listener = this.#listeners.get(address);
    if (listener === undefined) return;
    this.#listeners.delete(address);
    // Connections that are open end by themselves.
    listener.tcp.close();
    await new Promise<void>((resolve) => {
      listener.udp.close(() => resolve());
    });
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#listeners.keys()].map((address) => this.close(address)));
  }

  #serve(socket: Socket): void {
    socket.setTimeout(idleMs, () => socket.destroy());
    socket.on('error', () => socket.destroy());
    const { remoteAddress: client = '' } = socket;
    const reply = (response: Buffer): void => {
      if (socket.writable) socket.write(withLength(response));
    };
    readMessages(socket, (message) => this.#handle({ client, message, transport: 'tcp', reply }));
  }

  /** Handles a query in the background, so that a failure affects only that query. */
  #handle(query: IncomingQuery): void {
    const { report = () => undefined } = this.#options;
    background(this.#respond(query), report, 'name_not_answered');
  }

  /**
   * Answers a query for a cluster name directly, and forwards any other. For a forwarded query, the first of these is sent:
   * - the upstream response, if it knows the name;
   * - the cluster's own response (`verdict.otherwise`), if the name exists in the cluster too;
   * - the negative upstream response, unless the engine's resolver should try the name;
   * - SERVFAIL.
   */
  async #respond({ client, message, transport, reply }: IncomingQuery): Promise<void> {
    const { names, random } = this.#options;
    const verdict = resolveQuery(names, client, message, transport, random);
    if (verdict?.kind === 'respond') return reply(verdict.bytes);
    // Queries above the limit are dropped: resolvers repeat them after a while.
    if (verdict === undefined || this.#pendingForwards >= limits.dnsQueriesMax) return;
    this.#pendingForwards += 1;
    try {
      const upstreams = names.upstreams(client);
      // `leftToEngine` means that the engine's resolver (127.0.0.11) can query the container's own servers, for all or for unknown names.
      // `verdict.otherwise` is the cluster's response for a name that an external one overrides, so only the daemon can decide that case.
      const isLeftToEngine =
        upstreams.leftToEngine === 'all-names' && verdict.otherwise === undefined;
      const found = isLeftToEngine
        ? undefined
        : await queryUpstreams(upstreams, message, transport);
      const isKnownUpstream = found !== undefined && isKnown(found);
      // Unlike NXDOMAIN, a failure makes the engine's resolver query the container's own servers.
      const negativeResponse = upstreams.leftToEngine ? undefined : found;
      const response = isKnownUpstream
        ? found
        : (verdict.otherwise ?? negativeResponse ?? serverFailureResponse(message));
      if (response !== undefined) reply(response);
    } finally {
      this.#pendingForwards -= 1;
    }
  }
}
