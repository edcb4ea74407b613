/** The label that the leader sets on the job of a `natswarm run`. Its value is the name of the service that the job is a copy of. */
export const runLabel = 'natswarm.job.copy-of';
