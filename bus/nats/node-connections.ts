import { limits } from '../../domain/common/limits.ts';
import { background } from '../../lib/report.ts';
import type { LimitedUser, Unsubscribe } from '../ports.ts';
import { accounts } from './config.ts';
import type { NatsLink } from './link.ts';
import { connectionsOf, kick, serverOf } from './server-requests.ts';

export interface NodeConnectionsOptions {
  /** A link of the system account. */
  readonly system: NatsLink;
  /** Returns the worker or bus client that a user name belongs to, or undefined if its connections are not limited. */
  readonly limitedUserOf: (user: string) => LimitedUser | undefined;
  /** Notifies a bus client that it has too many connections. Resolves when the server has the message. */
  readonly notify: (user: string) => Promise<void>;
  readonly report: (event: string, fields: object) => void;
}

interface Connected {
  readonly server?: { readonly id?: string };
  readonly client?: { readonly user?: string };
}

const usersCountedMax = 65_536;

/**
 * Limits how many connections each worker and bus client has to the server that `system` is connected to. Below, `user` is the NATS
 * user name of such a worker or client. The oldest connections are closed, since a node that has reconnected may have left
 * half-open connections behind. Connect events are counted, and the server's list is read only when that count exceeds the limit.
 */
export class NodeConnections {
  readonly #options: NodeConnectionsOptions;
  /** An upper bound of each user's connections: the number in the server's last list, plus the connections opened since. */
  readonly #counts = new Map<string, number>();
  /** The users for which `#enforceLimit` is running. */
  readonly #checking = new Set<string>();

  constructor(options: NodeConnectionsOptions) {
    this.#options = options;
  }

  watch(): Unsubscribe {
    return this.#options.system.subscribe(
      `$SYS.ACCOUNT.${accounts.bus}.CONNECT`,
      (error, message) => {
        if (error === null) this.#onConnected(message.json<Connected>());
      },
    );
  }

  #onConnected({ server, client }: Connected): void {
    const user = client?.user ?? '';
    const isOnThisServer = server?.id === serverOf(this.#options.system);
    if (!isOnThisServer || !this.#options.limitedUserOf(user)) return;
    if (this.#counts.size >= usersCountedMax) this.#counts.clear();
    this.#counts.set(user, this.#count(user) + 1);
    if (!this.#checking.has(user))
      background(this.#enforceLimit(user), this.#options.report, 'connections_not_counted');
  }

  #count(user: string): number {
    return this.#counts.get(user) ?? 0;
  }

  async #enforceLimit(user: string): Promise<void> {
    this.#checking.add(user);
    try {
      while (this.#count(user) > limits.busConnectionsPerNodeMax) {
        // From here on, the counter collects the connections that open while the server is queried. They are added to the result.
        this.#counts.set(user, 0);
        const remaining = await this.#closeOldest(user).catch(() => undefined);
        // If the server did not respond, assume that the user is at its limit, so that its next connection triggers another check.
        const assumedOpen = remaining ?? limits.busConnectionsPerNodeMax;
        const openedMeanwhile = this.#count(user);
        this.#counts.set(user, assumedOpen + openedMeanwhile);
        if (remaining === undefined) break;
      }
    } finally {
      this.#checking.delete(user);
    }
  }

  /** Closes a user's oldest connections beyond the limit, and returns how many remain. Rejects with `BusError`. */
  async #closeOldest(user: string): Promise<number> {
    const { system } = this.#options;
    const wanted = { auth: true, user } as const;
    const connections = await connectionsOf(system, wanted, limits.busConnectionsMax);
    const cids = connections.map(({ cid }) => cid);
    const excess = cids.slice(0, -limits.busConnectionsPerNodeMax);
    if (excess.length > 0) await this.#announce(user, excess.length);
    await kick(system, excess);
    return cids.length - excess.length;
  }

  /** Logs that connections are being closed. A bus client is also notified, so that its program can warn its operator. */
  async #announce(user: string, connections: number): Promise<void> {
    const { limitedUserOf, report, notify } = this.#options;
    const { client } = limitedUserOf(user) ?? {};
    if (client === undefined)
      return report('connections_refused', {
        member: user,
        connections,
        todo: 'check this node: its agent needs only one connection. If it is compromised, run docker node rm --force',
      });
    report('connections_refused', {
      client,
      id: user,
      connections,
      todo: `these connections were closed, because a client may have ${limits.busConnectionsPerNodeMax} to a manager: give each program its own credentials with natswarm client create`,
    });
    // The limit is enforced even if the notification fails.
    await notify(user).catch(() => undefined);
  }
}
