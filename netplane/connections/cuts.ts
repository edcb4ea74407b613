import { isIPv6 } from 'node:net';
import { networkInterfaces } from 'node:os';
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

const udpFlow = /^udp [ \d]+src=\S+ dst=(\S+) sport=\d+ dport=(\d+) .*?src=(\S+)/gm;

/** Returns the `conntrack` arguments that delete the UDP flows to an address and port whose destination was not translated. */
const deleteUntranslated = (address: string, port: string): string =>
  `-D -p udp -d ${address} --orig-port-dst ${port} -r ${address}`;

const interfaceAddresses = (): readonly string[] =>
  Object.values(networkInterfaces()).flatMap((own = []) => own.map(({ address }) => address));

/** Ends connections that lead nowhere after a change of the rules: their clients would wait until a timeout. */
export class Cuts {
  readonly #machine: Pick<Machine, 'connections' | 'conntrack'>;
  readonly #problems: Problems;
  readonly #localAddresses: () => readonly string[];
  readonly #rounds: Rounds<void>;
  /** Addresses that the rules may still route to. They move to `#due` once the rules are updated. */
  #noted = noEnds();
  #due = noEnds();
  #udpPorts: string[] = [];

  constructor(
    machine: Pick<Machine, 'connections' | 'conntrack'>,
    problems: Problems,
    localAddresses = interfaceAddresses,
  ) {
    this.#machine = machine;
    this.#problems = problems;
    this.#localAddresses = localAddresses;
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
    const ports = new Set(this.#udpPorts);
    this.#due = noEnds();
    this.#udpPorts = [];
    try {
      const lines = [...(await this.#deletions(due)), ...(await this.#udpDeletions(ports))];
      if (lines.length > 0) await this.#machine.conntrack(lines);
      this.#problems.resolve('connections');
    } catch (error) {
      this.#problems.report('connections', error);
    }
  }

  /**
   * Returns the `conntrack` arguments that delete the flows that bypass these published UDP ports. Translated flows stay, because they
   * already reach a task. So do flows to the same ports of other machines.
   */
  async #udpDeletions(ports: ReadonlySet<string>): Promise<readonly string[]> {
    if (ports.size === 0) return [];
    const localAddresses = this.#localAddresses();
    const lines = new Set<string>();
    try {
      const { text } = await this.#machine.connections(undefined, localAddresses.some(isIPv6));
      for (const [, address = '', port = '', responder] of text.matchAll(udpFlow)) {
        if (!ports.has(port) || responder !== address) continue;
        const isLocal = localAddresses.includes(address) || address.startsWith('127.');
        if (isLocal) lines.add(deleteUntranslated(address, port));
      }
    } catch {
      // There are too many connections to list, so every local address is tried.
      for (const address of localAddresses)
        for (const port of ports) lines.add(deleteUntranslated(address, port));
    }
    return [...lines];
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
