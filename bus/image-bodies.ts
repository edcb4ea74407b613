import * as v from 'valibot';
import type { ImageOffer, ImageSource } from '../domain/orchestration/images/offer.ts';
import { limits } from '../domain/common/limits.ts';
import type { FetchReport } from '../domain/model/release.ts';
import { count, countWithin, cutLine, cutList, lenient, name, readAs, reader } from './wire.ts';
import { refusalBody } from './wire-fault.ts';

/* Schemas of the messages that distribute locally built images between nodes, and that list and remove a node's images. */

const shortName = name(limits.descriptionNameMax);
const image = name(limits.statusTextLengthMax);
const line = cutLine(limits.statusTextLengthMax);
const imageId = v.pipe(v.string(), v.regex(/^sha256:[0-9a-f]{64}$/));
const key = v.pipe(v.string(), v.regex(/^[0-9a-f]{64}$/));

/** A node's request for the nodes from which it can fetch the image of one of its tasks. */
const sourcesRequest = v.object({ taskId: shortName });
export const sourcesRequestFrom = (body: unknown): string | undefined =>
  readAs(sourcesRequest, body)?.taskId;

/**
 * An image that a node can serve to others. `key` identifies the build on any engine, whereas `id` depends on the image store.
 * `ticket` is the password for the download at `port`. `isPart` means that the node is still fetching the image, and serves what it has.
 */
const offer = v.object({
  id: imageId,
  key,
  platform: v.object({ architecture: shortName, os: shortName }),
  createdAt: count,
  port: countWithin(1, 65_535),
  ticket: key,
  isPart: lenient(v.boolean()),
}) satisfies v.GenericSchema<unknown, ImageOffer>;

/** The exact builds of an image that a service is pinned to. There may be several, for different platforms. */
const pins = cutList(v.object({ id: imageId, key }), limits.imagePlatformsMax);

/** A node's response when a manager requests an image: its first offer, if it has any, and the others in `more`. */
const offerReply = v.object({
  ok: v.literal(true),
  offer: v.exactOptional(offer),
  more: v.optional(cutList(offer, limits.imagePlatformsMax), []),
});
/** Returns the image offers in a node's response, or undefined if the response is invalid. */
export function offersFrom(body: unknown): readonly ImageOffer[] | undefined {
  const reply = readAs(offerReply, body);
  return reply && (reply.offer === undefined ? [] : [reply.offer, ...reply.more]);
}

const source = v.object({
  ...offer.entries,
  nodeId: shortName,
  name: shortName,
  addr: shortName,
}) satisfies v.GenericSchema<unknown, ImageSource>;

const sources = cutList(source, limits.imageSourcesMax);

/** The images that services use, which must not be removed. The lists are never truncated, because a dropped entry would be unprotected. */
const keep = v.object({ references: v.array(image), keys: v.array(key) });

/** Requests that a node remove an image if its disk usage is above `cleanup` percent. */
const cleanupRequest = v.object({ cleanup: countWithin(1, 99), keep });
export type CleanupRequest = Readonly<v.InferOutput<typeof cleanupRequest>>;

/**
 * Requests the builds of the stack `buildsOf` that `keep` does not name. With `removeOlderThanMs`, the node first removes those that it
 * has had for that long. It is a duration, because the node's clock may differ.
 */
const buildsRequest = v.object({
  buildsOf: shortName,
  keep,
  removeOlderThanMs: v.exactOptional(count),
});
export type BuildsRequest = Readonly<v.InferOutput<typeof buildsRequest>>;

const buildsReply = v.object({ ok: v.literal(true), names: cutList(line, limits.imagesListedMax) });
/** The names of a stack's builds that a node still has. */
export type StackBuilds = { readonly names: readonly string[] };
export const buildsFrom = reader(buildsReply);

/**
 * A manager's image request to a node. The first field of each variant says what the node must do:
 * - `image`: offer this image to other nodes.
 * - `locate`: report whether it has one of the pinned builds.
 * - `push`: fetch this image from `sources`.
 * - `list`: list its images, up to this number.
 * - `names`: name the images that it can serve to other nodes, up to this number.
 * - `fetched`: list the images that may be removed, up to this number.
 * - `remove`: remove these images.
 * - `cleanup`: free disk space, as described at `cleanupRequest`.
 * - `buildsOf`: list or remove a stack's builds, as described at `buildsRequest`.
 */
