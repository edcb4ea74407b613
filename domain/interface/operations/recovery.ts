import * as v from 'valibot';
import { optionalText, recoveryStatusSchema } from '../../model/api-recovery.ts';
import type { SwarmRestore } from '../../model/swarm-restore.ts';
import { changed, type Definitions, needs, objectOf, takes, text, texts } from './definition.ts';

const change = (verb: string) =>
  ({
    permission: 'admin',
    effect: 'change',
    http: { route: `POST /natswarm/recovery/${verb}` },
    request: {},
    response: changed,
  }) as const;

/** Operations on the backups of the whole swarm (docs/recovery.md). */
export const recoveryOperations = {
  'recovery.status': {
    summary: 'the age and last test of each backup, and what is not covered',
    permission: 'read',
    effect: 'read',
    http: { route: 'GET /natswarm/recovery' },
    request: {},
    response: recoveryStatusSchema,
  },
  'recovery.enable': {
    ...change('enable'),
    summary:
      'back up the state, local images and all volumes on a schedule, beginning now; absent settings stay',
    isRoot: true,
    request: {
      secret: takes(
        text,
        'name of the secret with the settings of restic; required the first time',
      ),
      schedule: takes(text, 'a crontab pattern, in UTC; default: 0 3 * * *'),
      verifySchedule: takes(text, 'a crontab pattern for the tests, or never; default: 0 5 * * 0'),
      keep: takes(text, 'the retention, such as daily=7,weekly=4'),
    },
  },
  'recovery.export': {
    ...change('export'),
    summary: 'the content of a recovery file, which gives access to all data and to the CA',
    isRoot: true,
    response: v.object({ File: v.string() }),
  },
  'recovery.disable': {
    ...change('disable'),
    summary: 'stop the backups that recovery manages; the snapshots stay',
  },
  'recovery.backup': { ...change('backup'), summary: 'begin to back up everything now' },
  'recovery.images': {
    ...change('images'),
    summary: 'begin to restore the local images that services need and no node has',
  },
  'recovery.progress': {
    summary:
      'the `Plan` of the restore that created this swarm, and the result of `recovery.images`',
    permission: 'admin',
    effect: 'read',
    http: { route: 'GET /natswarm/recovery/progress' },
    request: {},
    response: v.object({
      RepositoryID: optionalText,
      Plan: v.exactOptional(objectOf<SwarmRestore>()),
      Images: v.exactOptional(
        v.object({ Done: v.boolean(), Restored: v.array(v.string()), Error: optionalText }),
      ),
    }),
  },
  'recovery.finish': {
    ...change('finish'),
    summary: 'give the nodes of a restore their labels, and let tasks start',
    request: { nodes: needs(texts, 'the ID of the node of each server in the plan') },
  },
} satisfies Definitions;
