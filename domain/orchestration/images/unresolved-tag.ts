/**
 * Decides what a deploy runs if its client could not resolve a tag that the swarm has resolved before. The manager repeats the lookup:
 *
 * - A digest that it finds is used.
 * - If the registry is unavailable, or has deleted the service's tag, the service keeps its digest, so that nothing restarts.
 * - If the registry is unavailable and the tag moves (like `latest`), the client is also warned: the deploy probably meant to ship a build.
 * - If the registry refuses every credential, or may be hiding the tag from an expired login, the deploy fails, because it might run an
 *   outdated image.
 *
 * The nodes handle local builds, and tags that the swarm has never resolved. A refusal proves nothing about such names, since registries
 * also refuse unknown names.
 *
 * `resolutionOf`, at the end of the file, applies these rules. The functions before it decide whether and how the manager looks the tag up.
 * Below, `spec` is the service spec that the client sent, and `before` is the service's present spec.
 */
import type { LocalImage, ServiceSpec } from '../../model/spec.ts';
import { plainFields } from '../../common/same-data.ts';
import { shellWord } from '../../common/shell.ts';
import { registryHostOf, shortImageName } from '../../spec/image.ts';
import type { View } from '../../store/view.ts';
import { loginFor } from './credentials.ts';
import { imagesInUse } from './in-use.ts';
import {
  imageOf,
  isSameInFile,
  preservedDigestWarning,
  type SpecImage,
  withImage,
} from './preserved-digest.ts';

export type LookupFailure = 'refused' | 'missing' | 'unavailable';

export type Lookup =
  | { readonly outcome: 'found'; readonly image: SpecImage }
  | {
      readonly outcome: LookupFailure;
      /** The tag is missing, and an expired login is not the reason. */
      readonly isDeleted?: boolean;
    };

export interface Resolution {
  readonly spec: unknown;
  readonly warning?: string;
  /** The reason why the release must fail. */
  readonly imageError?: string;
  /** The tag, if the service keeps a digest that it may no longer point to. */
  readonly unresolvedTag?: string;
}

/**
 * Reports whether the client has tried to resolve the image. It sends its `--resolve-image` mode in the spec's `ResolveImage` field,
 * which earlier managers ignore.
 */
export function wasResolutionAttempted(spec: unknown, before: ServiceSpec | undefined): boolean {
  const mode = plainFields(spec)?.['ResolveImage'];
  return mode === 'always' || (mode === 'changed' && !isSameInFile(spec, before));
}

/**
 * Restores the image's platforms, which the docker CLI omits if it keeps a digest or cannot look it up.
 * Without them, the spec would count as a new version.
 */
export function withPreservedPlatforms(spec: unknown, before: ServiceSpec | undefined): unknown {
  const [sent, present] = [imageOf(spec), imageOf(before)];
  const isFromDeploy = plainFields(spec)?.['ResolveImage'] !== undefined;
  const isOmitted = sent.Image === present.Image && sent.Platforms === undefined;
  return isFromDeploy && isOmitted ? withImage(spec, present) : spec;
}

/** Reports whether `image` is this tag with a digest appended, such as `app:1@sha256:…` for `app:1`. */
export const isDigestOf = (tag: string, image: string): boolean =>
  shortImageName(image).startsWith(`${shortImageName(tag)}@`);

/**
 * Drops the builds that are older than the image that the service runs. The containerd store cannot distinguish a build from an image
 * that a user has pulled, and a forgotten pull must not downgrade a database.
 * @param pinned the service's present image, with its digest
 */
export function withoutEarlierPulls(
  builds: readonly LocalImage[],
  pinned: string,
  nodeImages: readonly { readonly id: string; readonly createdAt: number }[],
): readonly LocalImage[] {
  // Only the containerd store uses digests as IDs. With any other store nothing matches, so all builds stay.
  const running = nodeImages.find(({ id }) => pinned.endsWith(`@${id}`));
  const earlier = nodeImages.filter(({ createdAt }) => running && createdAt < running.createdAt);
  return builds.filter((build) => !earlier.some(({ id }) => id === build.id));
}

/** Returns the images, each with its digest, to which the swarm has pinned this tag. */
const pinsOf = (view: Pick<View, 'list'>, tag: string): readonly string[] =>
  [...imagesInUse(view)].filter((image) => isDigestOf(tag, image));

