import { addTo } from '../../common/maps.ts';
import type { Node } from '../../model/objects.ts';
import { type Needs, resourceCountOf } from '../../spec/needs.ts';

/** The resources of a node, and how much of them tasks have reserved. */
export class Capacity {
  #nanoCpus = 0;
  #memoryBytes = 0;
  #generic = new Map<string, number>();
  /** The host-mode ports in use. Each is counted as `KEY`, such as `tcp/80`, and as `KEY@ADDRESS`. An empty address means all addresses. */
  readonly #ports = new Map<string, number>();
  #total: { readonly nanoCpus: number; readonly memoryBytes: number } = nothing;
  #totalGeneric: ReadonlyMap<string, number> = new Map();

  /** Takes new totals from the node's description, and keeps the reservations. */
  resize(node: Node): void {
    this.#total = resourcesOf(node);
    this.#totalGeneric = genericOf(node);
  }

  taken(): Pick<Needs, 'nanoCpus' | 'memoryBytes'> {
    return { nanoCpus: this.#nanoCpus, memoryBytes: this.#memoryBytes };
  }

  /** Returns what is left for reservations. A value is negative if that resource is overcommitted. */
  free(): Pick<Needs, 'nanoCpus' | 'memoryBytes'> {
    return {
      nanoCpus: this.#total.nanoCpus - this.#nanoCpus,
      memoryBytes: this.#total.memoryBytes - this.#memoryBytes,
    };
  }

  /** Reports whether the reservations fit. Resources that the task does not reserve may be overcommitted. */
  fits(needs: Needs): boolean {
    return (
      (needs.nanoCpus === 0 || this.#nanoCpus + needs.nanoCpus <= this.#total.nanoCpus) &&
      (needs.memoryBytes === 0 ||
        this.#memoryBytes + needs.memoryBytes <= this.#total.memoryBytes) &&
      needs.generic.every(
        ({ kind, count }) =>
          (this.#generic.get(kind) ?? 0) + count <= (this.#totalGeneric.get(kind) ?? 0),
      )
    );
  }

  /** Reports whether the reservations could fit without the tasks that have reserved `share`. */
  couldFit(needs: Needs, share: Pick<Needs, 'nanoCpus' | 'memoryBytes'>): boolean {
    return (
      this.#nanoCpus - share.nanoCpus + needs.nanoCpus <= this.#total.nanoCpus &&
      this.#memoryBytes - share.memoryBytes + needs.memoryBytes <= this.#total.memoryBytes &&
      needs.generic.every(({ kind, count }) => count <= (this.#totalGeneric.get(kind) ?? 0))
    );
  }

  /** Reports whether the host-mode ports are free. A port on all addresses conflicts with the same port on any address. */
  hasPorts(needs: Needs): boolean {
    return needs.ports.every(({ key, address }) =>
      address === ''
        ? !this.#ports.has(key)
        : !this.#ports.has(`${key}@`) && !this.#ports.has(`${key}@${address}`),
    );
  }

  hasCapacityFor(needs: Needs): boolean {
    return this.fits(needs) && this.hasPorts(needs);
  }

  take(needs: Needs): void {
    this.#add(needs, 1);
  }

  release(needs: Needs): void {
    this.#add(needs, -1);
  }

  #add(needs: Needs, sign: 1 | -1): void {
    this.#nanoCpus += sign * needs.nanoCpus;
    this.#memoryBytes += sign * needs.memoryBytes;
    for (const { kind, count } of needs.generic) addTo(this.#generic, kind, sign * count);
    for (const { key, address } of needs.ports) {
      addTo(this.#ports, key, sign);
      addTo(this.#ports, `${key}@${address}`, sign);
    }
  }
}

const nothing = { nanoCpus: 0, memoryBytes: 0 } as const;
const resourcesOf = (node: Node) => node.description?.resources ?? nothing;

function genericOf(node: Node): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  for (const resource of node.description?.resources.generic ?? []) {
    const { kind, count } = resourceCountOf(resource);
    addTo(counts, kind, count);
  }
  return counts;
}
