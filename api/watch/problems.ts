import { createHash } from 'node:crypto';
import { nextRun } from '../../actors/manager/leader/next-run.ts';
import { compact } from '../../domain/common/compact.ts';
import { sameData } from '../../domain/common/same-data.ts';
import type { KnownState, Problem } from '../../domain/monitoring/problems/problem.ts';
import { problems } from '../../domain/monitoring/problems/problems.ts';
import { loopKeyPrefix, type ProblemRow } from './rows.ts';

/** Minimum pause between two checks, ms. */
const everyMs = 1_000;
/** The pause between two checks if the state has not changed, ms. Some problems depend only on time. */
const idlePauseMs = 5_000;
/** The share of CPU time that the checks may use: a slow check is followed by a longer pause. A new reader raises the limit. */
const shareMax = 0.005;
const shareForNewReadersMax = 0.2;

/** Numbers of services and nodes, by their IDs. */
export interface Numbered {
  readonly service: (id: string) => number | undefined;
  readonly node: (id: string) => number | undefined;
}

/** `troubles` are the problems that need an operator's attention, and `notices` those that are often intended. */
type ProblemRows = Record<'troubles' | 'notices', readonly ProblemRow[]>;

/** Finds the swarm's problems for the dashboard stream, as often as its share of CPU time allows. */
export class ProblemWatch {
  readonly #now: () => number;
  #rows: ProblemRows = { troubles: [], notices: [] };
  #isStale = true;
  #checkedAt = Number.NEGATIVE_INFINITY;
  #tookMs = 0;

  /** @param now ms; never goes back */
  constructor(now: () => number) {
    this.#now = now;
  }

  get rows(): ProblemRows {
    return this.#rows;
  }

  /** Called when the state has changed. */
  note(): void {
    this.#isStale = true;
  }

  /**
   * Reports whether it is time for the next check.
   * @param hasNewReader whether a reader has just connected. It gets an early check, because `natswarm doctor` reads only the first line,
   * which must not list a problem that the user has just fixed.
   */
  isDue(hasNewReader: boolean): boolean {
    const pauseMs =
      hasNewReader && this.#isStale
        ? this.#tookMs / shareForNewReadersMax
        : Math.max(this.#isStale ? everyMs : idlePauseMs, this.#tookMs / shareMax);
    return this.#now() - this.#checkedAt >= pauseMs;
  }

  /**
   * Checks for problems. Returns the rows if they have changed.
   * @param wallNow ms
   */
  check(state: KnownState, wallNow: number, numbers: Numbered): ProblemRows | undefined {
    this.#isStale = false;
    const began = this.#now();
    const all = problems({ ...state, nextRun }, wallNow).map((one) => problemRow(one, numbers));
    const rows = {
      troubles: all.filter(({ severity }) => severity !== 'notice'),
      notices: all.filter(({ severity }) => severity === 'notice'),
    };
    this.#checkedAt = this.#now();
    this.#tookMs = this.#checkedAt - began;
    if (sameData(rows, this.#rows)) return undefined;
    this.#rows = rows;
    return rows;
  }
}

export function problemRow(problem: Problem, numbers: Numbered): ProblemRow {
  const { kind, severity, name, what, since, why, next, ids, stack, volume, remedy } = problem;
  const services = ids.flatMap((id) => numbers.service(id) ?? []);
  const nodes = ids.flatMap((id) => numbers.node(id) ?? []);
  return {
    key: keyOf(problem),
    kind,
    severity,
    ...(services.length > 0 && { services }),
    ...(nodes.length > 0 && { nodes }),
    title: name,
    what,
    why,
    next,
    ...compact({ since, stack, volume, remedy }),
  };
}

/** Returns the key by which the dashboard mutes a problem. It changes with the problem's objects or extent, which ends the mute. */
function keyOf({ kind, subjects, ids, missing }: Problem): string {
  // Each restart of a crashing task changes the number of missing tasks, but not the problem.
  const extent = kind === 'tasks-failing' || kind === 'update-stopped' ? 0 : missing;
  const digest = createHash('sha256')
    .update([kind, extent, ...(ids.length > 0 ? ids : subjects)].join())
    .digest('base64url')
    .slice(0, 16);
  return kind === 'tasks-failing' ? loopKeyPrefix + digest : digest;
}
