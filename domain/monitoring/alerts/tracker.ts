import { limits } from '../../common/limits.ts';
import type { Alert, PendingSubject } from '../../model/alerting.ts';
import type { Problem } from '../problems/problem.ts';
import type { View } from '../../store/view.ts';
import { shortenedInTests } from '../../common/test-waits.ts';
import { alertOf, listableEffects } from './describe.ts';
import { graceOf, isUndecided, plannedMs } from './relations.ts';

/**
 * Delays, in ms. A problem raises an alert when it has existed for `lasted`, and this manager has observed it for `seen`.
 * The problem is over when it has been absent for `gone`. Its "effects" are the problems that it has caused, such as the missing replicas
 * of a node that is down. The effects stay in the cause's alert until the cause has been absent for `lasted`.
 */
export const waitMs = {
  lasted: shortenedInTests(60_000),
  seen: shortenedInTests(30_000),
  gone: shortenedInTests(20_000),
} as const;
/** How much of the limit of open alerts is reserved for critical ones. */
const reservedForCritical = 10;

/** When this manager has observed a problem of one subject. A subject is what a problem concerns, such as `service/<id>`. */
interface Sighting {
  /** When this manager first observed a problem of the subject. */
  readonly firstAt: number;
  /** When the subject's first problem began. One outage may pass through several problems and alerts. */
  readonly since: number;
  /** The last time at which the subject had a problem, or had not yet shown that it works again. */
  readonly lastAt: number;
  readonly kind: string;
}
type Dated = Problem & { readonly since: number };

