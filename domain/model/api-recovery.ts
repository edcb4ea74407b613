import * as v from 'valibot';
import type { Frozen } from './frozen.ts';

// Schemas of the API's recovery status: which backups exist, how their tests went, and what is not backed up.

export const optionalText = v.exactOptional(v.string());

export const backupTest = v.object({
  At: v.string(),
  /** `restore`: the data was read back. `check`: the service also started on it, and passed the check command. */
  Level: v.exactOptional(v.picklist(['restore', 'check'])),
  Snapshot: optionalText,
  Node: optionalText,
  /** Why the test failed; absent if it passed. */
  Error: optionalText,
});

/** Times are in RFC 3339 format. */
const backup = v.object({
  Kind: v.picklist(['state', 'images', 'volume']),
  Name: v.string(),
  /** `pending` until the first backup. */
  Status: v.picklist(['ok', 'pending', 'overdue', 'failed']),
  Running: v.boolean(),
  Method: optionalText,
  Job: optionalText,
  Images: v.exactOptional(v.array(v.string())),
  LastBackupAt: optionalText,
  NextBackupAt: optionalText,
  Error: optionalText,
  LastTest: v.exactOptional(backupTest),
});

export const recoveryStatusSchema = v.object({
  Enabled: v.boolean(),
  Drill: v.boolean(),
  Settings: v.exactOptional(
    v.object({
      Secret: v.string(),
      Schedule: v.string(),
      VerifySchedule: v.string(),
      Keep: v.string(),
    }),
  ),
  /** A backup of everything was requested, and its jobs have not begun. */
  Requested: v.boolean(),
  Backups: v.array(backup),
  NotCovered: v.array(
    v.object({
      Name: v.string(),
      Reason: v.string(),
      Remedy: optionalText,
      /** Whether the missing backup is intended: a user has accepted it, or this is not an application's data. */
      Excluded: v.exactOptional(v.boolean()),
    }),
  ),
  Warnings: v.array(v.string()),
});

export type RecoveryStatus = Frozen<v.InferOutput<typeof recoveryStatusSchema>>;
