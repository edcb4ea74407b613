export const jobOutcomes = ['succeeded', 'failed', 'not-started', 'timed-out', 'lost'] as const;
export type JobOutcome = (typeof jobOutcomes)[number];

/** How a run of a job has ended. It is stored, because tasks are pruned, and a lost node may return and report another result. */
export interface JobEnd {
  /** The run that has ended. The record applies only while this is the job's present run. */
  readonly run: number;
  /** ms. */
  readonly at: number;
  readonly outcome: JobOutcome;
  readonly cause: string;
  readonly exitCode?: number;
  readonly isCancelled?: true;
}
