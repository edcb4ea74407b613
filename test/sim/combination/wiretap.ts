import { strict as assert } from 'node:assert';
import { nodesTableId } from '../../../domain/model/network-rows.ts';
import { tableRowOf } from '../../../domain/orchestration/network/table.ts';
import { touchedRows } from '../../../domain/orchestration/network/touched.ts';
import type { Applied } from '../../../domain/store/changes.ts';
import { Random } from '../../../simulation/random.ts';
import type { World } from '../../unit/domain/orchestration/planners/world.ts';

/** Turns the swarm's encryption on and off. It judges by the rows that nodes would be sent, and by where tasks start. */
export class Wiretap {
  readonly #world: World;
  readonly #random: Random;
  /** What the last successful command has promised. */
  #isOn = true;
  /** The networks whose nodes were last told to use the tunnel. */
  readonly #tunneled = new Set<string>();

  constructor(world: World, seed: number) {
    this.#world = world;
    this.#random = new Random(seed, 'wiretap');
    for (const { id } of world.store.list('network')) this.#note(id);
  }

  /** Throws a `Fault` if the swarm refuses the change. */
  step(): void {
    if (this.#random.chance(this.#isOn ? 0.1 : 0.3)) this.#turn(!this.#isOn);
  }

  #turn(isOn: boolean): void {
    const { store } = this.#world;
    const isFit = [...store.list('node')].every(
      ({ status, description }) => status.state === 'ready' && description?.wireguardKey,
    );
    this.#world.send('encryption.set', { off: !isOn });
    assert(isFit || !isOn, 'encryption was turned on although a node could not follow');
    const hasChanged = this.#isOn !== isOn;
    this.#isOn = isOn;
    for (const { id, spec, overlay } of hasChanged ? store.list('network') : [])
      if (overlay)
        assert.equal(this.#tunneled.has(id), isOn || 'encrypted' in spec.Options, spec.Name);
  }

  observe(applied: readonly Applied[]): void {
    const { store } = this.#world;
    for (const [id, keys] of touchedRows(store, applied))
      if (keys.has(`network/${id}`)) this.#note(id);
    for (const { kind, before, after } of this.#isOn ? applied : []) {
      if (kind !== 'task' || after?.status.state !== 'assigned') continue;
      if (before?.status.state === 'assigned') continue;
      for (const { networkId } of after.addresses ?? []) {
        assert(this.#tunneled.has(networkId), `${after.id} sends plain text`);
        const peer = tableRowOf(store, nodesTableId, `node/${after.nodeId}`);
        const isPeer = peer?.kind === 'node' && peer.wireguardKey && peer.mesh;
        assert(isPeer || store.count('node') === 1, `${after.id} has no tunnel`);
      }
    }
  }

  #note(id: string): void {
    const row = tableRowOf(this.#world.store, id, `network/${id}`);
    if (row?.kind === 'network') this.#tunneled[row.isEncrypted ? 'add' : 'delete'](id);
  }
}
