import { Fault } from '../../../domain/common/errors.ts';
import { bestInformedFirst, placedManagers } from '../../../domain/managers/membership/form.ts';
import { pollMs } from '../../../lib/async.ts';
import { pause, tick } from '../../../lib/clock.ts';
import type { Report } from '../../../lib/report.ts';
import type { Manager } from '../../manager/manager.ts';
import type { LogOffer } from './log-membership.ts';
import type { OwnManager } from './own-manager.ts';
import type { ManagerFiles, ManagerPorts } from './ports.ts';

/**
 * Pauses between two requests, ms: while this manager has not joined the log, while it checks for another generation, and between
 * requests for a new certificate after a manager has refused this one.
 */
const pauseMs = { seeking: 500, watching: 2_000, refused: 3_000 } as const;

/** Another manager that this node knows; `addr` is its join listener. */
export interface OtherManager {
  readonly nodeId: string;
  readonly addr: string;
}

/** Returns the other managers that this node's files name, with one entry for each address. */
export function otherManagers(
  files: Pick<ManagerFiles, 'managers' | 'peers'>,
  ownId: string,
): readonly OtherManager[] {
  const byAddr = new Map<string, OtherManager>();
  for (const { nodeId, addr } of [...files.managers(), ...files.peers()])
    if (nodeId !== ownId) byAddr.set(addr, { nodeId, addr });
  return [...byAddr.values()];
}

/** The parts of this node's manager that `LogFollower` uses. */
type Follower = Pick<
  OwnManager,
  'membership' | 'moveTo' | 'applyLock' | 'renew' | 'announcement'
> & {
  readonly ports: Pick<ManagerPorts, 'client' | 'clock'> & {
    readonly files: Pick<
      ManagerFiles,
      'managers' | 'peers' | 'writePeers' | 'beginJournal' | 'pin' | 'takeBusIssuer'
    >;
  };
};

interface ReceivedOffer {
  readonly addr: string;
  readonly offer: LogOffer;
}

/**
 * Finds the current generation of the state log through other managers, registers this manager in it, and detects when the log continues
 * without this manager. Another manager responds with an "offer", which has everything that is needed to join. In an offer:
 * - `generation` is the generation to join, and `current` is the generation that the responding manager is in.
 * - `peers` lists the managers of the log, with their addresses and their "pins", the digests of their keys.
 * - `index` is the record of the state from which the offer was made.
 *
 * A joining manager calls `seek` to find and register in the log, and `fetchState` to get its first state. A member runs `watch`.
 */
export class LogFollower {
  readonly #own: Follower;
  readonly #report: Report;
  /** The earliest time at which another refusal is verified, on the clock. */
  #nextVerifyAt = Number.NEGATIVE_INFINITY;

  constructor(own: Follower, report: Report) {
    this.#own = own;
    this.#report = report;
  }

