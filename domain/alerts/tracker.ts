import { limits } from '../limits.ts';
import type { Alert } from '../model/alerting.ts';
import { textDigest } from '../network/table-digest.ts';
import { printableLine } from '../printable.ts';
import type { View } from '../store/view.ts';
import { listed } from '../words.ts';
import type { Problem } from '../problems/problem.ts';
import {
  followsFrom,
  isUndecided,
  nextCommand,
  type Problem,
  problemOf,
  withoutOutput,
} from './problems.ts';

/**
 * ms. A problem is sent when it has lasted for `lasted`, of which this manager has seen `seen`; after routine work, for `planned`. An
 * alert is resolved after `gone` without it.
 */
export const waitMs = { lasted: 60_000, seen: 30_000, planned: 900_000, gone: 20_000 } as const;

const titleOf = ({ name, what }: Problem): string => `${name} ${what}`;

/** Turns problems into alerts. It remembers only since when it has seen them, so a new one continues with the stored alerts. */
export class AlertTracker {
  #seenAt = new Map<string, number>();
  #goneAt = new Map<string, number>();

  /** The alerts that are open from now on. */
  next(
    view: View,
    found: readonly Problem[],
    before: readonly Alert[],
    now: number,
    isSilenced: boolean,
  ): readonly Alert[] {
    const problems = found.map((problem) => problemOf(view, problem));
    const present = new Set(problems.flatMap(({ subjects }) => subjects));
    this.#seenAt = new Map([...present].map((one) => [one, this.#seenAt.get(one) ?? now]));
    const open = this.#unresolved(view, before, present, now);
    // what outlasts its cause gets time to recover
    for (const { effects } of before.filter((alert) => !open.includes(alert)))
      for (const subject of effects) this.#seenAt.set(subject, now);
    const covered = new Set(open.flatMap(({ subjects, effects }) => [...subjects, ...effects]));
    const fresh = problems
      .map((one) => ({ ...one, subjects: one.subjects.filter((subject) => !covered.has(subject)) }))
      .filter(({ subjects }) => subjects.length > 0)
      .map((one) => ({ ...one, since: Math.min(one.since ?? now, this.#firstSeen(one)) }));
    const effectsOf = (cause: Parameters<typeof followsFrom>[2]): readonly Problem[] =>
      fresh.filter((one) => followsFrom(one, one.since, cause));
    const explained = new Set([...open, ...fresh].flatMap(effectsOf));
    const added = fresh
      .filter((one) => !isSilenced && !explained.has(one) && this.#isDue(one, now))
      .map((one) => alertOf(view, one, effectsOf(one), now));
    const grown = open.map((alert) => ({
      ...alert,
      effects: [...alert.effects, ...subjectsIn(effectsOf(alert))],
    }));
    return [...grown, ...added].slice(0, limits.alertsOpenMax);
  }

  #unresolved(
    view: View,
    alerts: readonly Alert[],
    present: ReadonlySet<string>,
    now: number,
  ): readonly Alert[] {
    const gone = alerts.filter(
      (alert) => !alert.subjects.some((one) => present.has(one)) && !isUndecided(view, alert, now),
    );
    this.#goneAt = new Map(gone.map(({ id }) => [id, this.#goneAt.get(id) ?? now]));
    return alerts.filter(({ id }) => now - (this.#goneAt.get(id) ?? now) < waitMs.gone);
  }

  #firstSeen({ subjects }: Problem): number {
    return Math.min(...subjects.map((one) => this.#seenAt.get(one) ?? Number.POSITIVE_INFINITY));
  }

  #isDue(problem: Problem & { readonly since: number }, now: number): boolean {
    const seenMs = now - this.#firstSeen(problem);
    if (problem.isPlanned) return seenMs >= waitMs.planned;
    return (
      seenMs >= waitMs.lasted || (seenMs >= waitMs.seen && now - problem.since >= waitMs.lasted)
    );
  }
}

const subjectsIn = (problems: readonly Problem[]): readonly string[] =>
  problems.flatMap(({ subjects }) => subjects);

function alertOf(
  view: View,
  problem: Problem & { readonly since: number },
  effects: readonly Problem[],
  now: number,
): Alert {
  const { kind, since, why, subjects } = problem;
  const also = effects.length > 0 ? ` As a result, ${listed(effects.map(titleOf))}.` : '';
  const clean = (text: string, lengthMax: number): string =>
    printableLine(withoutOutput(view, text).slice(0, lengthMax));
  return {
    id: textDigest(`${subjects.join()} ${now}`).toString(36),
    kind,
    title: printableLine(titleOf(problem).slice(0, 200)),
    text: clean(why, 700) + clean(also, 300),
    next: printableLine(nextCommand(view, problem)),
    since,
    subjects,
    effects: subjectsIn(effects),
  };
}
