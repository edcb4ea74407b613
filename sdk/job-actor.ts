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
  readonly swarm: Pick<AnySwarm, 'runJob' | 'dispatch'>;
  readonly template: string;
}

/**
 * Returns the input with which `jobActor` dispatches a template. Programs rely on every input having a `name` and a `spec`, so this one
 * gets the template's name and an empty spec.
 */
export function dispatchInput(input: DispatchInput): JobInput & DispatchInput {
  return { name: input.template, spec: {}, ...input };
}

/**
 * Reports whether the input dispatches a template. One with both a template and a spec runs the spec, and `runJob` warns about the unknown
 * option.
 */
function isDispatch(input: JobInput): input is JobInput & DispatchInput {
  return 'template' in input && Object.keys(input.spec ?? {}).length === 0;
}

function start(input: JobInput): Promise<JobResult> {
  if (isDispatch(input)) {
    const { swarm, template, name: _name, spec: _spec, ...options } = input;
    requireConnection(swarm, 'dispatch');
    return swarm.dispatch(template, options);
  }
  const { swarm, name, ...options } = input;
  requireConnection(swarm, 'runJob');
  return swarm.runJob(name, options);
}

/**
 * An xstate actor that calls `runJob`, or `dispatch` if its input is from `dispatchInput`. `onDone` receives every outcome, and `onError` a
 * rejection. Stopping the actor does not stop the job.
 */
export const jobActor: PromiseActorLogic<JobResult, JobInput> = fromPromise(
  async ({ input, signal: stopped }) => {
    // a signal that was persisted as JSON is an empty object
    const scopes = input.signal instanceof AbortSignal ? [stopped, input.signal] : [stopped];
    return inScope(scopes, (signal) => start({ ...input, signal }));
  },
);