const imageRequest = v.union([
  v.object({ image, pins: v.exactOptional(pins), isForFetch: v.exactOptional(v.boolean()) }),
  v.object({ locate: image, pins }),
  v.object({ push: image, sources }),
  v.object({
    list: countWithin(1, limits.imagesListedMax),
    only: v.exactOptional(cutList(image, limits.imagesListedMax)),
  }),
  v.object({ names: countWithin(1, limits.imagesNamedMax) }),
  v.object({ fetched: countWithin(1, limits.imagesListedMax), keep }),
  v.object({ remove: cutList(image, limits.imagesListedMax), keep }),
  cleanupRequest,
  buildsRequest,
]);
export const imageRequestFrom = reader(imageRequest);

const locateReply = v.object({ ok: v.literal(true), hasBuild: v.boolean() });
/** Returns whether the node has the build, or undefined if its response is invalid. */
export const hasBuildFrom = (body: unknown): boolean | undefined =>
  readAs(locateReply, body)?.hasBuild;

/** Requests that a node fetch an image for a release (a stack deploy). An empty string in `credentials` means an anonymous pull. */
const prefetchRequest = v.object({
  prefetch: image,
  releaseId: shortName,
  credentials: v.pipe(v.array(v.string()), v.minLength(1), v.maxLength(2)),
  pins,
  sources,
});
export type PrefetchRequest = Readonly<v.InferOutput<typeof prefetchRequest>>;
export const prefetchRequestFrom = reader(prefetchRequest);

const fetchReply = v.object({
  ok: v.literal(true),
  fetch: v.object({
    state: v.picklist(['fetching', 'here', 'failed', 'unknown']),
    bytes: v.exactOptional(count),
    percent: v.exactOptional(countWithin(0, 100)),
    error: v.exactOptional(line),
  }),
});
export const fetchReportFrom = (body: unknown): FetchReport | undefined =>
  readAs(fetchReply, body)?.fetch;

const pushReply = v.object({
  ok: v.literal(true),
  push: v.object({
    state: v.picklist(['here', 'fetching', 'failed']),
    percent: countWithin(0, 100),
    from: cutList(line, limits.imageSourcesMax),
    error: lenient(line),
  }),
});
/** The progress of a node that fetches an image for a manager. */
export type PushState = Readonly<v.InferOutput<typeof pushReply>['push']>;
export const pushStateFrom = (body: unknown): PushState | undefined =>
  readAs(pushReply, body)?.push;

const imageList = v.object({
  ok: v.literal(true),
  images: cutList(
    v.object({ name: line, id: line, bytes: count, createdAt: count }),
    limits.imagesListedMax,
  ),
  /** How many more the node has. */
  left: count,
});
/** The images of a node's engine that have names. */
export type ImageList = Readonly<Pick<v.InferOutput<typeof imageList>, 'images' | 'left'>>;
export const imageListFrom = reader(imageList);

const namesReply = v.object({
  ok: v.literal(true),
  names: cutList(v.object({ name: line, id: line }), limits.imagesNamedMax),
  /** How many more the node has. */
  left: count,
});
/** The images that a node can serve to other nodes. */
export type ImageNamesReply = Readonly<Pick<v.InferOutput<typeof namesReply>, 'names' | 'left'>>;
export const imageNamesFrom = reader(namesReply);

/** A node's notice that its images have changed since a manager requested their names. */
export const imagesNotice = { changed: true } as const;
const notice = v.object({ changed: v.literal(true) });
export const isImagesNotice = (body: unknown): boolean => readAs(notice, body) !== undefined;

const removeReply = v.object({
  ok: v.literal(true),
  removed: cutList(line, limits.imagesListedMax),
});
/** Returns the names of the images that a node has removed, or undefined if its response is invalid. */
export const removedImagesFrom = (body: unknown): readonly string[] | undefined =>
  readAs(removeReply, body)?.removed;

/** The leader's response to a node's request for image sources. */
const sourcesReply = v.union([v.object({ ok: v.literal(true), sources }), refusalBody]);
export const sourcesReplyFrom = reader(sourcesReply);
