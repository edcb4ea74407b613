// The rule of `natswarm image prune` and of automatic cleanup:
//
// - Only images that natswarm has pulled, fetched or built are removed, and only tags that it has created.
// - An image without a tag of natswarm's is removed only if it has no tag at all.
// - An image stays while a container, a task, a service or its rollback uses it.

import { limits } from '../../common/limits.ts';
import { shortImageName } from '../../spec/image.ts';
import type { InspectedImage } from './offer.ts';

/** An image that natswarm has brought to this node. The file that stores it takes only strings. */
export interface ImageRecord {
  /** The tag that natswarm has created for it; empty if there is none. */
  readonly name: string;
  readonly id: string;
  /** When it arrived, ISO 8601. Absent in the records of earlier versions. */
  readonly at?: string;
  /**
   * `registry`: a task has pulled it. `swarm`: a deploy has built it, or another node has sent it. The containerd store does not
   * reveal either. Absent if unknown.
   */
  readonly origin?: 'registry' | 'swarm';
  /** The short IDs of the intermediate images of its build; see `build-steps.ts`. */
  readonly steps?: string;
}

export type EngineImage = Pick<InspectedImage, 'Id' | 'RepoTags' | 'RepoDigests'>;

/** Returns an image's real tags. The containerd store also lists references by digest among them. */
export const tagsOf = ({ RepoTags }: EngineImage): readonly string[] =>
  (RepoTags ?? []).filter((name) => !/[@<]/.test(name));

/**
 * Returns the records, plus a record for a newly arrived image. A tag that a user created remains the user's when natswarm moves the tag.
 * @param replacedId The image that had the name before.
 */
export function withRecord(
  records: readonly ImageRecord[],
  added: ImageRecord,
  replacedId: string | undefined,
): readonly ImageRecord[] {
  if (added.id === replacedId) return withSwarmOrigin(records, added);
  // The tag is natswarm's if it did not exist before, or if natswarm had created it for the replaced image.
  const isOwnTag =
    replacedId === undefined ||
    records.some(({ name, id }) => name === added.name && id === replacedId);
  // The previous image loses the tag but stays recorded, for a later removal. Untagged records of the new image are dropped.
  const others = records
    .map((one) => (one.name === added.name ? { ...one, name: '' } : one))
    .filter(({ name, id }) => name !== '' || id !== added.id);
  return [...others, isOwnTag ? added : { ...added, name: '' }].slice(-limits.imageRecordsMax);
}

/** Records the origin of an unchanged build, which a version before 0.6 may have recorded without one. */
function withSwarmOrigin(
  records: readonly ImageRecord[],
  added: ImageRecord,
): readonly ImageRecord[] {
  const { id, origin } = added;
  if (origin !== 'swarm') return records;
  if (records.some((one) => one.id === id))
    return records.map((one) => (one.id === id ? { origin, ...one } : one));
  return [...records, { ...added, name: '' }].slice(-limits.imageRecordsMax);
}

/**
 * Returns the record as far as it is still true, or an empty list if the image is gone.
 * A tag that has been removed or moved is dropped from the record: if the tag appears again later, a user may have created it.
 */
export function currentRecord(
  record: ImageRecord,
  image: EngineImage | undefined,
): readonly ImageRecord[] {
  if (image === undefined) return [];
  return [tagsOf(image).includes(record.name) ? record : { ...record, name: '' }];
}

/** Returns the references by which natswarm may remove an unused image: its own tags, or the ID. */
export function ownReferences(
  records: readonly ImageRecord[],
  image: EngineImage,
): readonly string[] {
  const recordedTags = records.filter(({ id }) => id === image.Id).map(({ name }) => name);
  const tags = tagsOf(image);
  if (recordedTags.length > 0 && tags.length === 0) return [image.Id];
  return tags.filter((tag) => recordedTags.includes(tag));
}

const digestOf = (reference: string): string | undefined => reference.split('@')[1];

/** Returns a test of whether one of the references, by tag, digest or ID, means an image. */
export function referredToBy(references: readonly string[]): (image: EngineImage) => boolean {
  const names = new Set(references.map((one) => digestOf(one) ?? shortImageName(one)));
  // A reference in hexadecimal may be an image ID or a prefix of one.
  const ids = references.flatMap((one) => /^(?:sha256:)?([0-9a-f]{4,64})$/.exec(one)?.[1] ?? []);
  return (image) =>
    tagsOf(image).some((tag) => names.has(tag)) ||
    (image.RepoDigests ?? []).some((one) => names.has(digestOf(one) ?? '')) ||
    names.has(image.Id) ||
    ids.some((id) => image.Id.startsWith(`sha256:${id}`));
}
