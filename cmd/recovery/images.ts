import type { VolumeClient } from '../volume/client.ts';

/** Restores the local images that services need and no node has. Resolves with their names. */
export async function restoreImages(client: VolumeClient): Promise<readonly string[]> {
  await client.call('recovery.images', {});
  client.progress('images: restoring those that no node has');
  const { Restored, Error: error } = await client.poll(
    () => client.call('recovery.progress', {}),
    ({ Images }) => (Images?.Done ? Images : undefined),
  );
  for (const name of Restored) client.progress(`${name}: restored`);
  if (error !== undefined) throw new Error(`images were not restored: ${error}`);
  return Restored;
}
