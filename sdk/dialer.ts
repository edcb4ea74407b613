import { lookup } from 'node:dns/promises';
import { pause, systemClock } from '../lib/clock.ts';
import { inScope } from '../lib/scopes.ts';
import type { Credentials } from './credentials.ts';
import { addressOf, handshake, type Session } from './handshake.ts';

/** Each address gets this head start before the next one is dialed as well. */
const staggerMs = 250;
/** The timeout is long for the sake of slow links. It does not delay attempts at other managers. */
const timeoutMs = 20_000;
/** The minimum time between two attempts at one manager. The jitter spreads the clients of a manager that restarts. */
const retryMs = 2_000;
const jitterMs = 250;

/** Finds a manager that accepts a connection. Attempts overlap, because a silent manager cannot be told from a slow link. */
export class Dialer {
  readonly #credentials: Credentials;
  /** The earliest time for the next attempt at each manager. */
  readonly #dueAt = new Map<string, number>();
  #lastUsed: string | undefined;

  constructor(credentials: Credentials) {
    this.#credentials = credentials;
  }

  /** Returns the first accepted connection. Rejects when every manager has failed at least once, or the signal aborts. */
  async dial(command: string, signal: AbortSignal): Promise<Session> {
    const servers = this.#inOrder();
    for (const known of this.#dueAt.keys()) if (!servers.includes(known)) this.#dueAt.delete(known);
    const failed = new Set<string>();
    const exhausted = new AbortController();
    const session = await race(servers, [signal, exhausted.signal], async (server, scope) => {
      // A manager that is restarting is retried while the attempt at a silent one is still pending.
      for (;;) {
        try {
          return { ...(await this.#attempt(server, command, scope)), server };
        } catch (error) {
          if (failed.add(server).size === servers.length) exhausted.abort(error);
          scope.throwIfAborted();
        }
      }
    });
    this.#lastUsed = session.server;
    return session;
  }

  /** Shuffles the managers to spread the clients. The manager that was just lost comes last. */
  #inOrder(): string[] {
    return [...new Set(this.#credentials.servers())]
      .map((server) => ({ server, rank: server === this.#lastUsed ? 1 : Math.random() }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ server }) => server);
  }

  async #attempt(server: string, command: string, signal: AbortSignal): Promise<Session> {
    const waitMs = (this.#dueAt.get(server) ?? 0) - performance.now();
    if (waitMs > 0) await pause(systemClock, waitMs, signal);
    signal.throwIfAborted();
    this.#dueAt.set(server, performance.now() + retryMs + Math.random() * jitterMs);
    const options = { tls: this.#credentials.tls(), commands: [command], timeoutMs };
    const { host, port } = addressOf(server);
    // One DNS name may stand for several managers.
    return race(await lookup(host, { all: true }), [signal], ({ address }, scope) =>
      handshake({ host: address, port }, options, scope),
    );
  }
}

/** Starts an attempt for each target, `staggerMs` apart. Returns the first session, and ends all other attempts. */
async function race<Target, Result extends Session>(
  targets: readonly Target[],
  signals: readonly AbortSignal[],
  attempt: (target: Target, scope: AbortSignal) => Promise<Result>,
): Promise<Result> {
  const won = new AbortController();
  const attempts = targets.map((target, index) =>
    inScope([...signals, won.signal], async (scope) => {
      if (index > 0) await pause(systemClock, index * staggerMs, scope);
      const session = await attempt(target, scope);
      if (scope.aborted) session.socket.destroy();
      scope.throwIfAborted();
      won.abort();
      return session;
    }),
  );
  return Promise.any(attempts).catch((error: unknown) => {
    throw (error as AggregateError).errors[0] ?? new Error('client.json lists no servers');
  });
}
