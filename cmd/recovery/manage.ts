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

/** Reports whether the file is this repository's recovery file, and so safe to replace. Another swarm's may be its backups' only key. */
function isFileOf(file: string, repositoryId: string | undefined): boolean {
  try {
    return isOwnFile(file) && parseRecoveryFile(readFileSync(file)).repositoryId === repositoryId;
  } catch {
    return false;
  }
}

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

export async function backUp(options: RecoveryOptions): Promise<string> {
  const client = await Client.at(options.host);
  await client.call('recovery.backup', {});
  return options.detach
    ? 'The backups have begun. See "natswarm recovery status".'
    : untilBackedUp(client);
}

async function untilBackedUp(client: Client): Promise<string> {
  // Backups that were seen finished are remembered, because a frequent schedule may restart one before the slowest has finished.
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
