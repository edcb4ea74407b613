import { accessSync, constants, readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { Client } from '../../client/client.ts';
import { isOwnFile, requireFree, writeOwnFile } from '../../client/new-file.ts';
import { showStatus } from '../../client/progress.ts';
import { parseRecoveryFile } from '../../domain/volumes/recovery/file.ts';
import { isBad } from '../../domain/monitoring/problems/recovery-status.ts';
import { listed } from '../../domain/common/words.ts';
import { isConfirmed } from '../../client/confirm.ts';
import { pollUntilResult } from '../../workflows/volume/follow.ts';
import { statusText } from './status.ts';

// The `natswarm recovery` commands that manage the scheduled backups of the swarm's state, images and volumes. The backups are stored in a
// repository. The recovery file, which the user keeps outside the swarm, gives access to that repository.

export interface RecoveryOptions {
  readonly host?: string;
  readonly secret?: string;
  readonly output?: string;
  readonly replace?: boolean;
  readonly schedule?: string;
  readonly verifySchedule?: string;
  readonly keep?: string;
  readonly detach?: boolean;
  readonly force?: boolean;
  readonly strict?: boolean;
  readonly format?: string;
}

/**
 * Reports whether the file is this repository's recovery file, and so is safe to replace. The recovery file of another swarm must not be
 * overwritten, because it may be the only key to that swarm's backups.
 */
function isFileOf(file: string, repositoryId: string | undefined): boolean {
  try {
    return isOwnFile(file) && parseRecoveryFile(readFileSync(file)).repositoryId === repositoryId;
  } catch {
    return false;
  }
}

/** Runs `natswarm recovery enable`, and writes the recovery file to `--output`. The output path is checked before anything changes. */
export async function enable(options: RecoveryOptions): Promise<string> {
  const { secret, schedule, verifySchedule, keep, output } = options;
  const client = await Client.at(options.host);
  const { RepositoryID } = await client.call('recovery.progress', {});
  if (output === undefined && RepositoryID === undefined)
    throw new Error('add --output FILE: nothing can be restored without the recovery file');
  const isReplacing =
    output !== undefined && (options.replace === true || isFileOf(output, RepositoryID));
  if (output !== undefined && !isReplacing) requireFree(output);
  if (output !== undefined) accessSync(dirname(output), constants.W_OK);
  await client.call('recovery.enable', { secret, schedule, verifySchedule, keep });
  if (output !== undefined) {
    writeOwnFile(output, (await client.call('recovery.export', {})).File, isReplacing);
    showStatus(
      `Wrote ${output}. It gives access to all data and secrets: keep it safe, and outside of the swarm.`,
    );
  }
  return options.detach
    ? 'Recovery is enabled. See "natswarm recovery status".'
    : untilBackedUp(client);
}

/** Starts all backups now, and waits for them unless detached. */
export async function backUp(options: RecoveryOptions): Promise<string> {
  const client = await Client.at(options.host);
  await client.call('recovery.backup', {});
  return options.detach
    ? 'The backups have begun. See "natswarm recovery status".'
    : untilBackedUp(client);
}

/** Waits until every backup has finished or is overdue, and returns the status report. Sets exit code 1 if any is failed or overdue. */
async function untilBackedUp(client: Client): Promise<string> {
  // Finished backups are remembered, because a frequent schedule may start a backup again before the slowest backup has finished.
  const done = new Set<string>();
  const ended = await pollUntilResult(
    () => client.call('recovery.status', {}),
    (now) => {
      // The jobs of the requested backup have not begun yet.
      if (now.Requested) return undefined;
      for (const { Kind, Name, Running, Status } of now.Backups)
        if (!Running || Status === 'overdue') done.add(`${Kind} ${Name}`);
      const unfinished = now.Backups.filter(({ Kind, Name }) => !done.has(`${Kind} ${Name}`));
      if (unfinished.length === 0) return now;
      showStatus(`backing up ${listed(unfinished.map(({ Name }) => Name))}`);
      return undefined;
    },
  );
  if (ended.Backups.some(({ Status }) => Status === 'failed' || Status === 'overdue'))
    process.exitCode = 1;
  return statusText(ended, Date.now());
}

/**
 * Runs `natswarm recovery status`. Sets exit code 1 if recovery is disabled, or if a backup is overdue, has failed or has failed its test.
 * With `--strict`, it also sets exit code 1 for data that is neither backed up nor explicitly excluded.
 */
export async function status(options: RecoveryOptions): Promise<string> {
  const found = await (await Client.at(options.host)).call('recovery.status', {});
  const hasGap = options.strict && found.NotCovered.some(({ Excluded }) => !Excluded);
  if (found.Backups.some(isBad) || !found.Enabled || hasGap) process.exitCode = 1;
  return options.format === 'json' ? JSON.stringify(found) : statusText(found, Date.now());
}

export async function disable(options: RecoveryOptions): Promise<string> {
  const client = await Client.at(options.host);
  const consequence =
    'The state, the images and all volumes without their own job will no longer be backed up.';
  if (!options.force && !(await isConfirmed(consequence, 'stop the backups')))
    return 'Nothing was changed.';
  await client.call('recovery.disable', {});
  return 'Recovery is disabled. The snapshots are kept, and the recovery file stays valid.';
}
