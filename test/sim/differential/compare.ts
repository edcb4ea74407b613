// Decides where the user is worse off. These rules know nothing about natswarm's own, and none may be written for one scenario.

import type { JobReport, Report, ServiceReport } from './observer.ts';
import { entriesOf } from './scenario.ts';
import type { Result } from './user.ts';

/** One way in which the candidate is worse than the baseline. */
export interface Difference {
  readonly step: number;
  /** Equal differences have the same text. */
  readonly what: string;
  readonly baseline: unknown;
  readonly candidate: unknown;
  /** The candidate breaks a rule of oracle.ts. That counts even if the baseline does too, and is never noise. */
  readonly isViolation?: true;
}

export interface Comparison {
  readonly differences: readonly Difference[];
  /** The last step that was compared. After a step that leaves the two swarms in different states, the rest shows nothing. */
  readonly lastStep: number;
}

const isSlower = (old: number, now: number, slackS: number): boolean => now > 1.3 * old + slackS;
const same = (one: unknown, other: unknown): boolean =>
  JSON.stringify(one) === JSON.stringify(other);
const busiest = ({ spread }: ServiceReport | JobReport): number => Math.max(...spread);

function worseResult(old: Result, now: Result): string | undefined {
  const subject = `${old.command}${old.hasDefect ? ' of a defect' : ''}`;
  if (old.outcome === now.outcome)
    return isSlower(old.seconds, now.seconds, 20)
      ? `${subject} takes longer until it has ${now.outcome}`
      : undefined;
  // For a defect, success is the wrong outcome.
  const isRight = ({ outcome }: Result): boolean =>
    outcome !== 'unfinished' && (outcome === 'succeeded') !== (old.hasDefect === true);
  if (!isRight(old) || isRight(now)) return undefined;
  return `${subject}: ${now.outcome} instead of ${old.outcome}${now.why ? ` (${now.why})` : ''}`;
}

/** @param deployed the version that the step has deployed, unless that deploy has a defect */
function worseService(
  old: ServiceReport,
  now: ServiceReport,
  deployed: string | undefined,
): string | undefined {
  const upToDate = ({ runs, spec }: ServiceReport): number =>
    [spec, ...runs].filter((version) => version === deployed).length;
  if (now.lacksData && !old.lacksData) return 'a container runs without its data';
  if (now.runs.length !== old.runs.length)
    return now.runs.length < old.runs.length ? 'fewer replicas work' : undefined;
  if (now.hasDefect !== old.hasDefect)
    return now.hasDefect ? 'a defect stays in the spec' : undefined;
  if (upToDate(now) !== upToDate(old))
    return upToDate(now) < upToDate(old) ? 'the deployed version is not in force' : undefined;
  // Only the reader can tell which of these is better.
  if (!same([old.spec, old.runs], [now.spec, now.runs])) return 'another version is in force';
  if (!same(old.secrets, now.secrets)) return 'containers have another secret';
  // The downtime of a service that is still down only says how long the step took.
  if (now.runs.length > 0 && isSlower(old.downS, now.downS, 10))
    return 'a service is down for longer';
  if (now.replaced > old.replaced) return 'more unchanged containers are replaced';
  return busiest(now) > busiest(old) ? 'more replicas share a node' : undefined;
}

function worseJobs(old: JobReport, now: JobReport): string | undefined {
  if (now.unfinished > old.unfinished) return 'more jobs never end';
  // Jobs that fail end early, so times and spread are comparable only if about as many succeed.
  if (Math.abs(now.succeeded - old.succeeded) > old.dispatched / 10)
    return now.succeeded < old.succeeded ? 'fewer jobs succeed' : undefined;
  if (isSlower(old.longestWaitS, now.longestWaitS, 20)) return 'jobs wait longer';
  return busiest(now) - busiest(old) > Math.max(1, old.succeeded / 3)
    ? 'more jobs run on one node'
    : undefined;
}

function differencesIn(old: Report, now: Report): readonly Difference[] {
  const difference = (
    what: string | undefined,
    baseline: unknown,
    candidate: unknown,
  ): Difference[] => (what === undefined ? [] : [{ step: old.step, what, baseline, candidate }]);
  if (old.crash !== undefined) return [];
  if (now.crash !== undefined)
    return difference('natswarm crashes, or breaks an invariant', 'no crash', now.crash);
  const deploy = old.results.findLast(({ command }) => command === 'deploy');
  const deployed = deploy?.hasDefect === false ? deploy.versions : undefined;
  const outcomes = ({ results }: Report): string =>
    results.map(({ command, outcome }) => `${command} ${outcome}`).join(', ');
  const context =
    outcomes(old) === outcomes(now)
      ? outcomes(now)
      : `${outcomes(now)} instead of ${outcomes(old)}`;
  const ofResults = old.results.flatMap((result, index) => {
    const other = now.results[index];
    return other?.command === result.command
      ? difference(worseResult(result, other), result, other)
      : [];
  });
  // A wrong outcome explains the state of the services. Only the loss of a good version makes it a different problem.
  if (ofResults.length > 0 && outcomes(old) !== outcomes(now)) {
    const isUndone = entriesOf(old.services).some(
      ([name, { spec }]) => spec === deployed?.[name] && spec !== now.services[name]?.spec,
    );
    const loss = isUndone ? ', and its version is not in force' : '';
    return ofResults.map((one) => ({ ...one, what: one.what + loss }));
  }
  const ofServices = entriesOf(old.services).flatMap(([name, service]) => {
    const other = now.services[name] ?? service;
    const what = worseService(service, other, deployed?.[name]);
    return difference(what && `${what}, after ${context}`, { [name]: service }, { [name]: other });
  });
  const ofJobs =
    old.jobs && now.jobs ? difference(worseJobs(old.jobs, now.jobs), old.jobs, now.jobs) : [];
  return [...ofResults, ...ofServices, ...ofJobs];
}

/** What the next step starts from. */
const stateOf = ({ crash, results, services }: Report): unknown => [
  crash,
  results.map(({ outcome }) => outcome),
  entriesOf(services).map(([, { spec, runs, secrets }]) => [spec, runs, secrets]),
];

const violationsIn = ({ step, violations = [], services }: Report, old?: Report): Difference[] =>
  violations.map(({ rule, service }) => ({
    step,
    what: rule,
    baseline: old?.services,
    candidate: { service, ...services },
    isViolation: true,
  }));

export function compare(baseline: readonly Report[], candidate: readonly Report[]): Comparison {
  const differences = candidate.flatMap((now, index) => violationsIn(now, baseline[index]));
  let lastStep = 0;
  for (const [index, old] of baseline.entries()) {
    const now = candidate[index];
    if (now === undefined) break;
    differences.push(...differencesIn(old, now));
    lastStep = old.step;
    if (!same(stateOf(old), stateOf(now))) break;
  }
  return { differences, lastStep };
}
