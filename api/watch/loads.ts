import type { NodeLoad } from '../../bus/protocol.ts';
import type { LocalSwarm } from '../ports.ts';
import type { LoadRow } from './rows.ts';

/** The interval at which nodes publish their load, ms. */
const everyMs = 10_000;
/** How often the subscription is renewed, ms, because the manager's bus connection may have been replaced. */
const renewMs = 60_000;

/** Collects the nodes' load reports while the dashboard stream has readers. */
export class LoadWatch {
  readonly #swarm: Pick<LocalSwarm, 'watchLoad'>;
  readonly #now: () => number;
  readonly #latestLoads = new Map<string, NodeLoad>();
  readonly #unsentNodes = new Set<string>();
  /** Nodes whose first report has just arrived. It is sent at once, because a reader that prints only once waits for just one interval. */
  readonly #firstReporters = new Set<string>();
  #unsubscribe: () => void = () => undefined;
  #subscribedAt = Number.NEGATIVE_INFINITY;
  #takenAt = Number.NEGATIVE_INFINITY;

  /** @param now ms; never goes back */
  constructor(swarm: Pick<LocalSwarm, 'watchLoad'>, now: () => number) {
    this.#swarm = swarm;
    this.#now = now;
  }

  rows(numberOf: (id: string) => number | undefined): readonly LoadRow[] {
    return this.#rowsOf(this.#latestLoads.keys(), numberOf);
  }

  /** Returns the rows of the nodes with new reports since the last call, or undefined if it is too early or there are none. */
  take(numberOf: (id: string) => number | undefined): readonly LoadRow[] | undefined {
    this.#listen();
    const hasFirst = [...this.#firstReporters].some((id) => numberOf(id) !== undefined);
    this.#firstReporters.clear();
    const isDue = hasFirst || this.#now() - this.#takenAt >= everyMs;
    if (this.#unsentNodes.size === 0 || !isDue) return undefined;
    this.#takenAt = this.#now();
    const rows = this.#rowsOf(this.#unsentNodes, numberOf);
    this.#unsentNodes.clear();
    return rows.length > 0 ? rows : undefined;
  }

  close(): void {
    this.#unsubscribe();
  }

  /** Subscribes to the load reports, or renews the subscription if it is older than `renewMs`. */
  #listen(): void {
    if (this.#now() - this.#subscribedAt < renewMs) return;
    this.#subscribedAt = this.#now();
    this.#unsubscribe();
    this.#unsubscribe = this.#swarm.watchLoad((nodeId, load) => {
      if (!this.#latestLoads.has(nodeId)) this.#firstReporters.add(nodeId);
      this.#latestLoads.set(nodeId, load);
      this.#unsentNodes.add(nodeId);
    });
  }

  /** Returns the rows of these nodes. It also forgets the reports of nodes without a number, which the dashboard does not show. */
  #rowsOf(ids: Iterable<string>, numberOf: (id: string) => number | undefined): readonly LoadRow[] {
    const rows: LoadRow[] = [];
    for (const id of ids) {
      const number = numberOf(id);
      const load = this.#latestLoads.get(id);
      if (number === undefined || load === undefined) this.#latestLoads.delete(id);
      else rows.push([number, load.cpu, load.memory, load.disk]);
    }
    return rows;
  }
}
