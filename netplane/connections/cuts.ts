import { isIPv6 } from 'node:net';
import { Rounds } from '../../lib/async.ts';
import type { Machine } from '../ports.ts';
import type { Problems } from '../problems.ts';
import { conntrackEntries } from './conntrack.ts';

/** Addresses of tasks that have ended (`dead`), and of tasks that are stopping (`leaving`). */
export interface EndedAddresses {
  readonly dead: Set<string>;
  readonly leaving: Set<string>;
}
const noEnds = (): EndedAddresses => ({ dead: new Set(), leaving: new Set() });

function addTo(
  ends: EndedAddresses,
  { dead, leaving }: Record<keyof EndedAddresses, Iterable<string>>,
): void {
  for (const address of dead) ends.dead.add(address);
  for (const address of leaving) ends.leaving.add(address);
}

/** Returns the `conntrack` arguments that delete unanswered TCP (protocol 6) connection attempts to an address. */
const deleteAttempts = (address: string): string => `-D -p 6 --state SYN_SENT -r ${address}`;

/** Returns the `conntrack` arguments that delete the open connections of dead tasks, and pending attempts to stopping ones. */
export function deletions(listing: string, { dead, leaving }: EndedAddresses): readonly string[] {
  const lines = new Set<string>();
  for (const { protocol, tcpState, responder } of conntrackEntries(listing)) {
    // conntrack deletes by addresses and ports. A client may reuse those of a closed connection, and would be reset.
    if (tcpState === 'TIME_WAIT' || tcpState === 'CLOSE') continue;
    if (dead.has(responder))
      lines.add(`-D -p ${protocol}${tcpState ? ` --state ${tcpState}` : ''} -r ${responder}`);
    else if (tcpState === 'SYN_SENT' && leaving.has(responder))
      lines.add(deleteAttempts(responder));
  }
  return [...lines];
}

/** Ends connections that lead nowhere after a change of the rules: their clients would wait until a timeout. */
export class Cuts {
  readonly #machine: Pick<Machine, 'connections' | 'conntrack'>;
  readonly #problems: Problems;
  readonly #rounds: Rounds<void>;
  /** Addresses that the rules may still route to. They move to `#due` once the rules are updated. */
  #noted = noEnds();
  #due = noEnds();
  #udpPorts: string[] = [];

  constructor(machine: Pick<Machine, 'connections' | 'conntrack'>, problems: Problems) {
    this.#machine = machine;
    this.#problems = problems;
    this.#rounds = new Rounds(() => this.#cut());
  }

  /** Remembers addresses whose connections the next `cutAfter` deletes. */
  note(ends: Record<keyof EndedAddresses, Iterable<string>>): void {
    addTo(this.#noted, ends);
  }

  /**
   * Runs `update` and, if it succeeds, starts deleting the connections to the addresses that were noted before it.
   * @param update changes the rules; resolves with the UDP ports that lead to tasks for the first time
   */
  async cutAfter(update: () => Promise<readonly string[]>): Promise<void> {
    const noted = this.#noted;
    this.#noted = noEnds();
    const ports = await update().catch((error: unknown) => {
      this.note(noted);
      throw error;
    });
    if (noted.dead.size + noted.leaving.size + ports.length === 0) return;
    addTo(this.#due, noted);
    this.#udpPorts.push(...ports);
    this.#rounds.next().catch((error: unknown) => this.#problems.report('traffic', error));
  }

  async #cut(): Promise<void> {
    const due = this.#due;
    const ofPorts = this.#udpPorts.map((port) => `-D -p udp --orig-port-dst ${port}`);
    this.#due = noEnds();
    this.#udpPorts = [];
    try {
      const lines = [...ofPorts, ...(await this.#deletions(due))];
      if (lines.length > 0) await this.#machine.conntrack(lines);
      this.#problems.resolve('connections');
    } catch (error) {
      this.#problems.report('connections', error);
    }
  }

  async #deletions(ends: EndedAddresses): Promise<readonly string[]> {
    const addresses = [...ends.dead, ...ends.leaving];
    if (addresses.length === 0) return [];
    try {
      // No mark is given, so all connections are listed.
      const { text } = await this.#machine.connections(undefined, addresses.some(isIPv6));
      return deletions(text, ends);
    } catch {
      // There are too many connections to list, so delete by address. A rare reset is better than clients that hang.
      return [
        ...Array.from(ends.dead, (address) => `-D -r ${address}`),
        ...Array.from(ends.leaving, deleteAttempts),
      ];
    }
  }
}
