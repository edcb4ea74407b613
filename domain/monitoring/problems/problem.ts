import type { DiskSpace } from '../../common/disk-space.ts';
import type { NextRun } from '../../spec/labels/schedule.ts';
import type { View } from '../../store/view.ts';
import { shortenedInTests } from '../../common/test-waits.ts';

/** `critical`: something is down. `warning`: it needs a person. `notice`: it is often intended, and raises no alert. */
export type Severity = 'critical' | 'warning' | 'notice';

interface Kind {
  /** The default severity of problems of this kind, and that of the kind's Prometheus rule. */
  readonly severity: Severity;
  /** The first part of the problem's subjects, by default the kind. Kinds with the same noun can take each other's place in an alert. */
  readonly noun?: 'node' | 'service' | 'update';
  /** The command to run next. By default, one that inspects the problem's service or node. */
  readonly next?: string;
}

const kinds = {
  'no-leader': { severity: 'critical' },
  'manager-unreachable': { severity: 'warning', noun: 'node' },
  'replica-stalled': { severity: 'warning', noun: 'node', next: 'natswarm doctor' },
  'disk-low': { severity: 'warning', next: 'natswarm node df' },
  'manager-locked': { severity: 'warning', next: 'docker swarm unlock' },
  'certificate-ending': { severity: 'warning' },
  'volume-unavailable': { severity: 'critical', next: 'natswarm volume ls' },
  'data-path-blocked': { severity: 'critical', next: 'natswarm doctor' },
  'network-failing': { severity: 'warning', next: 'natswarm doctor' },
  'service-short': { severity: 'warning', noun: 'service' },
  'domain-failing': { severity: 'warning', next: 'natswarm proxy ls' },
  'port-in-use': { severity: 'warning', next: 'natswarm doctor' },
  'encryption-unavailable': { severity: 'warning', next: 'natswarm doctor' },
  'update-stopped': { severity: 'warning', noun: 'update' },
  'tasks-failing': { severity: 'warning', noun: 'service' },
  'service-exited': { severity: 'warning', noun: 'service' },
  'node-down': { severity: 'warning', noun: 'node' },
  'node-resting': { severity: 'warning', noun: 'node' },
  'release-failed': { severity: 'warning' },
  'volume-left-behind': { severity: 'warning', next: 'natswarm volume ls' },
  'backup-failed': { severity: 'warning', next: 'natswarm recovery status' },
  'jobs-blocked': { severity: 'warning' },
  'job-failed': { severity: 'warning' },
  'run-missed': { severity: 'warning' },
  'consumer-stalled': { severity: 'warning', next: 'natswarm client ls' },
  'alert-failing': { severity: 'warning', next: 'natswarm alert ls' },
  'recovery-warning': { severity: 'warning', next: 'natswarm recovery status' },
  'not-backed-up': { severity: 'warning', next: 'natswarm recovery status' },
  'encryption-unchosen': { severity: 'warning', next: 'natswarm doctor' },
  'proxy-outdated': { severity: 'warning', next: 'natswarm doctor' },
  'volume-notice': { severity: 'warning', next: 'natswarm volume ls' },
  'alert-warning': { severity: 'notice', next: 'natswarm alert ls' },
  'volume-warning': { severity: 'notice', next: 'natswarm volume ls' },
  'engine-socket': { severity: 'notice', next: 'natswarm doctor' },
} as const satisfies Readonly<Record<string, Kind>>;

export type ProblemKind = keyof typeof kinds;
/** All kinds of problems, the most urgent first. Alert rules and programs use these names. */
export const problemKinds = Object.keys(kinds) as readonly ProblemKind[];
export const kindOf = (kind: ProblemKind): Kind => kinds[kind];

/** What `docker service rollback` and `natswarm release rollback` do. */
export type Remedy = 'service-rollback' | 'release-rollback';

/** A condition that needs an operator's attention. Alerts, `natswarm doctor`, the dashboard and the metrics all show problems. */
export interface Problem {
  readonly kind: ProblemKind;
  readonly severity: Severity;
  /** What the problem concerns, as `NOUN/ID`. Subjects stay the same when a problem changes its kind, or is grouped with others. */
  readonly subjects: readonly string[];
  /** The display name of what is affected, such as `search`, `node-17` or `6 nodes`. */
  readonly name: string;
  /** What is wrong, as a verb for the name: `has 9/12 replicas running`. */
  readonly what: string;
  /** When the problem began, ms; absent if unknown. */
  readonly since?: number;
  /** The cause, and what to do about it. */
  readonly why: string;
  /** Takes the place of `why` in alerts, which never advise a step that gives data up. */
  readonly alertText?: string;
  /** The command to run next. It is safe: it never deletes or replaces anything. */
  readonly next: string;
  /** IDs of the services or nodes concerned; empty for the cluster and for this manager. */
  readonly ids: readonly string[];
  /** The stack whose release has failed. */
  readonly stack?: string;
  /** The name of the volume concerned. */
  readonly volume?: string;
  /** The action that `why` advises. */
  readonly remedy?: Remedy;
  /** The subjects whose problems would explain it. */
  readonly causes?: readonly string[];
  /** Tasks that should run and do not. */
  readonly missing: number;
}

/** A problem as a check reports it. `withDefaults` in problems.ts derives the missing fields from its kind. */
export type Found = Pick<Problem, 'kind' | 'name' | 'what' | 'why'> & Partial<Problem>;

/** Returns the extra subject of a service that is completely down, so that an open alert about some of its tasks does not hide that. */
export const downSubject = (serviceId: string): string => `down/${serviceId}`;
/** Returns the subject of an unavailable volume's problem. Other problems name this subject among their `causes`. */
export const volumeSubject = (displayName: string): string =>
  `volume-unavailable/volume ${displayName}`;

/** What one manager knows of its cluster. */
export interface KnownState {
  /** Absent on a locked manager. */
  readonly view?: View;
  /** Computes a schedule's next run. Without it, backup schedules cannot be checked, and recovery warnings are left out. */
  readonly nextRun?: NextRun;
  readonly isLocked?: boolean;
  /** When this manager lost the leader, ms; absent while it knows one. */
  readonly leaderLostAt?: number;
  /** The file system with this manager's state. */
  readonly disk?: DiskSpace;
  readonly certificates?: CertificateTimes;
  readonly writeError?: WriteError;
}

/** Why this manager's nats-server has stopped writing. */
export interface WriteError {
  readonly nodeId: string;
  readonly error: string;
}

/** The expiry times of this node's certificates, in ms since 1970. */
export interface CertificateTimes {
  /** When the node's certificate expires, and by when it should have been renewed. */
  readonly endsAt: number;
  readonly renewBy: number;
  /** When the swarm's root certificate expires. */
  readonly rootEndsAt: number;
}

/** How long a service may lack tasks, and a node be unknown, before that is a problem, ms. */
export const problemGraceMs = shortenedInTests(30_000);
/** The most services or nodes that one problem lists by name. */
export const namesMax = 12;
