import * as v from 'valibot';
import { limits } from '../../common/limits.ts';
import { backupTest } from '../../model/api-recovery.ts';
import { placementSchema } from '../../model/api-service.ts';
import {
  changed,
  type Definitions,
  flag,
  id,
  lenientFor,
  list,
  needs,
  objectOf,
  takes,
  text,
} from './definition.ts';

const volumeCopy = v.object({
  NodeID: v.string(),
  Hostname: v.string(),
  /** The Docker volume with its files, if that has another name: staged data, or the files that a restore has replaced. */
  Volume: v.exactOptional(v.string()),
  Available: v.boolean(),
  State: v.picklist([
    'live',
    'missing',
    'found',
    'abandoned',
    'replaced',
    'moved',
    'partial',
    'staged',
    'deleting',
  ]),
  /** It was lost with the whole swarm, and awaits its restore. */
  Lost: v.exactOptional(v.boolean()),
  /** Bytes on disk; absent until it is measured. */
  Size: v.exactOptional(v.number()),
  /** Where a directory's path leads, if it has a symbolic link. */
  RealPath: v.exactOptional(v.string()),
  /** Names of services. */
  Users: v.array(v.string()),
  /** Services that have used it, and were removed or no longer mount it. */
  FormerUsers: v.exactOptional(v.array(v.string())),
  Error: v.exactOptional(v.string()),
});

const volume = v.object({
  /** Its name. */
  ID: v.string(),
  /** For a directory or file that services bind-mount. */
  Path: v.exactOptional(v.string()),
  /** Its homes (the copies that tasks use, in the state `live` or `missing`), and leftover copies. */
  Copies: v.array(volumeCopy),
  /** An anonymous volume whose service was removed. */
  Orphaned: v.boolean(),
  BackupJob: v.exactOptional(v.string()),
  /** When the volume's present data was last backed up. */
  LastBackupAt: v.exactOptional(v.string()),
  /** Why the latest attempt has failed. */
  BackupError: v.exactOptional(v.string()),
  /** The verification that waits or runs. It has a node once it runs. */
  Verification: v.exactOptional(v.object({ ID: v.string(), Node: v.exactOptional(v.string()) })),
  LastVerification: v.exactOptional(v.object({ ID: v.string(), ...backupTest.entries })),
  Transfer: v.exactOptional(
    v.object({
      ID: v.string(),
      Kind: v.picklist(['move', 'restore', 'import', 'adopt']),
      Step: v.picklist(['inspect', 'prepare', 'copy', 'stop', 'finish']),
      To: v.string(),
      CopiedBytes: v.number(),
      TotalBytes: v.exactOptional(v.number()),
      /** Why the volume's member of a replicated database cannot stop yet. */
      Waiting: v.exactOptional(v.string()),
    }),
  ),
  LastTransfer: v.exactOptional(
    v.object({
      ID: v.string(),
      Error: v.exactOptional(v.string()),
      Warning: v.exactOptional(v.string()),
    }),
  ),
  Warnings: v.array(v.string()),
});

const snapshot = v.object({
  ID: v.string(),
  Time: v.string(),
  Method: v.string(),
  /** The identity of the data. Retention applies to each history separately. */
  History: v.string(),
  /** The backup run. Snapshots of volumes that were frozen together have the same one. */
  Run: v.exactOptional(v.string()),
  /** Whether the snapshot is of the data that the volume currently holds. */
  Current: v.boolean(),
  /** The size in bytes; absent for snapshots of restic before 0.17. */
  Size: v.exactOptional(v.number()),
  /** The first pass of a failed backup, which is restored only by its ID. */
  Inconsistent: v.exactOptional(v.boolean()),
});

// `takes` declares an optional request field, and `needs` a required one. `lenientFor` sets the permission, and allows unknown fields.
const node = takes(text, 'ID or hostname of a node');
const onNode = { id, node, to: takes(text, 'the same as `node`') } as const;
const copy = takes(text, 'the `Volume` of one copy, if the node has several');
const overwrite = takes(flag, 'replace existing data');
const secret = takes(text, 'name of the secret with the settings of restic');

const change = (verb: string) =>
  ({
    ...lenientFor('admin'),
    effect: 'destroy',
    http: { route: `POST /natswarm/volumes/{id}/${verb}` },
    response: changed,
  }) as const;