  /**
   * Requests offers for a manager that has not joined the log, and registers it there. An offer of another generation is accepted at
   * once. Resolves when the manager has joined, or the scope ends. The search must stop after the join, because this manager may then be
   * the founder of the next generation.
   */
  async seek(scope: AbortSignal): Promise<void> {
    const own = this.#own;
    const { files, clock } = own.ports;
    while (!scope.aborted) {
      const { membership } = own;
      const hasJoined = membership.generation > 0 && membership.joining === undefined;
      if (hasJoined) return;
      const offers = bestInformedFirst(await this.#requestOffers(scope));
      if (scope.aborted) return;
      // The membership has changed during the requests, so the offers must be judged again.
      if (own.membership !== membership) continue;
      const [best] = offers;
      if (best !== undefined) {
        if (best.offer.generation !== membership.generation) return this.#acceptOffer(best.offer);
        files.writePeers(best.offer.peers);
        // One manager that registers this one is enough.
        for (const received of offers) {
          if (received.offer.generation !== membership.generation) continue;
          if (await this.#enroll(received, scope)) break;
        }
      }
      await pause(clock, pauseMs.seeking, scope);
    }
  }

  /** Fetches the state from the first manager of this generation that serves it. Rejects when the scope ends. */
  async fetchState(scope: AbortSignal): Promise<void> {
    const { files, client, clock } = this.#own.ports;
    const { nodeId, generation } = this.#own.membership;
    for (const began = clock.now(); ;) {
      scope.throwIfAborted();
      for (const { addr } of otherManagers(files, nodeId))
        try {
          const checkpoint = await client.checkpoint(addr, generation, scope);
          await files.beginJournal(generation, checkpoint);
          this.#report('state_fetched', { from: addr, index: checkpoint.seq });
          return;
        } catch (error) {
          this.#report('state_not_fetched', { from: addr, error: String(error) });
        }
      await pause(
        clock,
        pollMs({ firstMs: 50, maxMs: pauseMs.seeking }, clock.now() - began),
        scope,
      );
    }
  }

  /** Resolves when another manager is in this generation, or in a later one. Rejects when the scope ends. */
  async begun(generation: number, scope: AbortSignal): Promise<void> {
    while (!(await this.#requestOffers(scope)).some(({ offer }) => offer.current >= generation)) {
      await pause(this.#own.ports.clock, pauseMs.seeking, scope);
      scope.throwIfAborted();
    }
    scope.throwIfAborted();
  }

  /**
   * Runs after this manager has joined the log. While `#suspectsProblem` is true, it requests offers from the other managers. The request
   * also makes each queried manager admit this manager's key. Each offer is handled as follows:
   * - An offer from an earlier generation is ignored.
   * - An offer from a later generation makes this manager join that generation.
   * - An up-to-date offer that does not list this manager makes this manager join again.
   * - Otherwise newer peers are stored, because this manager receives no records without the other managers' keys. If the offer lacks this
   * manager's key, the key is registered.
   */
  async watch(manager: Pick<Manager, 'view' | 'leaderId'>, scope: AbortSignal): Promise<void> {
    // `knownIndex` is the newest record up to which the peers are known. Offers from an older state prove nothing.
    let knownIndex = 0;
    while (!scope.aborted) {
      if (this.#suspectsProblem(manager))
        for (const found of await this.#requestOffers(scope)) {
          const { offer } = found;
          const { nodeId, generation } = this.#own.membership;
          const senderGeneration = offer.current;
          if (senderGeneration < generation || scope.aborted) continue;
          if (senderGeneration > generation) return this.#joinLaterGeneration(offer);
          knownIndex = Math.max(knownIndex, manager.view().index);
          const isUpToDate = offer.index >= knownIndex;
          const listsThisManager = offer.peers.some((peer) => peer.nodeId === nodeId);
          if (isUpToDate && !listsThisManager) {
            // This manager was removed and promoted again before it received either change.
            this.#report('seat_lost', { generation }, 'warn');
            return this.#acceptOffer(offer);
          }
          knownIndex = await this.#syncPeers(found, knownIndex, scope);
        }
      await tick(this.#own.ports.clock, pauseMs.watching, scope);
    }
  }

  /** Reports whether there is no leader, the state lacks this manager's membership or key digest ("pin"), or a manager is unreachable. */
  #suspectsProblem(manager: Pick<Manager, 'view' | 'leaderId'>): boolean {
    const own = this.#own;
    const { files } = own.ports;
    const view = manager.view();
    const node = view.node(own.membership.nodeId);
    const hasNoLeader = manager.leaderId() === '';
    if (hasNoLeader) return true;
    // Only a removed manager that was promoted again matters here. A manager that stays a worker learns of that from its certificate.
    const lacksMembership = node?.role === 'manager' && node.manager === undefined;
    if (lacksMembership) return true;
    const lacksPin = node?.pins?.includes(files.pin()) === false;
    if (lacksPin) return true;
    return placedManagers(view).some((peer) => peer.manager.reachability === 'unreachable');
  }

  /**
   * Stores the peers from an offer of the same generation if it is newer, and registers this manager's key if the offer lacks it. Returns
   * the record up to which the peers are known.
   */
  async #syncPeers(found: ReceivedOffer, knownIndex: number, scope: AbortSignal): Promise<number> {
    const own = this.#own;
    const { files } = own.ports;
    const { peers, index } = found.offer;
    if (index > knownIndex) files.writePeers(peers);
    const self = peers.find(({ nodeId }) => nodeId === own.membership.nodeId);
    if (self?.pins.includes(files.pin()) === false) await this.#enroll(found, scope);
    return Math.max(knownIndex, index);
  }

  /** For a manager that was not admitted: joins a later generation of the log. Returns false if no other manager is in a later one. */
  async leave(scope: AbortSignal): Promise<boolean> {
    const { generation } = this.#own.membership;
    const found = await this.#requestOffers(scope);
    const later = found.find(({ offer }) => offer.current > generation);
    if (later === undefined || scope.aborted) return false;
    this.#joinLaterGeneration(later.offer);
    return true;
  }

  #joinLaterGeneration(offer: LogOffer): void {
    const { generation } = this.#own.membership;
    this.#report('generation_left', { generation, now: offer.current });
    this.#acceptOffer(offer);
  }

  /** Stores an offer's autolock setting, signing key and peers, and makes this manager a joiner of the offered generation. */
  #acceptOffer(offer: LogOffer): void {
    const own = this.#own;
    const { files } = own.ports;
    own.applyLock(offer.lock);
    files.takeBusIssuer(offer.busIssuerSeed);
    files.writePeers(offer.peers);
    const { founding: _, ...membership } = own.membership;
    own.moveTo({ ...membership, generation: offer.generation, form: 'several', joining: true });
  }

  /** Registers this manager's addresses and key through another manager, unless its offer has them. Returns whether they are registered. */
  async #enroll({ addr, offer }: ReceivedOffer, scope: AbortSignal): Promise<boolean> {
    const own = this.#own;
    const { files, client } = own.ports;
    const { announcement } = own;
    const ownEntry = offer.peers.find(({ nodeId }) => nodeId === own.membership.nodeId);
    const hasCurrentAddresses =
      ownEntry?.addr === announcement.addr &&
      ownEntry.bus === announcement.bus &&
      ownEntry.route === announcement.route;
    if (hasCurrentAddresses && ownEntry.pins.includes(files.pin())) return true;
    return client.enroll(addr, announcement, scope).then(
      () => {
        this.#report('manager_enrolled', { through: addr });
        return true;
      },
      (error: unknown) => {
        this.#report('manager_not_enrolled', { error: String(error) });
        return false;
      },
    );
  }

  /** Returns the offers of all managers that respond, in no particular order. A refusal triggers a certificate renewal. */
  async #requestOffers(scope: AbortSignal): Promise<readonly ReceivedOffer[]> {
    const { files, client } = this.#own.ports;
    const found: ReceivedOffer[] = [];
    await Promise.all(
      otherManagers(files, this.#own.membership.nodeId).map(async ({ addr }) => {
        try {
          found.push({ addr, offer: await client.offer(addr, scope) });
        } catch (error) {
          this.#report('seat_not_told', { by: addr, error: String(error) });
          if (error instanceof Fault && error.code === 'PermissionDenied')
            this.#verifyRefusal(addr);
        }
      }),
    );
    return found;
  }

  /** Checks another manager's refusal by requesting a new certificate, at a limited rate. Only the certificate shows this node's role. */
  #verifyRefusal(refusedBy: string): void {
    const now = this.#own.ports.clock.now();
    if (now < this.#nextVerifyAt) return;
    this.#nextVerifyAt = now + pauseMs.refused;
    this.#own.renew(refusedBy);
  }
}
