import { existsSync, readFileSync } from 'node:fs';
import { createInterface } from 'node:readline/promises';
import type { Command } from 'commander';
import { readText } from '../../daemon/read-text.ts';
import { unpackBackup } from '../../actors/manager/replica/backup.ts';
import { formatUnlockKey, isWrapped, newKey, parseUnlockKey } from '../../pki/mod.ts';
import { requestDaemon } from '../../client/daemon-request.ts';
import { readConfig } from '../../daemon/config.ts';
import { claimDirectory } from '../../daemon/directory.ts';
import { isOwnFile, requireFree, requireOwn, writeOwnFile } from '../../client/new-file.ts';
import { NodeFiles } from '../../daemon/node/node-files.ts';
import {
  describeBackup,
  openBackup,
  prepareRestore,
  restoreBackup,
  sealBackup,
} from '../../workflows/recovery/state-backup.ts';

export interface BackupOptions {
  readonly host?: string;
  readonly keyFile?: string;
  readonly replace?: boolean;
}
export interface RestoreOptions {
  readonly keyFile?: string;
}

/** Runs `natswarm backup`: writes the encrypted swarm state to a file. An earlier backup in that file is saved as `FILE.previous`. */
export async function backup(
  file: string,
  { host, keyFile, replace = false }: BackupOptions,
): Promise<string> {
  const previous = `${file}.previous`;
  const hasEarlier = isBackup(file);
  const canSavePrevious = isBackup(previous) || !existsSync(previous);
  // Without `--replace`, only this user's own backups are overwritten. Any other file at either path is an error.
  if (!replace && !hasEarlier) requireFree(file);
  if (!replace && hasEarlier && !isBackup(previous)) requireFree(previous);
  const hasKeyFile = keyFile !== undefined && existsSync(keyFile);
  if (hasKeyFile) requireOwn(keyFile);
  const bytes = await requestDaemon(host, { method: 'GET', path: '/natswarm/backup' });
  const key = hasKeyFile ? keyIn(keyFile) : newKey();
  if (keyFile !== undefined && !hasKeyFile) writeOwnFile(keyFile, `${formatUnlockKey(key)}\n`);
  if (hasEarlier && canSavePrevious) writeOwnFile(previous, readFileSync(file), true);
  writeOwnFile(file, sealBackup(bytes, key), replace || hasEarlier);
  const written = `${file}: ${describeBackup(unpackBackup(bytes))}`;
  if (keyFile !== undefined)
    return `${written}\nThe backup key is in ${keyFile}. Store it separately from the backup.`;
  return `${written}\nYou need this key to restore the backup. Store it separately:\n\n    ${formatUnlockKey(key)}\n`;
}

/** Reports whether the file is a backup that this user owns. Only the format is checked, as the backup may have a different key. */
const isBackup = (file: string): boolean => isOwnFile(file) && isWrapped(readFileSync(file));

/** Runs `natswarm restore`: restores a backup into the stopped daemon's state directory, with this host as the only manager. */
export async function restore(
  file: string,
  options: RestoreOptions,
  command: Command,
): Promise<string> {
  const config = readConfig(command);
  const sealed = readFileSync(file);
  const release = await claimDirectory('state-dir', config.stateDir);
  try {
    const files = new NodeFiles(config.stateDir);
    const addresses = await prepareRestore(files, config);
    const key = options.keyFile === undefined ? await promptKey() : keyIn(options.keyFile);
    const opened = withErrorPrefix(`cannot restore ${file}`, () => openBackup(sealed, key));
    const { nodeId } = await restoreBackup(opened, files, config, addresses, Date.now());
    return (
      `Restored: ${describeBackup(opened)}\n` +
      `This host is node ${nodeId}, the only manager. Start the daemon; the other managers are workers from now on, and ` +
      'nodes that do not come back can be removed with "docker node rm --force".'
    );
  } finally {
    release();
  }
}

function withErrorPrefix<T>(what: string, run: () => T): T {
  try {
    return run();
  } catch (error) {
    throw new Error(`${what}: ${(error as Error).message}`, { cause: error });
  }
}

const keyIn = (file: string): Buffer => keyFrom(readText(file), `in ${file}`);

/** Prompts for the backup key. Rejects if the input closes before a line is entered. */
async function promptKey(): Promise<Buffer> {
  // without an output, the key is not echoed
  const lines = createInterface({ input: process.stdin, terminal: process.stdin.isTTY });
  process.stderr.write('Backup key: ');
  const ended = new Promise<never>((_, reject) => {
    const missing = 'no backup key provided; enter it at the prompt or use --key-file';
    lines.once('close', () => reject(new Error(missing)));
  });
  try {
    return keyFrom(await Promise.race([lines.question(''), ended]), 'given');
  } finally {
    lines.close();
    if (process.stdin.isTTY) process.stderr.write('\n');
  }
}

function keyFrom(text: string, where: string): Buffer {
  const parsed = parseUnlockKey(text.trim());
  if (!parsed.ok) throw new Error(`invalid key ${where}: a key begins with SWMKEY-1-`);
  return parsed.key;
}
