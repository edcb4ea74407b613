import type { Client } from '../../client/client.ts';
import { showStatus } from '../../client/progress.ts';
import { pollUntilResult } from '../volume/follow.ts';

/** Restores the local images that services need and no node has. Resolves with their names. */
export async function restoreImages(client: Client): Promise<readonly string[]> {
  await client.call('recovery.images', {});
  showStatus('images: restoring those that no node has');
  const { Restored, Error: error } = await pollUntilResult(
    () => client.call('recovery.progress', {}),
    ({ Images }) => (Images?.Done ? Images : undefined),
  );
  for (const name of Restored) showStatus(`${name}: restored`);
  if (error !== undefined) throw new Error(`images were not restored: ${error}`);
  return Restored;
}
