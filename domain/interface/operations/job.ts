import * as v from 'valibot';
import { jobOutcomes } from '../../model/job-end.ts';
import {
  changed,
  type Definitions,
  id,
  needs,
  objectOf,
  takes,
  text,
  whole,
} from './definition.ts';

export const jobWaitMsMax = 5_000;

/** How a job has ended. */
export const jobResult = v.object({
  Outcome: v.picklist(jobOutcomes),
  Cause: v.string(),
  ExitCode: v.exactOptional(v.number()),
  Cancelled: v.exactOptional(v.boolean()),
});

/** Operations on one-off jobs, and on jobs that are dispatched from a template (docs/job-templates.md). */
export const jobOperations = {
  'service.run': {
    summary: 'create a one-off job, or find the one with this name and spec',
    permission: 'service',
    isRoot: true,
    effect: 'change',
    request: {
      spec: needs(objectOf(), 'Docker’s spec of the service, with its `Name`'),
      timeoutMs: takes(whole, 'sets the label natswarm.job.timeout'),
      retainMs: takes(whole, 'sets the label natswarm.job.retain; default: one hour'),
    },
    response: changed,
  },
  'service.dispatch': {
    summary: 'create a job from a template, or find the one with this key and these values',
    permission: 'service',
    effect: 'change',
    request: {
      id: needs(text, 'the name of the template'),
      key: needs(text, 'identifies the job among those of the template'),
      env: takes(objectOf<Record<string, string>>(), 'the values of the template’s parameters'),
    },
    response: changed,
  },
  'service.cancel': {
    summary: 'stop a one-off job, and retain its result',
    permission: 'service',
    partOf: ['service.run'],
    isForDispatchers: true,
    effect: 'destroy',
    request: {
      id: needs(text, 'ID or name of the job; with `key`, the name of its template'),
      key: takes(text, 'the key of a dispatched job'),
    },
    response: changed,
  },
  'service.wait': {
    summary: 'a job’s `Result`, once it has ended',
    permission: 'service',
    partOf: ['service.run', 'container.run'],
    isForDispatchers: true,
    effect: 'read',
    request: {
      id,
      waitMs: takes(whole, `how long to wait for the result; at most ${jobWaitMsMax}, default: 0`),
    },
    response: v.object({
      ID: v.string(),
      /** The number of the job's run. It is 1 until an update or a schedule starts another run. */
      Run: v.number(),
      Result: v.exactOptional(jobResult),
      /** All tasks have stopped, and none is pruned or on a lost node. */
      HasFinalLogs: v.boolean(),
    }),
  },
} satisfies Definitions;
