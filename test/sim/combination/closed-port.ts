import { strict as assert } from 'node:assert';
import { isRebooting } from '../../../domain/spec/labels/reboot.ts';
import { type Applied, patchNode } from '../../../domain/store/changes.ts';
import { Random } from '../../../simulation/random.ts';
import type { Scenario } from './scenario.ts';

const minute = 60_000;

/** Closes the VXLAN port between two nodes, or has only one node report the other. It judges by the alerts that were sent. */
export class ClosedPort {
  readonly #scenario: Scenario;
  readonly #random: Random;
  #reporters: readonly string[] = [];
  /** Since when both ends have been up and have reported each other. */
  #since = Number.POSITIVE_INFINITY;
  #wasClosed = false;

  constructor(scenario: Scenario, seed: number) {
    this.#scenario = scenario;
    this.#random = new Random(seed, 'closed port');
  }

  step(): void {
    const { world, onCall, nodeIds } = this.#scenario;
    const last = onCall.received.findLast((text) => text.includes('cannot exchange overlay'));
    assert(this.#wasClosed || last === undefined, `"${last}" was sent for one node's report`);
    if (world.now - this.#since > 3 * minute)
      assert(last?.startsWith('Resolved') === false, 'no open alert names a closed port');
    if (!this.#random.chance(0.1)) return;
    const ends = nodeIds.slice(0, 2);
    const reporters = ends.slice(0, this.#random.int(0, 2));
    for (const id of new Set([...this.#reporters, ...reporters])) {
      const { description } = world.store.node(id) ?? {};
      const silentPeers = reporters.includes(id) ? ends.filter((other) => other !== id) : [];
      if (description)
        world.apply([patchNode(id, { description: { ...description, silentPeers } })]);
    }
    this.#reporters = reporters;
    this.#wasClosed ||= reporters.length === 2;
    this.observe([]);
  }

  observe(applied: readonly Applied[]): void {
    const { store, now } = this.#scenario.world;
    if (applied.length > 0 && !applied.some(({ kind }) => kind === 'node')) return;
    const reporting = this.#reporters.filter((id) => {
      const node = store.node(id);
      const isUp = node?.status.state === 'ready' && !node.stoppedAt && !isRebooting(node);
      return isUp && node.description?.silentPeers?.length === 1;
    });
    this.#since = reporting.length === 2 ? Math.min(this.#since, now) : Number.POSITIVE_INFINITY;
  }
}
