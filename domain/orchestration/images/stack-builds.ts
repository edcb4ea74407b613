// The names of the images that `natswarm deploy` builds, and the rule by which `natswarm stack rm --volumes` recognises them:
//
// - The node has recorded the image as a deploy's build, or as one that another node has sent.
// - The image has a label with the stack's project name. The label alone is not enough: an image inherits it from its base,
//   and `docker compose build` sets it too.
// - The tags to remove are natswarm's own, and the one that Compose has set. Any other tag is a user's, and keeps the image.

import type { Labels } from '../../model/spec.ts';
import { type EngineImage, type ImageRecord, ownReferences, tagsOf } from './removable.ts';

/** Docker Compose sets this label only with BuildKit, so a deploy sets it too. */
export const projectLabel = 'com.docker.compose.project';

export type ImageName = Readonly<Record<'repo' | 'tag', string>>;

const tagLengthMax = 128;

/** Returns an image's content-based name: `app:1` with ID `f0e1d2c3b4a5…` becomes repo `app` and tag `1-f0e1d2c3b4a5`. */
export function contentName(image: string, id: string): ImageName {
  const [, repo = image, tag = 'latest'] = /^(.+?)(?::([\w.-]+))?$/.exec(image) ?? [];
  const short = id.replace(/^sha256:/, '').slice(0, 12);
  const tagPrefix = tag === 'latest' ? '' : `${tag.slice(0, tagLengthMax - short.length - 1)}-`;
  return { repo, tag: tagPrefix + short };
}

/** Returns the name of a stack's Compose project. Compose accepts fewer names than the swarm. */
export const composeName = (stack: string): string =>
  stack
    .toLowerCase()
    .replaceAll(/[^a-z0-9_-]/g, '-')
    .replace(/^[_-]+/, '') || 'stack';

/**
 * Returns the references by which the image is removed with the stack, or none if it is not one of the stack's builds.
 * @param before the time of the stack's removal, ms. An image that has arrived later belongs to a new stack of the same name.
 */
export function buildReferences(
  records: readonly ImageRecord[],
  image: EngineImage & { readonly Labels?: Labels | null },
  stack: string,
  before: number,
): readonly string[] {
  const own = records.filter(({ id }) => id === image.Id);
  const isBuild = own.some(({ origin }) => origin === 'swarm');
  const isOfStack = image.Labels?.[projectLabel] === composeName(stack);
  const isLater = own.some(({ at = '' }) => Date.parse(at) > before);
  if (!isBuild || !isOfStack || isLater) return [];
  const references = ownReferences(records, image);
  // A deploy derives its own tag from the one that Compose has set.
  const isTagOfCompose = (name: string): boolean => {
    const { repo, tag } = contentName(name, image.Id);
    return references.includes(`${repo}:${tag}`);
  };
  // Compose's tag comes first, because it can be recognised only while natswarm's tag exists.
  return [...tagsOf(image).filter(isTagOfCompose), ...references];
}
