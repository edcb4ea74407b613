import { constants, open, stat } from 'node:fs/promises';
import { nameserversIn } from '../netplane/dns/resolv-conf.ts';
import { recordOf } from '../netplane/dns/resolv-files.ts';

const bytesMax = 65_536;
/** Resolvers ignore further servers. */
const serversMax = 3;

/**
 * Returns the name servers that a task was given. It can edit its `resolv.conf`, so the daemon's record is read in place of the mounted
 * copy. The engine's files and users' mounts have no record, and may be of any size and type. Never rejects.
 */
export async function taskNameservers(resolvConf: string): Promise<readonly string[]> {
  const text = await headOf(recordOf(resolvConf)).catch(() => '');
  return nameserversIn(text).slice(0, serversMax);
}

async function headOf(path: string): Promise<string> {
  if (!(await stat(path)).isFile()) return '';
  await using file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK);
  const { buffer, bytesRead } = await file.read(Buffer.alloc(bytesMax), 0, bytesMax, 0);
  return buffer.toString('utf8', 0, bytesRead);
}