/** Operations on local volumes (docs/volumes.md). */
export const volumeOperations = {
  'volume.list': {
    ...list('volumes', volume),
    ...lenientFor('read'),
    http: { route: 'GET /natswarm/volumes' },
  },
  'volume.get': {
    ...lenientFor('read'),
    summary: 'one volume with its copies, users and transfers',
    effect: 'read',
    http: { route: 'GET /natswarm/volumes/{id}' },
    request: { id },
    response: volume,
  },
  'volume.move': {
    ...change('move'),
    summary: 'begin to move a volume; `ID` names the transfer',
    request: {
      ...onNode,
      from: takes(text, 'the node to move from, if the volume has several homes'),
      overwrite,
    },
    needsOneOf: ['node', 'to'],
  },
  'volume.restore': {
    ...change('restore'),
    summary: 'begin to restore a backup; `ID` names the transfer',
    // It is root-equivalent, because its target may be any volume, or a path on a node such as /var/spool/cron.
    isRoot: true,
    request: {
      ...onNode,
      source: takes(text, 'the volume whose backup to restore; default: this one'),
      secret,
      snapshot: takes(text, 'ID of a restic snapshot; default: the latest'),
      overwrite,
    },
  },
  'volume.cancel': {
    ...change('cancel'),
    summary: 'cancel the transfer or verification of a volume, or the present run of its backup',
    effect: 'change',
    request: { id },
  },
  'volume.adopt': {
    ...change('adopt'),
    summary:
      'make the copy on a node the home of a volume; `ID` names the transfer, if that needs one',
    request: { ...onNode, copy },
    needsOneOf: ['node', 'to'],
  },
  'volume.release': {
    ...change('release'),
    summary: 'let the users of a volume start on an empty one',
    request: onNode,
  },
  'volume.prune': {
    ...change('prune'),
    summary: 'delete the leftover copies of a volume',
    request: {
      ...onNode,
      copy,
      expect: takes(text, 'the `State` in which the client has seen the copy'),
    },
  },
  'volume.backup': {
    ...change('backup'),
    summary:
      'create or change the backup job of a volume, keeping the settings that the request omits; unless the request has a `schedule`, also run the job now',
    effect: 'change',
    isRoot: true,
    request: {
      id,
      secret,
      schedule: takes(text, 'a crontab pattern'),
      method: takes(text, 'pause (the default for a new job), stop, live, dump or dump-tar'),
      command: takes(text, 'the shell command that prints the dump'),
      service: takes(text, 'the service in whose container the dump runs'),
      keep: takes(text, 'the retention, such as daily=7,weekly=4'),
      maxDowntime: takes(text, 'how long services may be frozen or stopped, such as 90s'),
      newHistory: takes(flag, 'begin a backup history beside the snapshots of other data'),
    },
  },
  'volume.verify': {
    summary: 'begin to test the latest backup in a scratch volume; `ID` names the verification',
    permission: 'admin',
    effect: 'change',
    isRoot: true,
    http: { route: 'POST /natswarm/volumes/{id}/verify' },
    request: {
      id,
      check: takes(
        text,
        'a command for the service’s container on the copy; default: the volume’s label',
      ),
      node,
    },
    response: changed,
  },
  'volume.snapshots': {
    ...lenientFor('admin'),
    summary: 'the newest 1,000 backups in the repository of a volume, the oldest first',
    // It needs `admin`, because it hands a secret to a node, which the permission to view volumes does not cover.
    effect: 'read',
    http: { route: 'GET /natswarm/volumes/{id}/snapshots' },
    request: {
      id,
      secret,
      node,
      all: takes(flag, 'also the inconsistent first passes of failed backups'),
    },
    response: v.array(snapshot),
  },
  'volume.notices': {
    ...lenientFor('socket'),
    summary:
      'volumes and backup jobs that have lost their node or service and raise no alert, each with `Name`, `Message` and `Remedy`',
    effect: 'read',
    http: { route: 'GET /natswarm/notices' },
    request: {},
    response: v.array(v.object({ Name: v.string(), Message: v.string(), Remedy: v.string() })),
  },
  'volume.placement': {
    ...lenientFor('socket'),
    summary:
      'where the stateful tasks of these service specs would run; a task without `node` would wait',
    effect: 'read',
    http: { route: 'POST /natswarm/placement', isCapitalized: true },
    request: {
      services: needs(
        v.pipe(v.array(objectOf(), 'array'), v.maxLength(256, 'array')),
        'at most 256 specs',
      ),
    },
    response: placementSchema,
  },
  'volume.survey': {
    summary: 'ask the nodes whether these volumes and tracked directories exist',
    permission: 'socket',
    effect: 'read',
    http: { route: 'POST /natswarm/survey' },
    request: {
      names: needs(
        v.pipe(v.array(text, 'array'), v.maxLength(limits.volumeHomesMax, 'array')),
        'the `ID` of each volume or directory',
      ),
      devices: takes(flag, 'also ask for the `device` and `addr` of each volume'),
    },
    response: v.array(
      v.object({
        ID: v.string(),
        /** All nodes that could have it have responded, and none has it. An empty directory counts as absent. */
        Absent: v.boolean(),
        /** The devices of its copies, with '' for none. Present if requested, and if all nodes have reported them. */
        Devices: v.exactOptional(v.array(v.string())),
        /** The `addr` in its copies' option `o`, with '' for none. Present if requested, and if all nodes have reported it. */
        Addresses: v.exactOptional(v.array(v.string())),
        /** What `volume.seed` has recorded. */
        Seed: v.exactOptional(v.array(v.string())),
      }),
    ),
  },
  'volume.seed': {
    summary: 'record the project files with which a deploy has filled a volume',
    permission: 'socket',
    effect: 'change',
    http: { route: 'POST /natswarm/volumes/{id}/seed' },
    request: {
      id,
      files: needs(
        v.pipe(
          v.array(v.pipe(text, v.maxLength(16, 'array of short strings')), 'array'),
          v.maxLength(limits.seedFilesMax, 'array'),
        ),
        `at most ${limits.seedFilesMax} fingerprints, of up to 16 characters`,
      ),
    },
    response: changed,
  },
} satisfies Definitions;
