/**
 * The simulated bus servers, one on each manager's host, and the routes between them. Clients of two servers reach each other only
 * while both servers run and their route is not cut. Each server holds a replica of the log.
 */
export class Servers {
  readonly ids: readonly string[];
  /** Counts of active faults. Faults may overlap: a server or a route recovers when its last one has ended. */
  readonly #down = new Map<string, number>();
  readonly #cuts = new Map<string, number>();
  readonly #listeners = new Set<() => void>();

  constructor(ids: readonly string[]) {
    this.ids = ids;
  }

  isUp(id: string): boolean {
    return (this.#down.get(id) ?? 0) === 0;
  }

  linked(a: string, b: string): boolean {
    return this.isUp(a) && this.isUp(b) && (a === b || !this.isCut(a, b));
  }

  isCut(a: string, b: string): boolean {
    return (this.#cuts.get(pairOf(a, b)) ?? 0) > 0;
  }

  /** Reports whether the server and those that it reaches form a majority. */
  hasMajority(id: string): boolean {
    return 2 * this.ids.filter((other) => this.linked(id, other)).length > this.ids.length;
  }

  onChange(listener: () => void): void {
    this.#listeners.add(listener);
  }

  /** Stops a server; the function that is returned starts it again. */
  stop(id: string): () => void {
    return this.#addFault(this.#down, id);
  }

  /** Cuts the route between two servers. The returned function restores it. */
  cut(a: string, b: string): () => void {
    return this.#addFault(this.#cuts, pairOf(a, b));
  }

  #addFault(faults: Map<string, number>, key: string): () => void {
    const add = (by: number): void => {
      faults.set(key, (faults.get(key) ?? 0) + by);
      for (const listener of this.#listeners) listener();
    };
    add(1);
    let hasEnded = false;
    return () => {
      if (!hasEnded) add(-1);
      hasEnded = true;
    };
  }
}

const pairOf = (a: string, b: string): string => (a < b ? `${a} ${b}` : `${b} ${a}`);
