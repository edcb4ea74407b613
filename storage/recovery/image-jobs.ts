import { randomUUID } from 'node:crypto';
import { pipeline } from 'node:stream/promises';
import type { JobResult } from '../../actors/agent/ports/storage.ts';
import type { VolumeJob } from '../../bus/storage-bodies.ts';
import { errorText } from '../../domain/common/errors.ts';
import { aliasOf } from '../../domain/orchestration/images/offer.ts';
import { imageSnapshotIn, imageTag } from '../../domain/volumes/recovery/images.ts';
import { completeSnapshots } from '../../domain/volumes/backups/snapshots.ts';
import { withTag } from '../../engine/docker-config.ts';
import type { EngineClient } from '../../engine/engine-client.ts';
import {
  exportImage,
  inspectImage,
  keyOf,
  loadImage,
  tagImage,
  variantsOf,
} from '../../engine/engine-images.ts';
import { volumeRefusal } from '../volumes/engine-volumes.ts';
import { type Launched, withPrograms } from '../volumes/programs.ts';
import { Repository } from '../volumes/restic.ts';

type ImageJob = Extract<VolumeJob, { do: 'save-image' | 'load-image' }>;

/**
 * Backs up an image from this node's engine to a restic repository, or restores it. The job's `image.reference` is the ID of the image
 * to save, or the name for the restored one. `image.key` is the content hash by which the repository finds the build.
 */
export async function runImageJob(
  engine: EngineClient,
  job: ImageJob,
  scope: AbortSignal,
): Promise<JobResult> {
  const work = job.do === 'save-image' ? save : load;
  await withPrograms(scope, (childScope) =>
    work(engine, new Repository(job.settings, job.repository), job.image, childScope),
  ).catch((error: unknown) => {
    throw volumeRefusal(errorText(error));
  });
  return {};
}

type Work = (
  engine: EngineClient,
  repository: Repository,
  image: ImageJob['image'],
  scope: AbortSignal,
) => Promise<void>;

const save: Work = async (engine, repository, { reference, key }, scope) => {
  await repository.open(scope);
  const tags = [`run=${randomUUID()}`];
  const source = async ({ stdin }: Launched): Promise<void> =>
    pipeline(await exportImage(engine, reference, scope), stdin, { end: false });
  await repository.commit(
    await repository.save({ tags, source }, scope),
    tags,
    [imageTag(key)],
    scope,
  );
};

const load: Work = async (engine, repository, { reference, key }, scope) => {
  const snapshots = completeSnapshots(await repository.open(scope));
  const id = imageSnapshotIn(snapshots, key);
  if (id === undefined) throw new Error('the repository does not have it');
  const restic = repository.dump(id, scope);
  const [result] = await Promise.all([loadImage(engine, restic.stdout, scope), restic.done]);
  const loaded = await inspectImage(engine, /sha256:[0-9a-f]{64}/.exec(result)?.[0] ?? '');
  // The content is verified, because any node with the repository's secret could have stored another image under this key.
  if (!loaded || !(await variantsOf(engine, loaded)).some((one) => keyOf(one) === key))
    throw new Error('the repository holds another image in its place');
  // If another build has the name on this node, it keeps it, and the restored one gets the alias tag `natswarm-KEY`.
  const present = await inspectImage(engine, reference);
  const name = present && present.Id !== loaded.Id ? aliasOf(reference, key) : withTag(reference);
  const colon = name.lastIndexOf(':');
  await tagImage(engine, loaded.Id, name.slice(0, colon), name.slice(colon + 1));
};