/**
 * Returns whether a tag is of the kind that pipelines push again: it has no version number, or the swarm has pinned it to several digests.
 * Docker's official images never count, because nobody deploys in order to ship one.
 */
export function isMovingTag(view: Pick<View, 'list'>, tag: string): boolean {
  const name = shortImageName(tag);
  const isOfficial = !name.includes('/');
  const hasVersion = /\d/.test(name.slice(name.lastIndexOf(':')));
  return !isOfficial && (!hasVersion || pinsOf(view, tag).length > 1);
}

/** Returns whether the swarm has resolved this tag before, and no local build has taken its name. */
export function isRegistryTag(
  view: Pick<View, 'list'>,
  tag: string,
  builds: readonly LocalImage[],
): boolean {
  const prefix = `${shortImageName(tag)}@`;
  const pinned = pinsOf(view, tag);
  // In the containerd store, a pulled or pushed image looks like a build, but its ID is its digest.
  return pinned.length > 0 && builds.every(({ id }) => pinned.includes(prefix + id));
}

/** Returns the credentials with which the service's tasks would pull, and last the client's own. The empty one is anonymous. */
export function lookupCredentials(
  view: View,
  image: string,
  sent: string | undefined,
  before: ServiceSpec | undefined,
): readonly string[] {
  const present = before?.TaskTemplate.ContainerSpec;
  const isSameRegistry = present && registryHostOf(present.Image) === registryHostOf(image);
  const stored = isSameRegistry ? present.PullOptions?.RegistryAuth : undefined;
  // In order: the swarm's registry login, the credential that the service will have after this deploy, and the client's.
  const all = [loginFor(view, image), sent ?? stored, sent ?? ''];
  return [...new Set(all.filter((auth) => auth !== undefined))];
}

/** Combines the lookups with several credentials, in their order. A refusal counts only if all of them were refused. */
export const decisiveLookup = (lookups: readonly Lookup[]): Lookup =>
  lookups.find(({ outcome }) => outcome === 'found') ??
  lookups.find((one) => one.outcome === 'missing' && one.isDeleted) ??
  lookups.find(({ outcome }) => outcome !== 'refused') ?? { outcome: 'refused' };

/** Returns what the user can do about a tag that the registry refuses or hides. */
function loginAdvice(tag: string, spec: unknown, before: ServiceSpec | undefined): string {
  const advice = `Run "natswarm registry login ${shellWord(registryHostOf(tag))}"`;
  // `--resolve-image changed` does not help if the image's name is new in the file, because the docker CLI still looks it up.
  if (!isSameInFile(spec, before)) return advice;
  return `${advice}, or add "--resolve-image changed" to keep all current digests, even of tags that were pushed again`;
}

/** Returns the spec to deploy after the manager's lookup, with a warning or an error, by the rules at the top of this file. */
export function resolutionOf(
  spec: unknown,
  before: ServiceSpec | undefined,
  lookup: Lookup,
  isMoving = false,
): Resolution {
  const tag = imageOf(spec).Image;
  if (lookup.outcome === 'found')
    return {
      spec: withImage(spec, lookup.image),
      warning: `image ${tag} was resolved by the manager, after the client's lookup had failed`,
    };

  const present = imageOf(before);
  const hasDigest = isDigestOf(tag, present.Image);
  const withCurrentDigest = hasDigest ? withImage(spec, present) : spec;
  const failure = (reason: string): Resolution => ({
    spec: withCurrentDigest,
    imageError: `${tag}: ${reason}. ${loginAdvice(tag, spec, before)}`,
  });
  if (lookup.outcome === 'refused') return failure('the registry refused every credential');
  // The service has no digest of this tag to keep, so the nodes resolve the tag themselves.
  if (!hasDigest) return { spec };
  if (lookup.outcome === 'unavailable' && isMoving)
    return {
      spec: withCurrentDigest,
      warning: `${preservedDigestWarning(tag)}, which may be outdated`,
      unresolvedTag: tag,
    };
  if (lookup.outcome === 'unavailable')
    return { spec: withCurrentDigest, warning: preservedDigestWarning(tag) };
  if (!lookup.isDeleted)
    return failure('the registry no longer has this tag, or hides it from an expired login');
  return {
    spec: withCurrentDigest,
    warning: `image ${tag} is no longer in its registry, so the service keeps its current digest. Push the tag again, or its tasks may start only on nodes that have the image`,
  };
}
