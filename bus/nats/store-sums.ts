import { createHash } from 'node:crypto';
import { readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ifMissing } from '../../lib/missing.ts';
import { replaceFile } from '../durable-file.ts';

/* Detects changes to JetStream's store that happened while nats-server was stopped. */

/** The file with the checksums of the store's blocks, in the format of `sha256sum`. */
const sumsFile = 'blocks.sha256';
/** nats-server's own index of its blocks. */
const indexFile = 'index.db';

/** Saves checksums of the blocks, for `checkStore`. Call it after the server has exited. */
export async function saveStoreChecksums(storeDir: string): Promise<void> {
  const lines: string[] = [];
  for (const name of await filesOf(storeDir, '.blk'))
    lines.push(`${await sumOf(storeDir, name)}  ${name}\n`);
  await replaceFile(join(storeDir, sumsFile), lines.join(''));
}

/** Returns the blocks that have changed since `saveStoreChecksums`, if that was called. Call it before the server starts. */
export async function checkStore(storeDir: string): Promise<readonly string[]> {
  const file = join(storeDir, sumsFile);
  // without checksums there is nothing to compare
  const lines = (await readFile(file, 'utf8').catch(ifMissing(''))).split('\n').filter(Boolean);
  const changed: string[] = [];
  for (const line of lines) {
    const [sum = '', name = ''] = line.split('  ');
    if ((await sumOf(storeDir, name)) !== sum) changed.push(name);
  }
  // The file is emptied instead of removed: a power cut could bring a removed file back, and its old checksums would indicate damage.
  if (lines.length > 0) await replaceFile(file, '');
  return changed;
}

/** Removes nats-server's index, so that it rereads its blocks, notices damaged records and fetches them from the other servers. */
export async function removeStoreIndex(storeDir: string): Promise<void> {
  for (const name of await filesOf(storeDir, indexFile)) await rm(join(storeDir, name));
}

async function filesOf(storeDir: string, end: string): Promise<readonly string[]> {
  // a missing store has no files
  const names = await readdir(storeDir, { recursive: true }).catch(ifMissing([]));
  return names.filter((name) => name.endsWith(end));
}

async function sumOf(storeDir: string, name: string): Promise<string> {
  // an unreadable block has changed
  const data = await readFile(join(storeDir, name)).catch(() => Buffer.alloc(0));
  return createHash('sha256').update(data).digest('hex');
}
