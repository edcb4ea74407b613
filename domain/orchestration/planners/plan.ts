import type { Reason } from '../../model/reason.ts';
import type { Change } from '../../store/changes.ts';

/** The result of a planner. If it leaves something undone, `reasons` explains why. */
export interface Plan {
  /** The changes to commit. Any prefix of them is safe: after a crash the next plan continues from there. */
  readonly changes: readonly Change[];
  /** When to plan again even if nothing changes; wall clock, ms. */
  readonly wakeAt?: number;
  /** What the plan waits for. */
  readonly reasons?: readonly Reason[];
}
