import { changesFrom, type EntryChanges, Ledger } from '../tables/ledger.ts';
import type { Machine } from '../ports.ts';
import { changeText, loadText, removalText, type Shape } from './ruleset.ts';

/*
 * Loads natswarm's nftables tables into the kernel. Their content has three parts:
 * - The fixed rules. Their text depends only on a `Shape`: facts about this machine, such as its device names and kernel features.
 * - The elements of the sets and maps in which the fixed rules look up addresses and ports. They change with services, tasks and nodes.
 * - The service chains to which some elements lead. For example, the element for TCP port 80 leads to `tcp_3`, which picks one of 3 tasks.
 *
 * There are two kinds of update:
 * - An incremental update sends only the changed elements, and the service chains that they newly need. It deletes no chain.
 * - A full load replaces the tables. It is needed if the kernel's state is unknown, if the fixed rules have changed, or if too many
 *   service chains have piled up.
 */

/** What the kernel has after a successful update. */
interface LoadedRules {
  /** The text of the fixed rules. */
  readonly text: string;
  /** The service chains, including those that are no longer used. */
  readonly chains: Set<string>;
  /** With more service chains than this, the next update is a full load. */
  readonly chainsMax: number;
}

/** After a full load, the number of service chains may double, and then grow by this many more. */
const unusedChainsMax = 64;

/** Matches the name of an element that leads a UDP port to its service, or leaves it to a program of the host. It ends with the port. */
const udpElement = /^ip6? (?:udp_services|udp_at_address|udp_at_device|closed udp) /;

/** Tracks which rules the kernel has, and updates them with as little work as possible. */
export class Rules {
  /** The desired elements, each named `FAMILY SET KEY`. Callers write them here, and the next `update` sends them to the kernel. */
  readonly elements = new Ledger();
  readonly #machine: Pick<Machine, 'nft' | 'tables'>;
  /** Undefined before the first update, during an update, after a failed one, and after `invalidate` or `remove`. */
  #loaded: LoadedRules | undefined;
  /** Whether the kernel is known to have none of natswarm's tables, so that there is nothing to delete. */
  #isEmpty: boolean;
  /** Set by a full load that looked for the old tables and found none. `takeLoss` resets it. */
  #wereTablesLost = false;
  /** The loaded elements that publish or close a UDP port. They outlast `invalidate`, so that a full load can tell which are new. */
  readonly #udpElements = new Map<string, string>();

  /** Creates the tracker. `isEmpty` means that the machine has no rules of natswarm yet. */
  constructor(machine: Pick<Machine, 'nft' | 'tables'>, isEmpty: boolean) {
    this.#machine = machine;
    this.#isEmpty = isEmpty;
  }

  /**
   * Brings the kernel's rules up to date. If nft fails, it rejects, and the next call is a full load.
   *
   * It resolves with the UDP ports that it has newly published. The caller must delete their untranslated conntrack entries, or clients
   * that were already sending to such a port would not reach its tasks. All ports count as new in the daemon's first load, and after
   * the tables were lost.
   */
  update(shape: Shape): Promise<readonly string[]> {
    const previous = this.#loaded;
    const wasEmpty = this.#isEmpty;
    const text = loadText(shape);
    // The kernel's state counts as unknown until nft has succeeded.
    this.invalidate();
    const canUpdateIncrementally =
      previous?.text === text && previous.chains.size <= previous.chainsMax;
    return canUpdateIncrementally
      ? this.#updateIncrementally(shape, previous)
      : this.#loadFully(shape, text, wasEmpty);
  }

  async #updateIncrementally(shape: Shape, previous: LoadedRules): Promise<readonly string[]> {
    const changes = this.elements.take();
    // `changeText` adds the names of the service chains that it creates to `previous.chains`.
    if (changes.size > 0) await this.#machine.nft(changeText(shape, changes, previous.chains));
    this.#loaded = previous;
    return this.#recordUdpPorts(shape, changes);
  }

  /** Deletes the old tables and creates the new ones in one transaction, so that no packet meets incomplete rules. */
  async #loadFully(shape: Shape, text: string, wasEmpty: boolean): Promise<readonly string[]> {
    const wanted = this.elements.takeAll();
    const allElements = changesFrom(new Map(), wanted);
    let removal = '';
    if (!wasEmpty) {
      const oldFamilies = await this.#machine.tables();
      if (oldFamilies.length === 0) this.#wereTablesLost = true;
      if (!oldFamilies.includes('ip')) this.#udpElements.clear();
      removal = removalText(oldFamilies);
    }
    // `changeText` fills this set with the names of the service chains that it creates.
    const chains = new Set<string>();
    await this.#machine.nft(`${removal}${text}\n${changeText(shape, allElements, chains)}`);
    this.#loaded = { text, chains, chainsMax: 2 * chains.size + unusedChainsMax };
    return this.#recordUdpPorts(shape, changesFrom(this.#udpElements, wanted));
  }

  /** Records loaded changes. Returns the UDP ports that they lead to a service for the first time, or no longer leave to the host. */
  #recordUdpPorts({ hasIpv6 = false }: Shape, changes: EntryChanges): readonly string[] {
    const ports = new Set<string>();
    for (const [name, { was, now }] of changes) {
      const isInKernel = hasIpv6 || name.startsWith('ip ');
      if (!isInKernel || !udpElement.test(name)) continue;
      if (now === undefined) this.#udpElements.delete(name);
      else this.#udpElements.set(name, now);
      const opensPort = name.includes(' closed ') ? now === undefined : was === undefined;
      if (opensPort) ports.add(name.slice(name.lastIndexOf(' ') + 1));
    }
    return [...ports].filter((port) => !this.#udpElements.has(`ip closed udp . ${port}`));
  }

  /** Reports whether the rules are loaded, as far as is known. */
  get isLoaded(): boolean {
    return this.#loaded !== undefined;
  }

  /** Reports whether another program has deleted or flushed one of the loaded tables. If so, all UDP ports count as new again. */
  async isDamaged(): Promise<boolean> {
    // natswarm has one table in each address family that it uses, such as `ip` or `bridge`.
    const loadedFamilies = this.#loaded?.text.match(/(?<=^table )\w+/gm);
    if (!loadedFamilies) return false;
    const withRules = true;
    const intactFamilies = await this.#machine.tables(withRules);
    const isDamaged = loadedFamilies.some((family) => !intactFamilies.includes(family));
    if (isDamaged) this.#udpElements.clear();
    return isDamaged;
  }

  /**
   * Returns whether a full load has found all of natswarm's tables missing, and resets that flag. Another program has then probably
   * flushed the whole firewall, so the caller should check the machine's other rules too.
   */
  takeLoss(): boolean {
    const wereTablesLost = this.#wereTablesLost;
    this.#wereTablesLost = false;
    return wereTablesLost;
  }

  /** Notes that other programs may have changed the rules, so that the next update replaces them all. */
  invalidate(): void {
    this.#loaded = undefined;
    this.#isEmpty = false;
  }

  /** Deletes natswarm's tables, unless the machine is known to have none. */
  async remove(): Promise<void> {
    if (this.#isEmpty) return;
    this.invalidate();
    await this.#machine.nft(removalText(await this.#machine.tables()));
    this.#isEmpty = true;
    this.#udpElements.clear();
  }
}
