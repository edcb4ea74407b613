import { changesFrom, Ledger } from '../tables/ledger.ts';
import type { Machine } from '../ports.ts';
import { changeText, loadText, removalText, type Shape } from './ruleset.ts';

/**
 * Limits how many unused chains pile up. An incremental update adds chains, but only a full load deletes them. A full load is due when the
 * number of chains exceeds twice the number after the last full load, plus this constant.
 */
const unusedChainsMax = 64;
/** Name prefixes of the elements for UDP ports: those that lead to tasks, and those that are left to a program of the host. */
const udpPortPrefix = 'ip udp_services ';
const closedUdpPortPrefix = 'ip closed udp . ';

/**
 * natswarm's nftables on this machine. While their state is known, only changes are applied; otherwise they are replaced (a "full load").
 * They have two parts:
 * - The fixed rules. Their text depends only on a `Shape`: facts about this machine, such as its device names and kernel features.
 * - The elements of the sets and maps in which the rules look up addresses and ports. An element may jump to a service's chain.
 */
export class Rules {
  /**
   * The desired elements of the sets and maps, each named `FAMILY SET KEY`. Callers write them into this `Ledger`, which tracks changes.
   * `take` returns the changes (`was`, `now`) since the last update, and `takeAll` returns all elements. Both clear the tracked changes.
   */
  readonly elements = new Ledger();
  readonly #machine: Pick<Machine, 'nft' | 'tables'>;
  /** What the kernel has: the fixed rules' text, and the chains created for elements, with their limit. Undefined if that is unknown. */
  #loaded:
    | { readonly text: string; readonly chains: Set<string>; readonly chainsMax: number }
    | undefined;
  #isEmpty: boolean;
  #wereLost = false;

  /** Creates the tracker. `isEmpty` means that the machine has no rules of natswarm yet. */
  constructor(machine: Pick<Machine, 'nft' | 'tables'>, isEmpty: boolean) {
    this.#machine = machine;
    this.#isEmpty = isEmpty;
  }

  /** Reports whether the rules are loaded, as far as is known. */
  get isLoaded(): boolean {
    return this.#loaded !== undefined;
  }

  /** Reports whether another program has deleted or flushed one of the loaded tables. */
  async isDamaged(): Promise<boolean> {
    const loaded = this.#loaded?.text.match(/(?<=^table )\w+/gm);
    // `tables` lists the families, such as `ip`, that have natswarm's table. With `true`, it leaves out a table that was flushed.
    const found = loaded && (await this.#machine.tables(true));
    return loaded?.some((family) => !found?.includes(family)) ?? false;
  }

  /** Returns whether an update has found all tables gone since the last call. Other rules of the machine may then be gone too. */
  takeLoss(): boolean {
    const wereLost = this.#wereLost;
    this.#wereLost = false;
    return wereLost;
  }

  /** Notes that other programs may have changed the rules, so that the next update replaces them all. */
  invalidate(): void {
    this.#loaded = undefined;
    this.#isEmpty = false;
  }

  /**
   * Applies the pending changes. If nft fails, it rejects, and the next call replaces everything. Resolves with the UDP ports that lead
   * to tasks for the first time, because conntrack still delivers the packets of their existing clients to this machine itself.
   * Only an incremental update reports such ports. A full load always resolves with an empty list.
   */
  async update(shape: Shape): Promise<readonly string[]> {
    const [previous, wasEmpty] = [this.#loaded, this.#isEmpty];
    const text = loadText(shape);
    this.invalidate();
    // If the rules themselves are unchanged and not too many unused chains have piled up, only the changed elements are applied.
    if (previous?.text === text && previous.chains.size <= previous.chainsMax) {
      const changes = this.elements.take();
      // `changeText` also creates the chains that new elements jump to, and adds their names to `previous.chains`.
      if (changes.size > 0) await this.#machine.nft(changeText(shape, changes, previous.chains));
      this.#loaded = previous;
      return [...changes].flatMap(([name, { was, now }]) => {
        if (was === undefined && name.startsWith(udpPortPrefix))
          return name.slice(udpPortPrefix.length);
        const isOpened = now === undefined && name.startsWith(closedUdpPortPrefix);
        return isOpened ? name.slice(closedUdpPortPrefix.length) : [];
      });
    }
    // The full load. `changeText` below fills `chains`, so the set's size is known only afterwards.
    const chains = new Set<string>();
    const all = changesFrom(new Map(), this.elements.takeAll());
    // in one transaction, so that every packet passes all rules
    const found = wasEmpty ? undefined : await this.#machine.tables();
    this.#wereLost ||= found?.length === 0;
    const removal = found === undefined ? '' : removalText(found);
    await this.#machine.nft(`${removal}${text}\n${changeText(shape, all, chains)}`);
    this.#loaded = { text, chains, chainsMax: 2 * chains.size + unusedChainsMax };
    return [];
  }

  /** Deletes natswarm's tables, unless the machine is known to have none. */
  async remove(): Promise<void> {
    if (this.#isEmpty) return;
    this.invalidate();
    await this.#machine.nft(removalText(await this.#machine.tables()));
    this.#isEmpty = true;
  }
}
