import { randomUUID } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { finished } from 'node:stream/promises';
import type { RecoveryStore } from '../../actors/manager/ports.ts';
import { errorText } from '../../domain/common/errors.ts';
import { imageSnapshotIn, imageTag } from '../../domain/volumes/recovery/images.ts';
import { imageRepository, stateRepository } from '../../domain/volumes/recovery/repository.ts';
import { completeSnapshots, expiredSnapshots } from '../../domain/volumes/backups/snapshots.ts';
import { withPrograms, writeTo } from '../volumes/programs.ts';
import { isAbsentRepository, Repository } from '../volumes/restic.ts';

/** Saves the cluster state in its restic repository, and maintains the repository of the images that the saved states need. */

/** Reads the content of a snapshot that restic stored from its stdin. */
export function readSnapshot(
  repository: Repository,
  id: string,
  scope: AbortSignal,
): Promise<Buffer> {
  return withPrograms(scope, async (childScope) => {
    const restic = repository.dump(id, childScope);
    restic.stdin.end();
    return (await Promise.all([buffer(restic.stdout), restic.done]))[0];
  });
}

/** Returns the restic tags of all completely saved images. Each image's snapshot is tagged `image=…` with its content hash. */
export const savedImageTags: RecoveryStore['savedImageTags'] = async (access, scope) => {
  const repository = new Repository(...imageRepository(access));
  // `true` creates the repository if it is absent. That loses nothing, because the images can be saved again.
  const stored = await repository.open(scope, true);
  await repository.unlock(scope);
  return new Set(completeSnapshots(stored).flatMap(({ tags }) => tags));
};

/**
 * Saves the cluster state, reads it back to verify it, and only then marks the snapshot as complete and applies the retention. Returns
 * the tags of the remaining snapshots, which name the images that must be kept.
 */
export const saveState: RecoveryStore['saveState'] = async (access, state, scope) => {
  const { content, at, imageKeys, keep, mayCreate } = state;
  const repository = new Repository(...stateRepository(access));
  await repository.open(scope, mayCreate).catch((error: unknown) => {
    if (mayCreate || !isAbsentRepository(error)) throw error;
    throw new Error(
      `the repository with the earlier backups is absent. If it is gone for good, put another RESTIC_REPOSITORY into the secret, such as the same with /2 appended: ${errorText(error)}`,
    );
  });
  await repository.unlock(scope);
  const run = randomUUID();
  const tags = [`run=${run}`];
  const id = await repository.save({ tags, source: ({ stdin }) => writeTo(stdin, content) }, scope);
  if (!(await readSnapshot(repository, id, scope)).equals(content))
    throw new Error('the repository returns other data than it was given');
  const stored = await repository.commit(
    id,
    tags,
    [`read=${at}`, ...imageKeys.map(imageTag)],
    scope,
  );
  const expired = expiredSnapshots(stored, run, keep);
  const warning = await repository.expire(expired, scope);
  // After a warning, the expired snapshots may still exist, so their images are still needed.
  const remaining = stored.filter((one) => warning !== undefined || !expired.includes(one.id));
  return { warning, neededTags: new Set(remaining.flatMap((one) => one.tags)) };
};

/** Deletes all snapshots in the image repository except those of the complete images that a saved state needs. */
export const expireImages: RecoveryStore['expireImages'] = async (access, neededTags, scope) => {
  const repository = new Repository(...imageRepository(access));
  const stored = await repository.open(scope);
  const needed = completeSnapshots(stored)
    .filter(({ tags }) => tags.some((tag) => tag.startsWith('image=') && neededTags.has(tag)))
    .flatMap(({ parts }) => parts);
  return repository.expire(
    stored.flatMap(({ id }) => (needed.includes(id) ? [] : id)),
    scope,
  );
};

/** Checks that these images can be restored, by reading each one and discarding the data. Rejects if one is missing or unreadable. */
export const readImages: RecoveryStore['readImages'] = async (access, images, scope) => {
  const repository = new Repository(...imageRepository(access));
  const snapshots = completeSnapshots(await repository.open(scope));
  for (const { name, key } of images) {
    const id = imageSnapshotIn(snapshots, key);
    if (id === undefined) throw new Error(`the repository does not have ${name}`);
    await withPrograms(scope, (childScope) => {
      const restic = repository.dump(id, childScope);
      return Promise.all([finished(restic.stdout.resume()), restic.done]);
    }).catch((error: unknown) => {
      throw new Error(`${name} cannot be read: ${errorText(error)}`);
    });
  }
};
