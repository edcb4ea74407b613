import * as v from 'valibot';
import { jobResultsLevel } from '../format/levels.ts';
import { jobOutcomes } from '../model/job-end.ts';
import { changed, type Definitions, id, needs, objectOf, takes, whole } from './definition.ts';

export const jobWaitMsMax = 5_000;

export const jobOperations = {
  'service.run': {
    summary: 'create a one-off job, or find the one with this name and spec',
    permission: 'service',
    isRoot: true,
    effect: 'change',
    feature: [jobResultsLevel, 'one-off jobs'],
    request: {
      spec: needs(objectOf(), 'Docker’s spec of the service, with its `Name`'),
      timeoutMs: takes(whole, 'sets the label natswarm.job.timeout'),
      retainMs: takes(whole, 'sets the label natswarm.job.retain; default: one hour'),
    },
    response: changed,
  },
  'service.wait': {
    summary: 'a job’s `Result`, once it has ended',
    permission: 'service',
    partOf: ['service.run'],
    effect: 'read',
    request: {
      id,
      waitMs: takes(whole, `how long to wait for the result; at most ${jobWaitMsMax}, default: 0`),
    },
    response: v.object({
      ID: v.string(),
      /** 1, until an update or a schedule starts another run. */
      Run: v.number(),
      Result: v.exactOptional(
        v.object({
          Outcome: v.picklist(jobOutcomes),
          Cause: v.string(),
          ExitCode: v.exactOptional(v.number()),
        }),
      ),
      /** All tasks have stopped, and none is pruned or on a lost node. */
      HasFinalLogs: v.boolean(),
    }),
  },
} satisfies Definitions;
