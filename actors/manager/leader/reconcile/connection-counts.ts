import type { UsageReport } from '../../../../bus/usage.ts';
import { entryIn } from '../../../../domain/maps.ts';
import type { Node, Service } from '../../../../domain/model/objects.ts';
import { entrancesOf } from '../../../../domain/network/entrances.ts';
import { tablesOfNode } from '../../../../domain/network/table.ts';
import type { Connections } from '../../../../domain/orchestrate/autoscale.ts';
import { isCounted } from '../../../../domain/spec/scale-labels.ts';
import type { View } from '../../../../domain/store/view.ts';

interface Count {
  readonly open: number;
  readonly at: number;
}

export interface CountedConnections extends Connections {
  /** When a node last reported some, ms. */
  readonly usedAt: number | undefined;
}

/** The connections of services, as the nodes count them that clients come through. */
export class ConnectionCounts {
  readonly #view: View;
  readonly #validMs: number;
  /** When each node reported last, or was first expected to. */
  readonly #reportedAt = new Map<string, number>();
  /** By service and node. */
  readonly #counts = new Map<string, Map<string, Count>>();

  constructor(view: View, validMs: number) {
    this.#view = view;
    this.#validMs = validMs;
  }

  /**
   * Accepts what the node can know: clients come through it only where it has a part of the service's networks. Returns the services
   * for which a client waits.
   */
  receive(nodeId: string, { connections, held = [] }: UsageReport, now: number): readonly string[] {
    if (this.#view.node(nodeId) === undefined) return [];
    const networks = tablesOfNode(this.#view, nodeId);
    const isKnown = (id: string): boolean => {
      const service = this.#view.service(id);
      return (
        service !== undefined &&
        isCounted(service.spec) &&
        entrancesOf(this.#view, service).some((network) => networks.has(network))
      );
    };
    if (connections !== undefined) this.#reportedAt.set(nodeId, now);
    for (const { id, open } of connections ?? [])
      if (isKnown(id)) entryIn(this.#counts, id, () => new Map()).set(nodeId, { open, at: now });
    return held.filter(isKnown);
  }

  forgetNode(nodeId: string): void {
    this.#reportedAt.delete(nodeId);
  }

  forgetService(id: string): void {
    this.#counts.delete(id);
  }

  /** The networks of nodes that do not report, each with one of them. A node that is new to this leader gets some time. */
  silentNetworks(now: number): ReadonlyMap<string, Node> {
    const silent = new Map<string, Node>();
    for (const node of this.#view.list('node')) {
      if (node.status.state !== 'ready') continue;
      const at = entryIn(this.#reportedAt, node.id, () => now);
      if (at > now - this.#validMs) continue;
      for (const network of tablesOfNode(this.#view, node.id)) silent.set(network, node);
    }
    return silent;
  }

  of(service: Service, silent: ReadonlyMap<string, Node>, now: number): CountedConnections {
    const counts = this.#counts.get(service.id) ?? new Map<string, Count>();
    let open = 0;
    let usedAt: number | undefined;
    for (const [nodeId, count] of counts) {
      if (count.at <= now - this.#validMs) counts.delete(nodeId);
      else open += count.open;
      usedAt = Math.max(usedAt ?? 0, count.at);
    }
    const network = entrancesOf(this.#view, service).find((id) => silent.has(id));
    const { id, description } = silent.get(network ?? '') ?? {};
    return { open, silent: description?.hostname ?? id, usedAt };
  }
}
