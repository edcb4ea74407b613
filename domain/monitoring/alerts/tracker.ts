import { limits } from '../../common/limits.ts';
import type { Alert, PendingSubject } from '../../model/alerting.ts';
import type { Problem } from '../problems/problem.ts';
import type { View } from '../../store/view.ts';
import { shortenedInTests } from '../../common/test-waits.ts';
import { alertOf, listableEffects } from './describe.ts';
import { graceOf, isUndecided, plannedMs } from './relations.ts';

/*
 * Turns problems, which are computed afresh in every check, into alerts, which are stored and sent to people.
 *
 * - A "subject" is what a problem concerns, such as `service/<id>`. Problems are followed from check to check by their subjects.
 * - An "effect" is a problem that another one has caused, such as the missing replicas of a node that is down. It is listed in its
 *   cause's alert instead of getting its own.
 * - An alert is "open" from when it fires until its subjects have recovered.
 *
 * Each check (`AlertTracker.next`) records which subjects have problems, removes recovered subjects from the open alerts, and opens
 * alerts for the problems that have lasted long enough and that no open alert mentions.
 */

/** Delays, in ms. */
export const waitMs = {
  /** A problem raises an alert once it has existed this long. Effects stay in their cause's alert for as long after the cause has gone. */
  lasted: shortenedInTests(60_000),
  /** This manager must also have observed the problem itself for this long. */
  seen: shortenedInTests(30_000),
  /** A problem is over once it has been absent this long. */
  gone: shortenedInTests(20_000),
} as const;
/** How much of the limit of open alerts is reserved for critical ones. */
const reservedForCritical = 10;

/** When this manager has observed a problem of one subject. */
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
 * An open alert suppresses new alerts only for the subjects that its message has named, and only until each
 * subject works again. So an open alert never hides another outage.
 * The tracker remembers only when it has seen each subject. A new leader's tracker can therefore continue from the stored alerts and the
 * stored "pending" subjects, which have a problem but no alert yet.
 */
