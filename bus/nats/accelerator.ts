import { limits } from '../../domain/limits.ts';
import { type Clock, pause, tick } from '../../lib/clock.ts';
import { background } from '../../lib/report.ts';
import { askServers, leads, metaGroup, type ServerReport } from './jsz.ts';
import type { NatsLink } from './link.ts';
import {
  decodeVoteAnswer,
  type ElectionStep,
  encodeVoteRequest,
  nextStep,
  type Poke,
  type Sighting,
} from './raft-probe.ts';

export interface AcceleratorOptions {
  /** A link of the system account. */
  readonly system: NatsLink;
  /** The raft group: of the log (`raftGroupOf`), or `_meta_`. While it is unknown nothing is done. */
  readonly group: () => string | undefined;
  /** Time without a successful commit, ms; 0 if there is no problem, or nothing is sent. */
  readonly stalledForMs: () => number;
  readonly clock: Clock;
  /** Receives each poke, and each reason against one once per stall. */
  readonly report: (event: string, fields: object) => void;
}

/** Longer than a commit takes under load; what a poke by false alarm costs is 250 ms. */
const stalledMs = 600;
/** Time for the responses to one request, ms; a slower server counts as lost. */
const windowMs = 80;
const againMs = 25;
/** Per stall. If these fail, JetStream's own election follows. */
const pokesMax = 8;
/** The log's raft group is renamed with its number of copies. So it is looked up shortly before a poke would be due, and otherwise rarely, ms. */
const lookUpMs = { stalled: 450, again: 2_000, idle: 30_000 } as const;

/**
 * Shortens JetStream's election after the loss of a leader from 4–8 s to about 1 s. Safety does not depend on it: it only
 * raises a raft group's term, as any candidate without a chance does. It does nothing when servers respond in an unknown form.
 */
export class Accelerator {
  readonly #options: AcceleratorOptions;
  readonly #held = new Set<string>();
  #last: Poke | undefined;
  #pokes = 0;

  constructor(options: AcceleratorOptions) {
    this.#options = options;
  }

  /** Watches until the scope aborts. Never rejects. */
  async run(scope: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    while (!scope.aborted) {
      if (this.#isStalled()) {
        await this.#help().catch((error: unknown) => this.#reportOnce(String(error)));
        await pause(clock, againMs, scope);
      } else {
        this.#held.clear();
        this.#pokes = 0;
        this.#last = undefined;
        await tick(clock, stalledMs - this.#options.stalledForMs(), scope);
      }
    }
  }

  #isStalled(): boolean {
    return this.#options.stalledForMs() >= stalledMs;
  }

  async #help(): Promise<void> {
    const group = this.#options.group();
    if (group === undefined || this.#pokes >= pokesMax) return;
    const sighting = await this.#look(group);
    // Commits may go on by now.
    if (sighting !== undefined && this.#isStalled())
      this.#do(nextStep(sighting, this.#last), group);
  }

  /** Undefined without a connection. */
  async #look(group: string): Promise<Sighting | undefined> {
    const { system, clock } = this.#options;
    try {
      const [answers, servers] = await Promise.all([
        system.requestMany(voteSubject(group), encodeVoteRequest(0n), limits.managersMax, windowMs),
        findServers(system),
      ]);
      return {
        answers: answers.map(({ data }) => decodeVoteAnswer(data)),
        isLed: servers.some((server) => leads(server, group)),
        now: clock.now(),
      };
    } catch {
      // the next round tries again
      return undefined;
    }
  }

  #do(step: ElectionStep, group: string): void {
    const { system, clock, report } = this.#options;
    if (step.kind === 'wait') {
      this.#last = step.last;
      if (step.reason !== 'poked') this.#reportOnce(step.reason, group);
    } else if (system.isConnected()) {
      system.connection().publish(voteSubject(group), encodeVoteRequest(step.term));
      this.#last = { term: step.term, at: clock.now() };
      this.#pokes += 1;
      report('election_poked', { group, term: Number(step.term), poke: this.#pokes });
    }
  }

  #reportOnce(reason: string, group?: string): void {
    if (this.#held.has(reason)) return;
    this.#held.add(reason);
    this.#options.report('election_not_poked', { group, reason });
  }
}

/** Tested versions of nats-server: its raft messages are undocumented, and may change in any other version. */
export const testedServers: readonly string[] = ['2.15.1'];

/** Watches the log's group and the servers' own until the scope ends, while all servers have a tested version. */
export function accelerateElections(
  options: Omit<AcceleratorOptions, 'group'>,
  scope: AbortSignal,
): void {
  const { system, clock, stalledForMs, report } = options;
  let group: string | undefined;
  let untested: string | undefined;
  const learn = async (): Promise<void> => {
    for (let dueAt = 0; !scope.aborted; ) {
      const leftMs = lookUpMs.stalled - stalledForMs();
      if (leftMs > 0 && clock.now() < dueAt) {
        await tick(clock, leftMs, scope);
        continue;
      }
      // without a response, the last result is the best
      const servers = await findServers(system).catch(() => []);
      if (servers.length > 0) {
        dueAt = clock.now() + lookUpMs.idle;
        group = raftGroupOf(servers) ?? group;
        // during a stall, an untested server may just be slow
        const found = untestedOf(servers) || (leftMs > 0 ? '' : (untested ?? ''));
        if (found !== '' && found !== untested)
          report('elections_not_accelerated', {
            reason: `not tested with nats-server ${found}`,
            effect: 'state log failover delays commands by 4 s to 9 s',
          });
        untested = found;
      }
      await pause(clock, lookUpMs.again, scope);
    }
  };
  background(learn(), report, 'log_group_not_found');
  for (const name of [() => group, () => metaGroup])
    background(
      new Accelerator({
        ...options,
        group: () => (untested === '' ? name() : undefined),
      }).run(scope),
      report,
      'elections_not_helped',
    );
}

const voteSubject = (group: string): string => `$NRG.V.${group}`;

/** Rejects with `BusError`. */
export const findServers = (system: NatsLink): Promise<readonly ServerReport[]> =>
  askServers(system, limits.managersMax, windowMs);

/** The log's raft group, with a leader or without; undefined when no server has a copy. Another number of replicas has another group. */
export const raftGroupOf = (servers: readonly ServerReport[]): string | undefined =>
  servers.map(({ stream }) => stream?.stream_raft_group).find((name) => name !== undefined);

/** Versions that `testedServers` lacks; '' for none. */
const untestedOf = (servers: readonly ServerReport[]): string =>
  [...new Set(servers.map(({ version }) => version))]
    .filter((version) => !testedServers.includes(version))
    .toSorted()
    .join(', ');
