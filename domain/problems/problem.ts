import type { DiskSpace } from '../disk-room.ts';
import type { View } from '../store/view.ts';

/** The kinds of problems, the most urgent first. Alert rules and programs use these names. */
export const problemKinds = [
  'no-leader',
  'manager-unreachable',
  'disk-low',
  'manager-locked',
  'certificate-ending',
  'volume-unavailable',
  'service-short',
  'domain-failing',
  'port-in-use',
  'update-stopped',
  'tasks-failing',
  'node-down',
  'node-resting',
  'volume-left-behind',
  'backup-failed',
  'job-failed',
  'run-missed',
  'consumer-stalled',
  'alert-failing',
] as const;
export type ProblemKind = (typeof problemKinds)[number];

/** Something that is wrong and needs a person, in three pieces: `name` and `what`, `since`, `why`. */
export interface Problem {
  readonly kind: ProblemKind;
  /** `search`, `node-17`, `6 nodes`. */
  readonly name: string;
  /** What is wrong, as a verb for the name: `has 9/12 replicas running`. */
  readonly what: string;
  /** ms; absent if unknown. */
  readonly since?: number;
  /** The cause, and what to do about it. */
  readonly why: string;
  /** IDs of the services or nodes concerned; empty for the cluster and for this manager. */
  readonly ids: readonly string[];
  /** The services whose failure would explain it. */
  readonly serviceIds?: readonly string[];
  /** Tasks that should run and do not. */
  readonly missing: number;
}

/** What one manager knows of its cluster. */
export interface KnownState {
  /** Absent on a locked manager. */
  readonly view?: View;
  readonly isLocked?: boolean;
  /** When this manager lost the leader, ms; absent while it knows one. */
  readonly leaderLostAt?: number;
  /** The file system with this manager's state. */
  readonly disk?: DiskSpace;
  readonly certificates?: CertificateTimes;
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
export const patienceMs = 30_000;
/** A slot that fails this often within `failureWindowMs` is a problem. */
export const failuresMin = 3;
export const failureWindowMs = 10 * 60_000;