export class AlertTracker {
  readonly #sightings = new Map<string, Sighting>();
  /** The time of the latest check; 0 before the first one. */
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
    const open = migrated.flatMap((alert) => this.#withoutRecovered(alert, now));
    // A silence prevents new alerts, but open ones still resolve.
    if (isSilenced) return open;
    const covered = coveredBy(open, problems, now);
    const uncovered = problems
      .map((one) => ({ ...one, subjects: one.subjects.filter((subject) => !covered.has(subject)) }))
      .filter(({ subjects }) => subjects.length > 0)
      .map((one) => ({ ...one, since: Math.min(one.since ?? now, this.#earliest(one, 'since')) }));
    for (const alert of this.#newAlerts(view, uncovered, now)) {
      const capacity =
        limits.alertsOpenMax - (alert.severity === 'critical' ? 0 : reservedForCritical);
      if (open.length < capacity) open.push(alert);
    }
    return open;
  }

  /** Updates the sightings with the problems of this check, and forgets the subjects that have recovered. */
  #observe(view: View, problems: readonly Problem[], open: readonly Alert[], now: number): void {
    this.#assumeAlertsHold(open, now);
    this.#extendUndecided(view, now);
    this.#recordProblems(problems, now);
    this.#forgetRecovered(open, now);
    this.#checkedAt = now;
  }

  /** Adds sightings for the alerts that an earlier leader has opened, so that an election resolves none of them. */
  #assumeAlertsHold(open: readonly Alert[], now: number): void {
    for (const { subjects, effects, kind, since } of open)
      for (const subject of [...subjects, ...effects])
        if (!this.#sightings.has(subject))
          this.#sightings.set(subject, { firstAt: now, since, lastAt: now, kind });
  }

  /** Extends the sightings of subjects that have not proved their recovery. For example, a restart loop looks fine between two crashes. */
  #extendUndecided(view: View, now: number): void {
    for (const [subject, sighting] of this.#sightings) {
      if (this.#isOver(subject, now, waitMs.gone)) continue;
      if (isUndecided(view, subject, sighting.kind, now))
        this.#sightings.set(subject, { ...sighting, lastAt: now });
    }
  }

  /** Records the present problems. A subject keeps the start times of its earlier problem, unless that problem is over. */
  #recordProblems(problems: readonly Problem[], now: number): void {
    for (const { subjects, kind, since = now } of problems)
      for (const subject of subjects) {
        const isNewOutage = this.#isOver(subject, now, waitMs.gone);
        const earlier = isNewOutage ? undefined : this.#sightings.get(subject);
        this.#sightings.set(subject, { firstAt: now, since, ...earlier, lastAt: now, kind });
      }
  }

  /** Forgets recovered subjects. Those in open alerts stay, because an alert waits for its effects from its cause's last sighting. */
  #forgetRecovered(open: readonly Alert[], now: number): void {
    const alertedSubjects = namedIn(open);
    for (const subject of this.#sightings.keys())
      if (!alertedSubjects.has(subject) && this.#isOver(subject, now, waitMs.gone))
        this.#sightings.delete(subject);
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
  #withoutRecovered(alert: Alert, now: number): Alert[] {
    const troubledWithin = (names: readonly string[], ms: number): readonly string[] =>
      names.filter((subject) => !this.#isOver(subject, now, ms));
    const subjects = troubledWithin(alert.subjects, waitMs.gone);
    const effects = troubledWithin(alert.effects, waitMs.gone);
    if (subjects.length > 0) return [{ ...alert, subjects, effects }];
    // The cause is over, and the alert stays open for a while so that its effects can recover. An effect that takes longer gets its own
    // alert in the check that resolves this one.
    const isRecovering =
      effects.length > 0 && troubledWithin(alert.subjects, waitMs.lasted).length > 0;
    return isRecovering ? [{ ...alert, effects }] : [];
  }

  /**
   * Returns the new alerts for the `uncovered` problems, which no open alert mentions.
   * - A due problem that is not the effect of another uncovered problem is a "root". It gets an alert, which also lists its effects.
   * - A due effect that no root lists waits for its cause's alert. It gets its own alert once it has lasted for `plannedMs.interrupted`, or
   * at once if its cause is only listed as an effect in another alert.
   */
  #newAlerts(view: View, uncovered: readonly Dated[], now: number): readonly Alert[] {
    const effectsOf = (cause: Problem): readonly Problem[] =>
      listableEffects(
        uncovered.filter(({ causes }) => causes?.some((one) => cause.subjects.includes(one))),
      );
    const due = uncovered.filter((one) => this.#isDue(view, one, now));
    const allEffects = new Set(uncovered.flatMap(effectsOf));
    const roots = due.filter((one) => !allEffects.has(one));
    const listedEffects = new Set(roots.flatMap(effectsOf));
    // An effect waits for the alert of its cause. A cause that is itself listed as an effect will not get one.
    const awaitsCause = (one: Problem): boolean =>
      uncovered.some((cause) => !listedEffects.has(cause) && effectsOf(cause).includes(one));
    // That wait is limited, because routine work such as a deploy may postpone the cause's alert for a long time.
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

  /** Returns the earliest value of this time among the sightings of the problem's subjects. */
  #earliest({ subjects }: Problem, time: 'firstAt' | 'since'): number {
    return Math.min(...subjects.map((one) => this.#sightings.get(one)?.[time] ?? 0));
  }

  /** Reports whether a problem has lasted long enough for an alert. Routine work, such as a reboot or a deploy, extends that time. */
  #isDue(view: View, problem: Dated, now: number): boolean {
    // A new leader observes a problem for a while first, because the stored state looks worse than it is until the nodes have reported.
    const isSeen = now - this.#earliest(problem, 'firstAt') >= waitMs.seen;
    return isSeen && now - problem.since >= (graceOf(view, problem, now) ?? waitMs.lasted);
  }
}
