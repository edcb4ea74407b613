import type { Clock } from '../lib/clock.ts';
import type { Servers } from './servers.ts';

/** How long the log is without a leader after it lost one, ms. */
const electionMs = [200, 5_000] as const;
/** How far a replica outside of the majority that took a record may lag behind, ms. */
const lagMs = 300;

/**
 * Simulates the state log's replicas, one on each server. One of them leads as long as it reaches a majority, and a record is
 * written once a majority has it. The others get it later, and serve reads from what they have.
 */
export class Replicas {
  readonly #servers: Servers;
  readonly #clock: Clock;
  readonly #random: () => number;
  /** The sequence of the last record that each server's replica has. */
  readonly #lastSeqByServer: Map<string, number>;
  #lastSeq: number;
  #leader: string | undefined;
  #electing = false;

  constructor(servers: Servers, clock: Clock, random: () => number, last: number) {
    this.#servers = servers;
    this.#clock = clock;
    this.#random = random;
    this.#lastSeq = last;
    this.#lastSeqByServer = new Map(servers.ids.map((id) => [id, last]));
    this.#leader = servers.ids[0];
    servers.onChange(() => this.#checkLeader());
  }

  /** Reports whether requests from this server's clients reach the log's leader. */
  reachesLeader(server: string): boolean {
    const leader = this.#leader;
    return leader !== undefined && this.#servers.linked(server, leader);
  }
  isUp(server: string): boolean {
    return this.#servers.isUp(server);
  }

  /** Returns the last sequence of a random replica that this server reaches, or undefined if it reaches none. */
  readEnd(server: string): number | undefined {
    const reached = this.#servers.ids.filter((id) => this.#servers.linked(server, id));
    const chosen = reached[Math.floor(this.#random() * reached.length)];
    return chosen === undefined ? undefined : this.#lastSeqByServer.get(chosen);
  }

  /** Stores a new record on the leader and on enough random others for a majority. The rest catch up later. */
  wrote(seq: number): void {
    const leader = this.#leader;
    this.#lastSeq = seq;
    if (leader === undefined) return;
    const reached = this.#servers.ids.filter((id) => this.#servers.linked(leader, id));
    const others = this.#shuffled(reached.filter((id) => id !== leader));
    const needed = Math.floor(this.#servers.ids.length / 2);
    for (const id of [leader, ...others.slice(0, needed)]) this.#lastSeqByServer.set(id, seq);
    for (const id of others.slice(needed)) this.#catchUp(id);
  }

  #shuffled(ids: readonly string[]): readonly string[] {
    const keyed = ids.map((id) => ({ id, order: this.#random() }));
    return keyed.sort((a, b) => a.order - b.order).map(({ id }) => id);
  }

  /** Brings a replica up to date after a random lag, if it then reaches the leader. */
  #catchUp(id: string): void {
    this.#clock.setTimeout(() => {
      const leader = this.#leader;
      if (leader !== undefined && this.#servers.linked(leader, id))
        this.#lastSeqByServer.set(id, this.#lastSeq);
    }, this.#random() * lagMs);
  }

  /** Lets all replicas catch up if the leader still reaches a majority. Otherwise starts an election. */
  #checkLeader(): void {
    if (this.#leader !== undefined && this.#servers.hasMajority(this.#leader))
      for (const id of this.#servers.ids) this.#catchUp(id);
    else {
      this.#leader = undefined;
      this.#elect();
    }
  }

  /** Elects a leader after a delay, from the servers that have every written record and reach a majority. */
  #elect(): void {
    if (this.#electing) return;
    this.#electing = true;
    const [min, max] = this.#servers.ids.length === 1 ? [0, 0] : electionMs;
    this.#clock.setTimeout(
      () => {
        this.#electing = false;
        if (this.#leader !== undefined) return;
        const candidates = this.#servers.ids.filter(
          (id) => this.#servers.hasMajority(id) && this.#lastSeqByServer.get(id) === this.#lastSeq,
        );
        this.#leader = candidates[Math.floor(this.#random() * candidates.length)];
        // Without a majority, the next change of the servers triggers a retry. With one, retry now: a lagging replica may still catch up.
        if (this.#leader !== undefined) this.#checkLeader();
        else if (this.#servers.ids.some((id) => this.#servers.hasMajority(id))) this.#elect();
      },
      min + this.#random() * (max - min),
    );
  }
}
