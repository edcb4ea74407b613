import { strict as assert } from 'node:assert';
import { performance } from 'node:perf_hooks';
import { Allocator } from '../../domain/orchestration/allocator/allocator.ts';
import type { Change } from '../../domain/store/changes.ts';
import { Store } from '../../domain/store/store.ts';
import { aNetwork, aService, put } from '../unit/domain/orchestration/network/state.ts';
import { median } from './statistics.ts';

const networks = Array.from({ length: 10 }, (_, i) => `net${i}`);
const sizes = [
  { all: 'all1kS', one: 'one1kMs', services: 1_000 },
  { all: 'all10kS', one: 'one10kMs', services: 10_000 },
] as const;
const rounds = 101;

/**
 * Virtual addresses on ten networks for each of many services: all at once, in seconds, and then for one more service at a
 * time, in milliseconds, which must not cost more among many than among few.
 */
export async function bench(progress: (line: string) => void): Promise<Record<string, number>> {
  const figures: Record<string, number> = {};
  for (const { all, one, services } of sizes) {
    const store = new Store();
    let index = 0;
    const apply = (changes: readonly Change[]) => store.apply({ index: ++index, at: 0, changes });
    const object = (id: string, i: number) => aNetwork(id, i + 1);
    apply([
      put.cluster(),
      ...networks.map((id, i): Change => ({ op: 'put', kind: 'network', object: object(id, i) })),
      ...Array.from({ length: services }, (_, i) => service(`s${i}`)),
    ]);
    const begun = performance.now();
    const allocator = new Allocator(store);
    const pass = allocator.pass(store, { now: 0 }, Number.POSITIVE_INFINITY);
    figures[all] = (performance.now() - begun) / 1_000;
    assert.equal(pass.changes.length, services);
    allocator.observe(apply(pass.changes));
    const times: number[] = [];
    for (let round = 0; round < rounds; round++) {
      const applied = apply([service(`new${round}`)]);
      const start = performance.now();
      allocator.observe(applied);
      const { changes } = allocator.pass(store, { now: 0 });
      times.push(performance.now() - start);
      assert.equal(changes.length, 1);
      allocator.observe(apply(changes));
    }
    figures[one] = median(times);
    progress(`${services} services on ${networks.length} networks: ${JSON.stringify(figures)}`);
  }
  return figures;
}

function service(id: string): Change {
  const { endpoint: _, ...object } = aService(id, networks);
  return { op: 'put', kind: 'service', object };
}