/** Migrates a stored alert. Version 0.1 gave a stopped update the subject of its service, which hid every later outage. */
const upgraded = (alert: Alert): Alert =>
  alert.kind === 'update-stopped'
    ? { ...alert, subjects: alert.subjects.map((one) => one.replace(/^service\//, 'update/')) }
    : alert;

/** Returns all subjects that these alerts mention, as their own or as effects. */
const namedIn = (alerts: readonly Alert[]): ReadonlySet<string> =>
  new Set(alerts.flatMap(({ subjects, effects }) => [...subjects, ...effects]));

/**
 * Returns the subjects that need no new alert, because an open one mentions them.
 * The alert for a flapping node (`node-resting`) covers its brief outages, but not one that lasts.
 */
function coveredBy(
  open: readonly Alert[],
  problems: readonly Problem[],
  now: number,
): ReadonlySet<string> {
  const lasting = new Set(
    problems.flatMap(({ kind, since = now, subjects }) =>
      kind !== 'node-resting' && now - since >= waitMs.lasted ? subjects : [],
    ),
  );
  return new Set(
    open.flatMap(({ kind, subjects, effects }) => [
      ...subjects.filter((one) => kind !== 'node-resting' || !lasting.has(one)),
      ...effects,
    ]),
  );
}

/**
 * Turns problems into alerts. An open alert suppresses new alerts only for the subjects that its message has named, and only until each
 * subject works again. So an open alert never hides another outage.
 * The tracker remembers only when it has seen each subject. A new leader's tracker can therefore continue from the stored alerts and the
 * stored "pending" subjects, which have a problem but no alert yet.
 */
export class AlertTracker {
  readonly #sightings = new Map<string, Sighting>();
  #checkedAt = 0;

  /** Takes over an earlier leader's pending subjects, before the first check. An entry older than the longest delay is stale. */
  resume(pending: readonly PendingSubject[], now: number): void {
    if (this.#checkedAt > 0) return;
    for (const { subject, kind, since } of pending)
      if (now - since < plannedMs.unstarted)
        this.#sightings.set(subject, { firstAt: now, since, lastAt: now, kind });
  }

  /** Returns the oldest subjects that still wait for an alert. Recent ones are left out, to save writes. */
  pending(open: readonly Alert[], now: number): readonly PendingSubject[] {
    const alertedSubjects = namedIn(open);
    return [...this.#sightings]
      .map(([subject, { kind, since }]) => ({ subject, kind, since }))
      .filter(
        ({ subject }) => !alertedSubjects.has(subject) && !this.#isOver(subject, now, waitMs.gone),
      )
      .filter(({ since }) => now - since >= waitMs.lasted)
      .sort((a, b) => a.since - b.since)
      .slice(0, limits.alertsOpenMax);
  }

  /** Returns the new list of open alerts: the `stored` ones that are unresolved, and those that are due for the `found` problems. */
  next(
    view: View,
    found: readonly Problem[],
    stored: readonly Alert[],
    now: number,
    isSilenced: boolean,
  ): readonly Alert[] {
    const problems = found.filter(({ severity }) => severity !== 'notice');
    const migrated = stored.map(upgraded);
    this.#observe(view, problems, migrated, now);
    const open = migrated.flatMap((alert) => this.#remainder(alert, now));
    // a silence holds back new alerts; open ones still resolve
    if (isSilenced) return open;
    const covered = coveredBy(open, problems, now);
    const uncovered = problems
      .map((one) => ({ ...one, subjects: one.subjects.filter((subject) => !covered.has(subject)) }))
      .filter(({ subjects }) => subjects.length > 0)
      .map((one) => ({ ...one, since: Math.min(one.since ?? now, this.#earliest(one, 'since')) }));
    for (const alert of this.#due(view, uncovered, now)) {
      const capacity =
        limits.alertsOpenMax - (alert.severity === 'critical' ? 0 : reservedForCritical);
      if (open.length < capacity) open.push(alert);
    }
    return open;
  }

  /** Updates the sightings with the problems of this check, and forgets the subjects that have recovered. */
  #observe(view: View, problems: readonly Problem[], open: readonly Alert[], now: number): void {
    const sightings = this.#sightings;
    // a new leader assumes that the stored alerts still hold, so an election resolves none
    for (const { subjects, effects, kind, since } of open)
      for (const subject of [...subjects, ...effects])
        if (!sightings.has(subject))
          sightings.set(subject, { firstAt: now, since, lastAt: now, kind });
    // a problem that is not visible is not yet over: a restart loop runs between its crashes
    for (const [subject, one] of sightings)
      if (!this.#isOver(subject, now, waitMs.gone) && isUndecided(view, subject, one.kind, now))
        sightings.set(subject, { ...one, lastAt: now });
    for (const { subjects, kind, since = now } of problems)
      for (const subject of subjects) {
        const known = this.#isOver(subject, now, waitMs.gone) ? undefined : sightings.get(subject);
        sightings.set(subject, { firstAt: now, since, ...known, lastAt: now, kind });
      }
    // the sightings of open alerts stay, because they time the recovery of their effects
    const alertedSubjects = namedIn(open);
    for (const subject of sightings.keys())
      if (!alertedSubjects.has(subject) && this.#isOver(subject, now, waitMs.gone))
        sightings.delete(subject);
    this.#checkedAt = now;
  }

  /**
   * Reports whether the subject has had no problem for `ms`. A later check must also have found the subject without a problem, because a
   * long gap between two checks proves nothing.
   */
  #isOver(subject: string, now: number, ms: number): boolean {
    const { lastAt = Number.NEGATIVE_INFINITY } = this.#sightings.get(subject) ?? {};
    return lastAt < this.#checkedAt && now - lastAt >= ms;
  }

  /** Returns the alert without its recovered subjects and effects, or an empty list if it is resolved. */
  #remainder(alert: Alert, now: number): Alert[] {
    const lasting = (some: readonly string[], ms: number): readonly string[] =>
      some.filter((one) => !this.#isOver(one, now, ms));
    const [subjects, effects] = [
      lasting(alert.subjects, waitMs.gone),
      lasting(alert.effects, waitMs.gone),
    ];
    if (subjects.length > 0) return [{ ...alert, subjects, effects }];
    // an effect that outlasts this wait gets its own alert in the same step
    const isRecovering = effects.length > 0 && lasting(alert.subjects, waitMs.lasted).length > 0;
    return isRecovering ? [{ ...alert, effects }] : [];
  }

  /**
   * Returns the new alerts for the `uncovered` problems, which no open alert mentions.
   * - A due problem that is not the effect of another uncovered problem is a "root". It gets an alert, which also lists its effects.
   * - A due effect that no root lists waits for its cause's alert. It gets its own alert once it has lasted for `plannedMs.interrupted`, or
   * at once if its cause is only listed as an effect in another alert.
   */
  #due(view: View, uncovered: readonly Dated[], now: number): readonly Alert[] {
    const effectsOf = (cause: Problem): readonly Problem[] =>
      listableEffects(
        uncovered.filter(({ causes }) => causes?.some((one) => cause.subjects.includes(one))),
      );
    const due = uncovered.filter((one) => this.#isDue(view, one, now));
    const allEffects = new Set(uncovered.flatMap(effectsOf));
    const roots = due.filter((one) => !allEffects.has(one));
    const listedEffects = new Set(roots.flatMap(effectsOf));
    // an effect waits for the alert of its cause, unless that cause is itself only an effect
    const awaitsCause = (one: Problem): boolean =>
      uncovered.some((cause) => !listedEffects.has(cause) && effectsOf(cause).includes(one));
    // routine work may excuse the cause for longer than an outage may go unreported
    const hasWaitedEnough = ({ since }: Dated): boolean => now - since >= plannedMs.interrupted;
    // These effects are due, but no alert of this check lists them, because their cause is not due or is an effect itself.
    const unlistedEffects = due.filter((one) => allEffects.has(one) && !listedEffects.has(one));
    const effectsWithOwnAlert = unlistedEffects.filter(
      (one) => hasWaitedEnough(one) || !awaitsCause(one),
    );
    return [
      ...roots.map((one) => alertOf(view, one, effectsOf(one), now)),
      ...effectsWithOwnAlert.map((one) => alertOf(view, one, [], now)),
    ];
  }

  #earliest({ subjects }: Problem, time: 'firstAt' | 'since'): number {
    return Math.min(...subjects.map((one) => this.#sightings.get(one)?.[time] ?? 0));
  }

  /** Reports whether a problem has lasted long enough for an alert. Routine work, such as a reboot or a deploy, extends that time. */
  #isDue(view: View, problem: Dated, now: number): boolean {
    // after an election, the stored state looks worse than it is until the nodes have reported
    const isSeen = now - this.#earliest(problem, 'firstAt') >= waitMs.seen;
    return isSeen && now - problem.since >= (graceOf(view, problem, now) ?? waitMs.lasted);
  }
}
