import * as v from 'valibot';
import { limits } from '../../common/limits.ts';
import { taskStates } from '../../common/task-state.ts';
import { teamsLevel } from '../../store/format/levels.ts';
import { changed, type Definitions, flag, needs, takes, text, texts } from './definition.ts';
import { jobResult } from './job.ts';

const ofRun = {
  permission: 'admin',
  partOf: ['container.run'],
  feature: [teamsLevel, 'one-off commands'],
} as const;
const runId = needs(text, 'ID of the run');

/** The operations of `natswarm run`. They carry no input or output of the container. */
export const containerOperations = {
  'container.run': {
    summary: 'run a command in a new container with a service’s image, settings and data',
    permission: 'admin',
    isRoot: true,
    effect: 'change',
    feature: ofRun.feature,
    http: { route: 'POST /natswarm/services/{id}/run' },
    request: {
      id: needs(text, 'ID or name of the service'),
      command: needs(texts, 'the command and its arguments'),
      entrypoint: takes(v.string('string'), 'replaces the entrypoint; an empty one turns it off'),
      attach: takes(flag, 'keep no log, and do not start before `container.attend` says so'),
      stdin: takes(flag, 'keep standard input open until the attached client closes it'),
      tty: takes(flag, 'allocate a terminal'),
    },
    response: changed,
  },
  'container.attend': {
    ...ofRun,
    summary: `keep a run, and get its progress; call it every ${limits.runAttendMs / 1_000} s`,
    effect: 'change',
    http: { route: 'POST /natswarm/runs/{id}/attend' },
    request: { id: runId, start: takes(flag, 'start the container of a run with `attach`') },
    response: v.object({
      ID: v.string(),
      /** The state of the run's task. From `ready` on, its container exists. */
      State: v.picklist(taskStates),
      /** The container's name in the Docker API of any manager. */
      Container: v.exactOptional(v.string()),
      Result: v.exactOptional(jobResult),
    }),
  },
  'container.remove': {
    ...ofRun,
    summary: 'stop and remove a run',
    effect: 'destroy',
    http: { route: 'DELETE /natswarm/runs/{id}' },
    request: { id: runId },
    response: changed,
  },
} satisfies Definitions;
