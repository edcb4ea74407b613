import type { DiskSpace } from '../disk-room.ts';
import type { NextRun } from '../spec/schedule-labels.ts';
import type { View } from '../store/view.ts';
import { shortenedInTests } from '../test-waits.ts';

/** `critical`: something is down. `warning`: it needs a person. `notice`: it is often intended, and raises no alert. */
export type Severity = 'critical' | 'warning' | 'notice';

interface Kind {
  /** Of a problem that states none, and of the kind's Prometheus rule. */
  readonly severity: Severity;
  /** Kinds with the same noun can take each other's place. By default, the noun is the kind. */
  readonly noun?: 'node' | 'service' | 'update';
  /** By default, a look at the problem's service or node. */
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
/** The most urgent first. Alert rules and programs use these names. */
export const problemKinds = Object.keys(kinds) as readonly ProblemKind[];
export const kindOf = (kind: ProblemKind): Kind => kinds[kind];

/** What `docker service rollback` and `natswarm release rollback` do. */
export type Remedy = 'service-rollback' | 'release-rollback';

/** Something that is wrong. Alerts, `natswarm doctor`, the dashboard and the metrics all show these. */
export interface Problem {
  readonly kind: ProblemKind;
  readonly severity: Severity;
  /** What it is about, as `NOUN/ID`. They stay the same when a problem changes its kind, or is grouped with others. */
  readonly subjects: readonly string[];
  /** `search`, `node-17`, `6 nodes`. */
  readonly name: string;
  /** What is wrong, as a verb for the name: `has 9/12 replicas running`. */
  readonly what: string;
  /** ms; absent if unknown. */
  readonly since?: number;
  /** The cause, and what to do about it. */
  readonly why: string;
  /** Takes the place of `why` in alerts, which never advise a step that gives data up. */
  readonly alertText?: string;
  /** The command to run next. It changes nothing that could be missed. */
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

/** A problem as it is found. What it leaves out follows from its kind. */
export type Found = Pick<Problem, 'kind' | 'name' | 'what' | 'why'> & Partial<Problem>;

/** The subject of a service of which nothing works, beside `service/ID`. An alert about some of its tasks must not hide that. */
export const downSubject = (serviceId: string): string => `down/${serviceId}`;
export const volumeSubject = (word: string): string => `volume-unavailable/volume ${word}`;

/** What one manager knows of its cluster. */
export interface KnownState {
  /** Absent on a locked manager. */
  readonly view?: View;
  /** Without it, the schedules of backups cannot be checked, and the warnings of recovery are left out. */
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

/** Of this node, ms since 1970. */
export interface CertificateTimes {
  /** When the node's certificate ends, and until when it should be renewed. */
  readonly endsAt: number;
  readonly renewBy: number;
  /** When the swarm's root certificate ends. */
  readonly rootEndsAt: number;
}

/** How long a service may lack tasks, and a node be unknown, before that is a problem, ms. */
export const patienceMs = shortenedInTests(30_000);
/** Of the services or nodes that share a problem, so many are named. */
export const namesMax = 12;
