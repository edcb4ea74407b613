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

const nodesKnownMax = 65_536;

/**
 * Limits how many connections each worker and bus client has to the server that `system` is connected to. Below, `node` and `user` both
 * mean the NATS user name of such a worker or client. The oldest connections are closed, since a node that has reconnected may have left
 * half-open connections behind. Connect events are counted, and the server's list is read only when that count exceeds the limit.
 */
export class NodeConnections {
  readonly #options: NodeConnectionsOptions;
  /** An upper bound of each node's connections: the number in the server's last list, plus the connections opened since. */
  readonly #counts = new Map<string, number>();
  /** The nodes for which `#enforceLimit` is running. */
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
    const node = client?.user ?? '';
    if (server?.id !== serverOf(this.#options.system) || !this.#options.limitedUserOf(node)) return;
    if (this.#counts.size >= nodesKnownMax) this.#counts.clear();
    this.#counts.set(node, this.#count(node) + 1);
    if (!this.#checking.has(node))
      background(this.#enforceLimit(node), this.#options.report, 'connections_not_counted');
  }

  #count(node: string): number {
    return this.#counts.get(node) ?? 0;
  }

  async #enforceLimit(node: string): Promise<void> {
    this.#checking.add(node);
    try {
      while (this.#count(node) > limits.busConnectionsPerNodeMax) {
        // From here on, the counter collects the connections that open while the server is queried. They are added to the result.
        this.#counts.set(node, 0);
        const left = await this.#closeOldest(node).catch(() => undefined);
        // If the server did not respond, assume that the node is at its limit, so that its next connection triggers another check.
        this.#counts.set(node, (left ?? limits.busConnectionsPerNodeMax) + this.#count(node));
        if (left === undefined) break;
      }
    } finally {
      this.#checking.delete(node);
    }
  }

  /** Closes a node's oldest connections beyond the limit, and returns how many remain. Rejects with `BusError`. */
  async #closeOldest(node: string): Promise<number> {
    const { system } = this.#options;
    const wanted = { auth: true, user: node } as const;
    const connections = await connectionsOf(system, wanted, limits.busConnectionsMax);
    const cids = connections.map(({ cid }) => cid);
    const old = cids.slice(0, -limits.busConnectionsPerNodeMax);
    if (old.length > 0) await this.#announce(node, old.length);
    await kick(system, old);
    return cids.length - old.length;
  }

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
