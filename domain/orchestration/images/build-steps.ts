// Without buildx, each step of a Dockerfile leaves an untagged image, which is the parent of the next one and holds its layers. The engine
// can remove untagged parents itself, but one of them may be a pinned build or a user's image. So natswarm records the steps of its builds.

import type { InspectedImage } from './offer.ts';
import { type EngineImage, type ImageRecord, tagsOf } from './removable.ts';

export interface LinkedImage extends EngineImage {
  readonly ParentId?: string;
}

/** When a build began and ended, ms. */
export interface BuildPeriod {
  readonly from: number;
  readonly to: number;
}

/** The number of steps that are recorded for one build. */
export const stepsMax = 200;

const shortId = (id: string): string => id.replace('sha256:', '').slice(0, 12);

/** Encodes image IDs for `ImageRecord.steps`. */
export const stepsText = (ids: readonly string[]): string => ids.map(shortId).join(' ');

const isRecordedStep = (records: readonly ImageRecord[], id: string): boolean =>
  records.some(({ steps }) => steps?.includes(shortId(id)));

/** Reports whether an image has neither a tag nor a registry's digest. */
export const isNameless = (image: EngineImage): boolean =>
  tagsOf(image).length === 0 && (image.RepoDigests ?? []).every((one) => one.startsWith('<none>'));

/** Reports whether an ancestor of a build was created by that build, or by an earlier natswarm build whose cache it has used. */
export function isOwnStep(
  records: readonly ImageRecord[],
  ancestor: InspectedImage,
  { from, to }: BuildPeriod,
): boolean {
  if (isRecordedStep(records, ancestor.Id)) return true;
  const createdAt = Date.parse(ancestor.Created ?? '');
  return isNameless(ancestor) && from <= createdAt && createdAt <= to;
}

/**
 * Returns natswarm's nameless ancestors of a removed image on which no other image is built, the nearest first.
 * @param images all remaining images by ID, including intermediate ones
 */
export function orphanedSteps<Image extends LinkedImage>(
  records: readonly ImageRecord[],
  images: ReadonlyMap<string, Image>,
  parentId: string,
): readonly Image[] {
  // The removed image still counts as its parent's child. So at every level, exactly one child means that nothing else is built on it.
  const children = new Map<string | undefined, number>([[parentId, 1]]);
  for (const { ParentId } of images.values())
    children.set(ParentId, (children.get(ParentId) ?? 0) + 1);
  const found: Image[] = [];
  for (let step = images.get(parentId); step; step = images.get(step.ParentId ?? '')) {
    const { Id } = step;
    const isOwn = isRecordedStep(records, Id) || records.some(({ id }) => id === Id);
    const isShared = children.get(Id) !== 1;
    if (!isOwn || isShared || !isNameless(step)) break;
    found.push(step);
  }
  return found;
}

/** Drops the records of removed images. A step of theirs that had to stay gets its own record, so that a later prune removes it. */
export function withoutRemoved(
  records: readonly ImageRecord[],
  removedIds: readonly string[],
  remainingParentId: string,
): readonly ImageRecord[] {
  const rest = records.filter(({ id }) => !removedIds.includes(id));
  if (remainingParentId === '' || rest.some(({ id }) => id === remainingParentId)) return rest;
  const build = records.find(
    (one) => removedIds.includes(one.id) && isRecordedStep([one], remainingParentId),
  );
  return build === undefined ? rest : [...rest, { ...build, name: '', id: remainingParentId }];
}
