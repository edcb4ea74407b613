import { Fault } from '../../common/errors.ts';

/** A running machine that uses a node's identity. */
export interface Claim {
  /** Changes with each boot; absent if the node does not know it. */
  readonly boot: string | undefined;
  readonly addr: string | undefined;
}

/**
 * Distinguishes a copy of a node, such as a cloned VM, from the node itself after a reboot. Both connect with a new boot ID, but
 * only in the case of a copy does the existing session keep sending heartbeats.
 */
export class CloneCheck {
  #owner: Claim | undefined;
  /** The boot ID of another machine that has requested a session during the owner's, and the time of its first request, ms. */
  #challenge: { readonly boot: string; readonly at: number } | undefined;

  /**
   * Throws a `Fault` unless the machine may open a session: `Unavailable` while that is unknown, `AlreadyExists` for a copy.
   * @param heardAt the last heartbeat of the present session, ms; undefined if there is none, or it is overdue
   */
  admit(claim: Claim, heardAt: number | undefined, now: number): void {
    const owner = this.#owner;
    const { boot, addr } = claim;
    // The machine is admitted if no session is live, if a boot ID is unknown, or if it is the present owner.
    if (heardAt === undefined || boot === undefined || (owner?.boot ?? boot) === boot) {
      this.#owner = claim;
      return;
    }
    if (this.#challenge?.boot !== boot) this.#challenge = { boot, at: now };
    // Only a heartbeat that was sent after the first request proves that two machines run at once.
    if (heardAt <= this.#challenge.at + inFlightMs)
      throw new Fault('Unavailable', `this node still has a session from ${owner?.addr}`);
    throw new Fault(
      'AlreadyExists',
      `the machine at ${addr} has a copy of the identity of the node that runs at ${owner?.addr}. On the copy, run "docker swarm leave" and join again`,
    );
  }
}

/** A heartbeat may arrive this long after its sender has stopped, ms. */
const inFlightMs = 500;
