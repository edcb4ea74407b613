import { fromPromise, type PromiseActorLogic } from 'xstate';
import { inScope } from '../lib/scopes.ts';
import type { JobOptions, JobResult } from './job.ts';
import { requireConnection } from './restore.ts';
import type { AnySwarm } from './swarm.ts';

export interface JobInput extends JobOptions {
  readonly swarm: Pick<AnySwarm, 'runJob'>;
  readonly name: string;
}

/** `runJob` for `invoke`: `onDone` receives every outcome, and `onError` a rejection. Stopping the actor does not stop the job. */
export const jobActor: PromiseActorLogic<JobResult, JobInput> = fromPromise(
  async ({ input: { swarm, name, signal: given, ...options }, signal: stopped }) => {
    requireConnection(swarm, 'runJob');
    // a signal that was persisted as JSON is an empty object
    return inScope(given instanceof AbortSignal ? [stopped, given] : [stopped], (signal) =>
      swarm.runJob(name, { ...options, signal }),
    );
  },
);
