import { fromPromise, type PromiseActorLogic } from 'xstate';
import { inScope } from '../lib/scopes.ts';
import type { DispatchOptions, JobOptions, JobResult } from './job.ts';
import { requireConnection } from './restore.ts';
import type { AnySwarm } from './swarm.ts';

export interface JobInput extends JobOptions {
  readonly swarm: Pick<AnySwarm, 'runJob'>;
  readonly name: string;
}

export interface DispatchInput extends DispatchOptions {
  readonly swarm: Pick<AnySwarm, 'dispatch'>;
  readonly template: string;
}

function start(input: JobInput | DispatchInput): Promise<JobResult> {
  if ('spec' in input) {
    const { swarm, name, ...options } = input;
    requireConnection(swarm, 'runJob');
    return swarm.runJob(name, options);
  }
  const { swarm, template, ...options } = input;
  requireConnection(swarm, 'dispatch');
  return swarm.dispatch(template, options);
}

/** `runJob` or `dispatch` for `invoke`: `onDone` receives every outcome, and `onError` a rejection. Stopping the actor does not stop the job. */
export const jobActor: PromiseActorLogic<JobResult, JobInput | DispatchInput> = fromPromise(
  async ({ input, signal: stopped }) => {
    // a signal that was persisted as JSON is an empty object
    const scopes = input.signal instanceof AbortSignal ? [stopped, input.signal] : [stopped];
    return inScope(scopes, (signal) => start({ ...input, signal }));
  },
);
